package coop.sahkar.worker.llama;

import static java.lang.foreign.ValueLayout.ADDRESS;
import static java.lang.foreign.ValueLayout.JAVA_INT;
import static java.lang.foreign.ValueLayout.JAVA_LONG;

import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.lang.invoke.MethodHandle;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;

/** The C functions about devices that compute, of releases with a version. */
final class GgmlDevices {
    // enum ggml_backend_dev_type
    private static final int CARD = 1;
    private static final int CARD_IN_PROCESSOR = 2;

    private final MethodHandle load;
    private final MethodHandle count;
    private final MethodHandle get;
    private final MethodHandle type;
    private final MethodHandle name;
    private final MethodHandle description;
    private final MethodHandle memory;

    GgmlDevices(Symbols symbols) {
        load = symbols.of("ggml_backend_load", ADDRESS, ADDRESS);
        count = symbols.of("ggml_backend_dev_count", JAVA_LONG);
        get = symbols.of("ggml_backend_dev_get", ADDRESS, JAVA_LONG);
        type = symbols.of("ggml_backend_dev_type", JAVA_INT, ADDRESS);
        name = symbols.of("ggml_backend_dev_name", ADDRESS, ADDRESS);
        description = symbols.of("ggml_backend_dev_description", ADDRESS, ADDRESS);
        memory = symbols.ofVoid("ggml_backend_dev_memory", ADDRESS, ADDRESS, ADDRESS);
    }

    /** Has llama.cpp compute with what a driver finds; false if it does not load. */
    boolean load(Path driver) {
        try (Arena arena = Arena.ofConfined()) {
            MemorySegment path = arena.allocateFrom(driver.toString());
            MemorySegment loaded = (MemorySegment) load.invokeExact(path);
            return loaded.address() != 0;
        } catch (Throwable t) {
            throw Symbols.broken(t);
        }
    }

    /** False if not even the CPU backend is loaded. */
    boolean anyDevice() {
        try {
            return (long) count.invokeExact() > 0;
        } catch (Throwable t) {
            throw Symbols.broken(t);
        }
    }

    List<Gpu> list() {
        try (Arena arena = Arena.ofConfined()) {
            MemorySegment free = arena.allocate(JAVA_LONG);
            MemorySegment total = arena.allocate(JAVA_LONG);
            List<Gpu> cards = new ArrayList<>();
            long devices = (long) count.invokeExact();
            for (long i = 0; i < devices; i++) {
                MemorySegment device = (MemorySegment) get.invokeExact(i);
                int kind = (int) type.invokeExact(device);
                if (kind != CARD && kind != CARD_IN_PROCESSOR) {
                    continue;
                }
                memory.invokeExact(device, free, total);
                MemorySegment called = (MemorySegment) name.invokeExact(device);
                MemorySegment described = (MemorySegment) description.invokeExact(device);
                cards.add(
                        new Gpu(
                                called.reinterpret(Long.MAX_VALUE).getString(0),
                                described.reinterpret(Long.MAX_VALUE).getString(0),
                                free.get(JAVA_LONG, 0),
                                total.get(JAVA_LONG, 0),
                                kind == CARD_IN_PROCESSOR));
            }
            return cards;
        } catch (Throwable t) {
            throw Symbols.broken(t);
        }
    }
}
