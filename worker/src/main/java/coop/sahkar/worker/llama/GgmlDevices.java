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

/** Bindings for ggml's device API (llama.cpp v0.5 and later). */
final class GgmlDevices {
    // enum ggml_backend_dev_type
    private static final int DEVICE_TYPE_GPU = 1;
    private static final int DEVICE_TYPE_IGPU = 2;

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

    /** Loads a ggml backend library and registers its devices; false if loading fails. */
    boolean load(Path backend) {
        try (Arena arena = Arena.ofConfined()) {
            MemorySegment path = arena.allocateFrom(backend.toString());
            MemorySegment loaded = (MemorySegment) load.invokeExact(path);
            return loaded.address() != 0;
        } catch (Throwable t) {
            throw Symbols.unchecked(t);
        }
    }

    /** False if not even the CPU backend is loaded. */
    boolean hasAnyDevice() {
        try {
            return (long) count.invokeExact() > 0;
        } catch (Throwable t) {
            throw Symbols.unchecked(t);
        }
    }

    List<Gpu> listGpus() {
        try (Arena arena = Arena.ofConfined()) {
            MemorySegment free = arena.allocate(JAVA_LONG);
            MemorySegment total = arena.allocate(JAVA_LONG);
            List<Gpu> gpus = new ArrayList<>();
            long devices = (long) count.invokeExact();
            for (long i = 0; i < devices; i++) {
                MemorySegment device = (MemorySegment) get.invokeExact(i);
                int deviceType = (int) type.invokeExact(device);
                if (deviceType != DEVICE_TYPE_GPU && deviceType != DEVICE_TYPE_IGPU) {
                    continue;
                }
                memory.invokeExact(device, free, total);
                MemorySegment nameString = (MemorySegment) name.invokeExact(device);
                MemorySegment descriptionString = (MemorySegment) description.invokeExact(device);
                gpus.add(
                        new Gpu(
                                nameString.reinterpret(Long.MAX_VALUE).getString(0),
                                descriptionString.reinterpret(Long.MAX_VALUE).getString(0),
                                free.get(JAVA_LONG, 0),
                                total.get(JAVA_LONG, 0),
                                deviceType == DEVICE_TYPE_IGPU));
            }
            return gpus;
        } catch (Throwable t) {
            throw Symbols.unchecked(t);
        }
    }
}
