package coop.sahkar.base.process;

import static java.lang.foreign.ValueLayout.ADDRESS;
import static java.lang.foreign.ValueLayout.JAVA_INT;
import static java.lang.foreign.ValueLayout.JAVA_LONG;
import static java.lang.foreign.ValueLayout.JAVA_SHORT;

import java.lang.foreign.Arena;
import java.lang.foreign.FunctionDescriptor;
import java.lang.foreign.Linker;
import java.lang.foreign.MemoryLayout;
import java.lang.foreign.MemorySegment;
import java.lang.foreign.SymbolLookup;
import java.lang.invoke.MethodHandle;
import java.lang.invoke.MethodHandles;
import java.lang.invoke.MethodType;
import java.nio.charset.StandardCharsets;
import java.util.Arrays;
import java.util.List;
import java.util.OptionalInt;
import java.util.function.IntUnaryOperator;

/** What a process must ask of Windows itself. Call the methods only if {@link #IS_WINDOWS}. */
public final class WindowsProcess {
    public static final boolean IS_WINDOWS = System.getProperty("os.name").startsWith("Windows");

    public static final int STDIN = -10;
    static final int STDOUT = -11;
    public static final int STDERR = -12;

    private static final int UTF_8 = 65_001;
    private static final int ENABLE_VIRTUAL_TERMINAL_PROCESSING = 4;
    private static final int BELOW_NORMAL_PRIORITY_CLASS = 0x4000;
    private static final int ES_CONTINUOUS = 0x8000_0000;
    private static final int ES_SYSTEM_REQUIRED = 1;
    private static final int CTRL_CLOSE_EVENT = 2;
    private static final int SEM_NOGPFAULTERRORBOX = 2;
    private static final long CURRENT_PROCESS = -1;

    /** The size of {@code CONSOLE_SCREEN_BUFFER_INFO}, which begins with the width. */
    private static final int SCREEN_INFO_BYTES = 24;

    /** The size of {@code PROCESS_MEMORY_COUNTERS}. */
    private static final int MEMORY_COUNTERS_BYTES = 72;

    private static final int WORKING_SET_OFFSET = 16;

    private WindowsProcess() {}

    /** Every argument and result here is an integer or a pointer, which x64 passes alike. */
    private static long call(String library, String function, long... arguments) {
        MemoryLayout[] layouts = new MemoryLayout[arguments.length];
        Arrays.fill(layouts, JAVA_LONG);
        try {
            return (long)
                    Linker.nativeLinker()
                            .downcallHandle(
                                    SymbolLookup.libraryLookup(library, Arena.global())
                                            .findOrThrow(function),
                                    FunctionDescriptor.of(JAVA_LONG, layouts))
                            .invokeWithArguments(Arrays.stream(arguments).boxed().toList());
        } catch (Throwable t) {
            throw new IllegalStateException(function + " cannot be called", t);
        }
    }

    private static int kernel(String function, long... arguments) {
        return (int) call("kernel32", function, arguments);
    }

    /**
     * Returns the arguments after the main class as they were typed. java.exe reads them in the
     * ANSI code page, and expands what it cannot read as wildcards.
     */
    public static String[] arguments(Class<?> main, String[] received) {
        try (Arena arena = Arena.ofConfined()) {
            MemorySegment count = arena.allocate(JAVA_INT);
            long array =
                    call(
                            "shell32",
                            "CommandLineToArgvW",
                            call("kernel32", "GetCommandLineW"),
                            count.address());
            List<String> all =
                    MemorySegment.ofAddress(array)
                            .reinterpret(ADDRESS.byteSize() * count.get(JAVA_INT, 0))
                            .elements(ADDRESS)
                            .map(word ->
                                    word.get(ADDRESS, 0)
                                            .reinterpret(Long.MAX_VALUE)
                                            .getString(0, StandardCharsets.UTF_16LE))
                            .toList();
            int index = all.indexOf(main.getName());
            return index < 0 ? received : all.subList(index + 1, all.size()).toArray(String[]::new);
        }
    }

