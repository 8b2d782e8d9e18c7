package coop.sahkar.worker.llama.binding;

import static java.lang.foreign.ValueLayout.ADDRESS;

import java.lang.foreign.Arena;
import java.lang.foreign.FunctionDescriptor;
import java.lang.foreign.Linker;
import java.lang.foreign.MemorySegment;
import java.lang.invoke.MethodHandle;
import java.lang.invoke.MethodHandles;
import java.lang.invoke.MethodType;
import java.util.function.Consumer;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Reports why llama.cpp or a GPU driver is about to end the process.
 *
 * <p>A failed assertion, a GPU reset, or running out of GPU memory during a batch surfaces as a C++
 * exception or an abort. Java can catch neither, and the driver's locks and threads remain as they
 * were.
 */
final class CrashHandler {
    private static final Logger LOG = LoggerFactory.getLogger(CrashHandler.class);

    /** The mangled name of {@code std::set_terminate} in libstdc++. */
    private static final String SET_TERMINATE = "_ZSt13set_terminatePFvvE";

    private final Consumer<String> onCrash;

    private CrashHandler(Consumer<String> onCrash) {
        this.onCrash = onCrash;
    }

    /**
     * Installs the crash handlers, if the platform supports them.
     *
     * @param symbols of the library that loads the backends
     * @param arena must stay open until the process ends
     * @param onCrash receives the reason; the process aborts when it returns
     */
    static void install(Symbols symbols, Arena arena, Consumer<String> onCrash) {
        CrashHandler handler = new CrashHandler(onCrash);
        if (symbols.has("ggml_set_abort_callback")) {
            handler.hook(symbols, "ggml_set_abort_callback", "onAbort", arena, MemorySegment.class);
        }
        if (symbols.has(SET_TERMINATE)) {
            handler.hook(symbols, SET_TERMINATE, "onTerminate", arena);
        }
    }

    private void hook(
            Symbols symbols, String setter, String method, Arena arena, Class<?>... parameters) {
        try {
            MethodHandle callback =
                    MethodHandles.lookup()
                            .findVirtual(
                                    CrashHandler.class,
                                    method,
                                    MethodType.methodType(void.class, parameters))
                            .bindTo(this);
            FunctionDescriptor descriptor =
                    parameters.length == 0
                            ? FunctionDescriptor.ofVoid()
                            : FunctionDescriptor.ofVoid(ADDRESS);
            MemorySegment stub = Linker.nativeLinker().upcallStub(callback, descriptor, arena);
            MemorySegment _ =
                    (MemorySegment) symbols.of(setter, ADDRESS, ADDRESS).invokeExact(stub);
        } catch (Throwable t) {
            throw Symbols.unchecked(t);
        }
    }

    /** Called by ggml, on any thread, before it aborts the process. */
    @SuppressWarnings("unused")
    private void onAbort(MemorySegment message) {
        crash(message.reinterpret(Long.MAX_VALUE).getString(0));
    }

    /** Called by the C++ runtime for an uncaught exception. */
    @SuppressWarnings("unused")
    private void onTerminate() {
        crash("uncaught C++ exception");
    }

    private void crash(String reason) {
        LOG.error("llama.cpp crashed: {}", reason);
        onCrash.accept(reason);
    }
}
