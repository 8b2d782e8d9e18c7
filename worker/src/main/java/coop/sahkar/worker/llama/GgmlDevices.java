package coop.sahkar.worker.llama;

import static java.lang.foreign.ValueLayout.ADDRESS;
import static java.lang.foreign.ValueLayout.JAVA_INT;
import static java.lang.foreign.ValueLayout.JAVA_LONG;

import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.lang.invoke.MethodHandle;
import java.util.ArrayList;
import java.util.List;

/** Bindings for ggml's device API (llama.cpp v0.5 and later). */
final class GgmlDevices {
    // enum ggml_backend_dev_type
    private static final int DEVICE_TYPE_GPU = 1;
    private static final int DEVICE_TYPE_IGPU = 2;

    /** Of {@code ggml_backend_dev_props}: room for it, and the offset of {@code device_id}. */
    private static final int PROPERTIES_BYTES = 256;

    private static final int BUS_ID_OFFSET = 40;

    private final MethodHandle backends;
    private final MethodHandle properties;
    private final MethodHandle count;
    private final MethodHandle get;
    private final MethodHandle type;
    private final MethodHandle name;
    private final MethodHandle description;
    private final MethodHandle memory;

    GgmlDevices(Symbols symbols) {
        backends = symbols.of("ggml_backend_reg_count", JAVA_LONG);
        properties = symbols.ofVoid("ggml_backend_dev_get_props", ADDRESS, ADDRESS);
        count = symbols.of("ggml_backend_dev_count", JAVA_LONG);
        get = symbols.of("ggml_backend_dev_get", ADDRESS, JAVA_LONG);
        type = symbols.of("ggml_backend_dev_type", JAVA_INT, ADDRESS);
        name = symbols.of("ggml_backend_dev_name", ADDRESS, ADDRESS);
        description = symbols.of("ggml_backend_dev_description", ADDRESS, ADDRESS);
        memory = symbols.ofVoid("ggml_backend_dev_memory", ADDRESS, ADDRESS, ADDRESS);
    }

    /** The number of backends that are loaded. */
    long backendCount() {
        try {
            return (long) backends.invokeExact();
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
                MemorySegment details = arena.allocate(PROPERTIES_BYTES, Long.BYTES);
                properties.invokeExact(device, details);
                MemorySegment busId = details.get(ADDRESS, BUS_ID_OFFSET);
                gpus.add(
                        new Gpu(
                                nameString.reinterpret(Long.MAX_VALUE).getString(0),
                                descriptionString.reinterpret(Long.MAX_VALUE).getString(0),
                                free.get(JAVA_LONG, 0),
                                total.get(JAVA_LONG, 0),
                                deviceType == DEVICE_TYPE_IGPU,
                                busId.address() == 0
                                        ? ""
                                        : busId.reinterpret(Long.MAX_VALUE).getString(0),
                                device.address()));
            }
            return Gpu.distinct(gpus);
        } catch (Throwable t) {
            throw Symbols.unchecked(t);
        }
    }
}
