package coop.sahkar.coordinator.gateway.prefix;

import coop.sahkar.proto.v1.Started;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * Hashes the prefixes of a plain prompt and its completion, one per fixed-size chunk. A
 * continuation starts with the same bytes and so has the same hashes.
 */
final class PromptPrefixHasher implements PrefixHasher {
    /** Bytes per hash. Shorter texts are not cached, since recomputing them is cheap. */
    static final int CHUNK_BYTES = 128;

    /** How many prefixes are looked up; for a longer prompt, only the longest ones. */
    private static final int MAX_PREFIXES = 1024;

    private final Deque<ByteBuffer> prefixHashes = new ArrayDeque<>();
    private final HashChain chain;
    private int chunkFill;

    private PromptPrefixHasher(HashChain chain) {
        this.chain = chain;
    }

    /** Hashes a prompt into a chain that already covers the account and the model. */
    static PromptPrefixHasher of(HashChain chain, String prompt) {
        PromptPrefixHasher hasher = new PromptPrefixHasher(chain);
        hasher.appendOutput(prompt);
        return hasher;
    }

    /** Plain completions have no tool calls to parse. */
    @Override
    public void onStarted(Started started) {}

    @Override
    public void appendOutput(String text) {
        byte[] bytes = text.getBytes(StandardCharsets.UTF_8);
        int from = 0;
        while (from < bytes.length) {
            int count = Math.min(bytes.length - from, CHUNK_BYTES - chunkFill);
            chain.update(bytes, from, count);
            from += count;
            chunkFill += count;
            if (chunkFill == CHUNK_BYTES) {
                endChunk();
            }
        }
    }

    @Override
    public @Nullable ByteBuffer finish() {
        return prefixHashes.peekFirst();
    }

    @Override
    public List<ByteBuffer> prefixHashes() {
        return List.copyOf(prefixHashes);
    }

    private void endChunk() {
        chunkFill = 0;
        prefixHashes.addFirst(chain.nextHash());
        if (prefixHashes.size() > MAX_PREFIXES) {
            prefixHashes.removeLast();
        }
    }
}
