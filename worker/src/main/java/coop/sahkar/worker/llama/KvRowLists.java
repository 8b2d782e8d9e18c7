package coop.sahkar.worker.llama;

import static java.lang.foreign.ValueLayout.ADDRESS;
import static java.lang.foreign.ValueLayout.JAVA_INT;

import java.lang.foreign.Arena;
import java.lang.foreign.Linker;

/**
 * Switches off llama.cpp's per-sequence lists of KV rows ({@code kv_rows}). For them, Metal
 * reserves a copy of one layer's whole KV cache per sequence. Without them, attention masks the
 * used part of the cache, as it does on Vulkan.
 */
final class KvRowLists {
    private static boolean disabled;

    private KvRowLists() {}

    /** Applies to all later contexts of this process: the only switch is in its environment. */
    static synchronized void disable() {
        if (disabled) {
            return;
        }
        Symbols libc = new Symbols(Linker.nativeLinker().defaultLookup(), "libc");
        try (Arena arena = Arena.ofConfined()) {
            int result =
                    (int)
                            libc.of("setenv", JAVA_INT, ADDRESS, ADDRESS, JAVA_INT)
                                    .invokeExact(
                                            arena.allocateFrom("LLAMA_KV_ROWS_DISABLE"),
                                            arena.allocateFrom("1"),
                                            1);
            disabled = result == 0;
        } catch (Throwable t) {
            throw Symbols.unchecked(t);
        }
    }
}
