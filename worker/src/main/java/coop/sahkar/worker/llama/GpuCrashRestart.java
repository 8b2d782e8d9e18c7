package coop.sahkar.worker.llama;

import static java.lang.foreign.ValueLayout.ADDRESS;
import static java.lang.foreign.ValueLayout.JAVA_INT;
import static java.nio.charset.StandardCharsets.ISO_8859_1;

import java.io.IOException;
import java.lang.foreign.Arena;
import java.lang.foreign.FunctionDescriptor;
import java.lang.foreign.Linker;
import java.lang.foreign.MemorySegment;
import java.lang.foreign.SymbolLookup;
import java.lang.invoke.MethodHandle;
import java.lang.invoke.MethodHandles;
import java.lang.invoke.MethodType;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Restarts the process in place when a GPU driver crashes it.
 *
 * <p>A GPU reset, or running out of GPU memory during a batch, surfaces as a C++ exception or an
 * abort. Java can catch neither, and the driver's locks and threads remain as they were. But the
 * dying process can still call {@code execv}. The new process keeps the PID, terminal and stdin, so
 * a supervisor notices nothing, and a system property tells it not to use that backend. Linux only;
 * elsewhere the process exits.
 */
public final class GpuCrashRestart {
    private static final Logger LOG = LoggerFactory.getLogger(GpuCrashRestart.class);
    private static final String PROPERTY_PREFIX = "sahkar.cards.";
    private static final String FAILED = "failed";
    private static final Path COMMAND_LINE = Path.of("/proc/self/cmdline");

    /** The mangled name of {@code std::set_terminate} in libstdc++. */
    private static final String SET_TERMINATE = "_ZSt13set_terminatePFvvE";

    private static final int FIRST_NON_STDIO_FD = 3;
    private static final int LAST_FD = -1;
    private static final int CLOSE_RANGE_CLOEXEC = 4;

    private static volatile @Nullable GpuCrashRestart installed;

    private final Consumer<String> onCrash;

    /** Null if the process cannot be restarted. */
    private final @Nullable Exec exec;

    private record Exec(
            MethodHandle closeRange,
            MethodHandle execv,
            MemorySegment program,
            MemorySegment arguments) {}

    private GpuCrashRestart(Consumer<String> onCrash, @Nullable Exec exec) {
        this.onCrash = onCrash;
        this.exec = exec;
    }

    /** True if this process was restarted after a crash of any backend. */
    public static boolean isRestarted() {
        return System.getProperties().stringPropertyNames().stream()
                .anyMatch(name -> name.startsWith(PROPERTY_PREFIX));
    }

    /** True if this process was restarted after a crash of this backend. */
    public static boolean hasCrashed(GpuBackend backend) {
        return FAILED.equals(System.getProperty(PROPERTY_PREFIX + backend.name()));
    }

    /** Restarts the process without the current backend; returns only if that is impossible. */
    public static void restartIfInstalled(String reason) {
        Optional.ofNullable(installed)
                .ifPresent(handler -> handler.restart("GPU rejected: " + reason));
    }

    /**
     * Installs the crash handlers, if the platform supports them.
     *
     * @param symbols of the library that loads the GPU backends
     * @param arena must stay open until the process ends
     * @param backend the one to blame, until the next call
     * @param onCrash receives the reason, before the process restarts or ends
     */
    static void install(
            Symbols symbols, Arena arena, GpuBackend backend, Consumer<String> onCrash) {
        GpuCrashRestart restart = new GpuCrashRestart(onCrash, prepareExec(backend, arena));
        if (symbols.has("ggml_set_abort_callback")) {
            restart.hook(symbols, "ggml_set_abort_callback", "onAbort", arena, MemorySegment.class);
        }
        if (symbols.has(SET_TERMINATE)) {
            restart.hook(symbols, SET_TERMINATE, "onTerminate", arena);
        }
        installed = restart;
    }

    private static @Nullable Exec prepareExec(GpuBackend backend, Arena arena) {
        SymbolLookup system = Linker.nativeLinker().defaultLookup();
        String path = ProcessHandle.current().info().command().orElse("");
        if (path.isEmpty()
                || !Files.isReadable(COMMAND_LINE)
                || system.find("close_range").isEmpty()) {
            return null;
        }
        try {
            List<String> command =
                    restartCommand(Files.readString(COMMAND_LINE, ISO_8859_1), backend.name());
            MemorySegment arguments = arena.allocate(ADDRESS, command.size() + 1L);
            for (int i = 0; i < command.size(); i++) {
                arguments.setAtIndex(ADDRESS, i, arena.allocateFrom(command.get(i), ISO_8859_1));
            }
            Symbols calls = new Symbols(system, "the system's C library");
            return new Exec(
                    calls.of("close_range", JAVA_INT, JAVA_INT, JAVA_INT, JAVA_INT),
                    calls.of("execv", JAVA_INT, ADDRESS, ADDRESS),
                    arena.allocateFrom(path),
                    arguments);
        } catch (IOException e) {
            LOG.debug("A GPU driver failure will end this process: {}", e.toString());
            return null;
        }
    }

    /**
     * Parses {@code /proc/self/cmdline} and inserts the restart property after the program name.
     */
    static List<String> restartCommand(String commandLine, String backend) {
        List<String> command = new ArrayList<>(List.of(commandLine.split("\0", -1)));
        command.removeLast(); // every argument is NUL-terminated
        command.add(1, "-D" + PROPERTY_PREFIX + backend + "=" + FAILED);
        return command;
    }

    private void hook(
            Symbols symbols, String setter, String method, Arena arena, Class<?>... parameters) {
        try {
            MethodHandle callback =
                    MethodHandles.lookup()
                            .findVirtual(
                                    GpuCrashRestart.class,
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
        onCrash.accept(reason);
        restart("llama.cpp crashed: " + reason);
    }

    /** Returns only if that is impossible. */
    private void restart(String reason) {
        if (exec == null) {
            LOG.error("{}", reason);
            return;
        }
        try {
            LOG.error("{}; restarting without this GPU backend", reason);
            int closeResult =
                    (int)
                            exec.closeRange()
                                    .invokeExact(FIRST_NON_STDIO_FD, LAST_FD, CLOSE_RANGE_CLOEXEC);
            int result =
                    closeResult == 0
                            ? (int) exec.execv().invokeExact(exec.program(), exec.arguments())
                            : closeResult;
            LOG.error("Restart failed: the system call returned {}", result);
        } catch (Throwable t) {
            LOG.error("Restart failed", t);
        }
    }
}