    /** Makes the console show UTF-8 and escape sequences until this process ends. */
    public static void prepareConsole() {
        int codePage = kernel("GetConsoleOutputCP");
        if (codePage != 0 && codePage != UTF_8 && kernel("SetConsoleOutputCP", UTF_8) != 0) {
            Runtime.getRuntime()
                    .addShutdownHook(new Thread(() -> kernel("SetConsoleOutputCP", codePage)));
        }
        for (int stream : List.of(STDOUT, STDERR)) {
            consoleMode(stream)
                    .ifPresent(mode ->
                            kernel(
                                    "SetConsoleMode",
                                    handle(stream),
                                    mode | ENABLE_VIRTUAL_TERMINAL_PROCESSING));
        }
    }

    private static long handle(int stream) {
        return call("kernel32", "GetStdHandle", stream);
    }

    /** Empty if the stream is not a console. */
    public static OptionalInt consoleMode(int stream) {
        try (Arena arena = Arena.ofConfined()) {
            MemorySegment mode = arena.allocate(JAVA_INT);
            return kernel("GetConsoleMode", handle(stream), mode.address()) == 0
                    ? OptionalInt.empty()
                    : OptionalInt.of(mode.get(JAVA_INT, 0));
        }
    }

    /** The width of stdout; unlimited if it is not a console. */
    public static int columns() {
        try (Arena arena = Arena.ofConfined()) {
            MemorySegment info = arena.allocate(SCREEN_INFO_BYTES, Integer.BYTES);
            return kernel("GetConsoleScreenBufferInfo", handle(STDOUT), info.address()) == 0
                    ? Integer.MAX_VALUE
                    : info.get(JAVA_SHORT, 0);
        }
    }

    /**
     * The size of this process's working set; 0 on failure. OSHI would list all processes for it.
     */
    public static long residentBytes() {
        try (Arena arena = Arena.ofConfined()) {
            MemorySegment counters = arena.allocate(MEMORY_COUNTERS_BYTES, Long.BYTES);
            int _ =
                    kernel(
                            "K32GetProcessMemoryInfo",
                            CURRENT_PROCESS,
                            counters.address(),
                            MEMORY_COUNTERS_BYTES);
            return counters.get(JAVA_LONG, WORKING_SET_OFFSET);
        }
    }

    /** Lets this process and its children end at a crash, instead of waiting in a dialog. */
    public static void disableCrashDialog() {
        int _ = kernel("SetErrorMode", kernel("GetErrorMode") | SEM_NOGPFAULTERRORBOX);
    }

    /** Gives the owner's programs priority over the worker. */
    public static void lowerPriority() {
        int _ = kernel("SetPriorityClass", CURRENT_PROCESS, BELOW_NORMAL_PRIORITY_CLASS);
    }

    /**
     * Keeps the machine awake for as long as the calling thread lives, or ends that; false on
     * failure.
     */
    public static boolean preventSleep(boolean prevent) {
        return kernel("SetThreadExecutionState", ES_CONTINUOUS | (prevent ? ES_SYSTEM_REQUIRED : 0))
                != 0;
    }

    /**
     * Runs an action when the window closes, or Windows ends the session. The process is killed
     * when the action returns, or after five seconds.
     */
    public static void onClose(Runnable action) {
        IntUnaryOperator handler =
                event -> {
                    if (event < CTRL_CLOSE_EVENT) {
                        return 0; // Ctrl-C and Ctrl-Break are for the JVM.
                    }
                    action.run();
                    return 1;
                };
        try {
            MethodHandle target =
                    MethodHandles.publicLookup()
                            .findVirtual(
                                    IntUnaryOperator.class,
                                    "applyAsInt",
                                    MethodType.methodType(int.class, int.class))
                            .bindTo(handler);
            MemorySegment stub =
                    Linker.nativeLinker()
                            .upcallStub(
                                    target,
                                    FunctionDescriptor.of(JAVA_INT, JAVA_INT),
                                    Arena.global());
            int _ = kernel("SetConsoleCtrlHandler", stub.address(), 1);
        } catch (ReflectiveOperationException e) {
            throw new LinkageError("IntUnaryOperator has changed", e);
        }
    }
}
