package coop.sahkar.worker.llama;

import static java.lang.foreign.ValueLayout.ADDRESS;
import static java.lang.foreign.ValueLayout.JAVA_INT;

import java.lang.foreign.Arena;
import java.lang.foreign.Linker;

/** Sets environment variables of this process, which are the only switches for some native code. */
final class NativeEnvironment {
    private NativeEnvironment() {}

    /**
     * Sets a variable unless it is set. Does nothing on Windows, where {@code sahkar.cmd} sets
     * them.
     */
    static synchronized void setDefault(String name, String value) {
        if (LoadFailure.WINDOWS) {
            return;
        }
        Symbols libc = new Symbols(Linker.nativeLinker().defaultLookup(), "libc");
        try (Arena arena = Arena.ofConfined()) {
            int _ =
                    (int)
                            libc.of("setenv", JAVA_INT, ADDRESS, ADDRESS, JAVA_INT)
                                    .invokeExact(
                                            arena.allocateFrom(name), arena.allocateFrom(value), 0);
        } catch (Throwable t) {
            throw Symbols.unchecked(t);
        }
    }
}
