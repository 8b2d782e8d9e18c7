package coop.sahkar.deploy.e2e;

import java.lang.foreign.Arena;
import java.lang.foreign.FunctionDescriptor;
import java.lang.foreign.Linker;
import java.lang.foreign.MemoryLayout;
import java.lang.foreign.SymbolLookup;
import java.lang.foreign.ValueLayout;
import java.util.stream.Stream;

/**
 * Runs on Windows, which has no SIGABRT, and makes the process with the given id call {@code
 * abort()}.
 */
final class WindowsAbort {
    private static final long PROCESS_ALL_ACCESS = 0x1F_FFFF;

    private WindowsAbort() {}

    public static void main(String[] args) throws Throwable {
        long process = call("OpenProcess", PROCESS_ALL_ACCESS, 0, Long.parseLong(args[0]));
        // A system library has the same address in every process.
        long abort =
                SymbolLookup.libraryLookup("msvcrt", Arena.global()).findOrThrow("abort").address();
        if (call("CreateRemoteThread", process, 0, 0, abort, 0, 0, 0) == 0) {
            throw new IllegalStateException("cannot start a thread in process " + args[0]);
        }
    }

    private static long call(String function, Object... arguments) throws Throwable {
        MemoryLayout word = ValueLayout.JAVA_LONG;
        FunctionDescriptor signature =
                FunctionDescriptor.of(
                        word, Stream.of(arguments).map(_ -> word).toArray(MemoryLayout[]::new));
        SymbolLookup kernel = SymbolLookup.libraryLookup("kernel32", Arena.global());
        return (long)
                Linker.nativeLinker()
                        .downcallHandle(kernel.findOrThrow(function), signature)
                        .invokeWithArguments(arguments);
    }
}
