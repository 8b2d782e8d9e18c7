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
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Has a process that a driver of a graphics card ends go on as a new one.
 *
 * <p>A card that was reset, or has no memory left in the midst of a batch, is reported by a C++
 * exception or by an abort. Neither can be caught from Java, and locks and threads of the driver
 * stay as they were. But before it ends, a process may still become another one (execv): with the
 * same id, terminal and input, so that nobody who watches it notices, and with a mark by which it
 * knows to leave the cards alone. Linux only; elsewhere the process ends.
 */
public final class GpuCrashRestart {
    private static final Logger LOG = LoggerFactory.getLogger(GpuCrashRestart.class);
    private static final String PROPERTY = "sahkar.cards";
    private static final String FAILED = "failed";
    private static final Path COMMAND_LINE = Path.of("/proc/self/cmdline");

    /** Where GCC's library keeps {@code std::set_terminate}. */
    private static final String SET_TERMINATE = "_ZSt13set_terminatePFvvE";

    private static final int FIRST_AFTER_STANDARD_STREAMS = 3;
    private static final int LAST = -1;
    private static final int CLOSE_RANGE_CLOEXEC = 4;

    private final MethodHandle closeRange;
    private final MethodHandle exec;
    private final MemorySegment program;
    private final MemorySegment arguments;

    private GpuCrashRestart(SymbolLookup system, String path, List<String> command, Arena arena) {
        Symbols calls = new Symbols(system, "the system's C library");
        closeRange = calls.of("close_range", JAVA_INT, JAVA_INT, JAVA_INT, JAVA_INT);
        exec = calls.of("execv", JAVA_INT, ADDRESS, ADDRESS);
        program = arena.allocateFrom(path);
        arguments = arena.allocate(ADDRESS, command.size() + 1L);
        for (int i = 0; i < command.size(); i++) {
            arguments.setAtIndex(ADDRESS, i, arena.allocateFrom(command.get(i), ISO_8859_1));
        }
    }

    /** Whether this process is one that goes on for another. */
    public static boolean happened() {
        return FAILED.equals(System.getProperty(PROPERTY));
    }

    /**
     * From now on a crash of a driver is answered so, where that is possible.
     *
     * @param symbols of the library that drivers work for
     * @param arena stays open until the process ends
     */
    static void arm(Symbols symbols, Arena arena) {
        SymbolLookup system = Linker.nativeLinker().defaultLookup();
        String path = ProcessHandle.current().info().command().orElse("");
        if (path.isEmpty()
                || !Files.isReadable(COMMAND_LINE)
                || system.find("close_range").isEmpty()
                || !symbols.has(SET_TERMINATE)
                || !symbols.has("ggml_set_abort_callback")) {
            return;
        }
        try {
            List<String> command = again(Files.readString(COMMAND_LINE, ISO_8859_1));
            GpuCrashRestart restart = new GpuCrashRestart(system, path, command, arena);
            restart.hook(symbols, "ggml_set_abort_callback", "aborts", arena, MemorySegment.class);
            restart.hook(symbols, SET_TERMINATE, "terminates", arena);
        } catch (IOException e) {
            LOG.debug("a driver that fails will end this process: {}", e.toString());
        }
    }

    /** A command line as Linux shows it, with the mark behind the program's name. */
    static List<String> again(String commandLine) {
        List<String> command = new ArrayList<>(List.of(commandLine.split("\0", -1)));
        command.removeLast(); // each ends with the separator
        command.add(1, "-D" + PROPERTY + "=" + FAILED);
        return command;
    }

    private void hook(
            Symbols symbols, String setter, String method, Arena arena, Class<?>... parameters) {
        try {
            MethodHandle called =
                    MethodHandles.lookup()
                            .findVirtual(
                                    GpuCrashRestart.class,
                                    method,
                                    MethodType.methodType(void.class, parameters))
                            .bindTo(this);
            FunctionDescriptor shape =
                    parameters.length == 0
                            ? FunctionDescriptor.ofVoid()
                            : FunctionDescriptor.ofVoid(ADDRESS);
            MemorySegment stub = Linker.nativeLinker().upcallStub(called, shape, arena);
            MemorySegment _ =
                    (MemorySegment) symbols.of(setter, ADDRESS, ADDRESS).invokeExact(stub);
        } catch (Throwable t) {
            throw Symbols.broken(t);
        }
    }

    /** Called by ggml, on any thread, before it ends the process. */
    @SuppressWarnings("unused")
    private void aborts(MemorySegment message) {
        begin(message.reinterpret(Long.MAX_VALUE).getString(0));
    }

    /** Called by the C++ library when nobody catches an exception. */
    @SuppressWarnings("unused")
    private void terminates() {
        begin("an exception that nobody caught");
    }

    /** Does not return, unless the system refuses. */
    private void begin(String why) {
        try {
            LOG.error("llama.cpp ends this process: {}; it begins anew without cards", why);
            int marked =
                    (int)
                            closeRange.invokeExact(
                                    FIRST_AFTER_STANDARD_STREAMS, LAST, CLOSE_RANGE_CLOEXEC);
            int refused = marked == 0 ? (int) exec.invokeExact(program, arguments) : marked;
            LOG.error("it cannot: the system says {}", refused);
        } catch (Throwable t) {
            LOG.error("it cannot", t);
        }
    }
}
