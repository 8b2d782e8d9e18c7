package coop.sahkar.verifier;

import com.fasterxml.jackson.annotation.JsonAutoDetect.Visibility;
import coop.sahkar.proto.Sha256;
import coop.sahkar.proto.record.Checkpoint;
import coop.sahkar.proto.record.Merkle;
import coop.sahkar.proto.tls.PrivateFiles;
import coop.sahkar.verifier.Baselines.Baseline;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.HexFormat;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.function.IntConsumer;
import tools.jackson.core.JacksonException;
import tools.jackson.core.json.JsonWriteFeature;
import tools.jackson.databind.DeserializationFeature;
import tools.jackson.databind.MapperFeature;
import tools.jackson.databind.json.JsonMapper;

/**
 * Streams a pool's record through a {@link RecordVerifier}, continuing where the last run stopped.
 *
 * <p>The saved state is only a cache. It is valid if its Merkle frontier, extended by the new
 * entries, gives the checkpoint's root; that is also the proof of consistency. If it is damaged, of
 * another version or of another history, verification starts over. The evidence of what earlier
 * runs saw is in {@link Baselines}.
 */
public final class IncrementalVerifier implements AutoCloseable {
    /** Raise the version whenever a check, or a field of the replayed state, changes. */
    private static final String FORMAT = "sahkar-verifier-2";

    /** Bounds the work that a crash loses. */
    private static final Duration SAVE_INTERVAL = Duration.ofSeconds(30);

    private static final JsonMapper JSON =
            JsonMapper.builder()
                    .changeDefaultVisibility(visibility ->
                            visibility
                                    .with(Visibility.NONE)
                                    .withCreatorVisibility(Visibility.ANY)
                                    .withFieldVisibility(Visibility.ANY))
                    .enable(MapperFeature.PROPAGATE_TRANSIENT_MARKER)
                    .enable(DeserializationFeature.FAIL_ON_UNKNOWN_PROPERTIES)
                    .enable(JsonWriteFeature.ESCAPE_NON_ASCII)
                    .build();

    /** Where entries come from. Called from several threads. */
    @FunctionalInterface
    public interface Source {
        /** Returns at least one entry from {@code start}, and none from {@code end} on. */
        List<String> entries(int start, int end);
    }

    /** The source has returned two versions of one entry. */
    public static final class ChangedEntryException extends RuntimeException {
        ChangedEntryException(int index) {
            super("two versions of entry " + index);
        }
    }

    /**
     * The outcome of a run.
     *
     * @param verifier the replayed record, for comparisons with the live state
     * @param resumedSize the number of entries that earlier runs had replayed
     * @param previousSize the number of entries at the last complete run; 0 if there was none
     * @param consistent whether those entries are unchanged
     */
    public record Result(
            RecordVerifier verifier,
            Findings findings,
            int resumedSize,
            int previousSize,
            boolean consistent) {}

    private final Checkpoint checkpoint;
    private final Source source;
    private final Baselines baselines;
    private final Path stateFile;
    private final LeafFile leaves;
    private RecordVerifier verifier = new RecordVerifier();

    /** False if nothing has changed since the last save, or if a page is only partly applied. */
    private boolean shouldSave;

    private volatile boolean closed;

    /** Prepares to verify the record up to a checkpoint, and locks the pool's files in a folder. */
    public IncrementalVerifier(Path folder, Checkpoint checkpoint, Source source)
            throws IOException {
        this.checkpoint = checkpoint;
        this.source = source;
        PrivateFiles.folder(folder);
        baselines = new Baselines(folder);
        stateFile = folder.resolve(checkpoint.poolId() + ".state");
        leaves = new LeafFile(folder.resolve(checkpoint.poolId() + ".leaves"));
    }

    /**
     * Verifies the record, and compares it with the baseline. Call it once.
     *
     * @param origins see {@link Baselines}
     * @param full whether to ignore the saved state
     * @param progress receives the number of replayed entries
     */
    public Result verify(List<String> origins, boolean full, IntConsumer progress)
            throws IOException {
        Optional<Baseline> previous = baselines.find(origins, checkpoint.poolId());
        int resumedSize = full ? 0 : resume(progress);
        if (resumedSize == 0) {
            reset();
            replay(progress);
        }
        save();
        Findings findings = new Findings();
        boolean consistent =
                previous.isEmpty() || previous.get().checkPrefixOf(leaves, this::fetch, findings);
        if (verifier.conclude(checkpoint, findings)) {
            baselines.save(origins, checkpoint, leaves, previous, consistent);
        }
        int previousSize = previous.map(baseline -> baseline.checkpoint().size()).orElse(0);
        return new Result(verifier, findings, resumedSize, previousSize, consistent);
    }

    /** Continues from the saved state, and returns its size; 0 if it is of no use. */
    private int resume(IntConsumer progress) throws IOException {
        if (!load()) {
            return 0;
        }
        int size = verifier.size();
        try {
            replay(progress);
            return verifier.matches(checkpoint) ? size : 0;
        } catch (ChangedEntryException _) {
            return 0;
        }
    }

    /** Downloads each page while the previous one is replayed. */
    private void replay(IntConsumer progress) throws IOException {
        long savedAtNanos = System.nanoTime();
        progress.accept(verifier.size());
        CompletableFuture<List<String>> next = download(verifier.size());
        while (verifier.size() < checkpoint.size()) {
            List<String> page;
            try {
                page = next.join();
            } catch (CompletionException e) {
                throw e.getCause() instanceof RuntimeException cause ? cause : e;
            }
            next = download(verifier.size() + page.size());
            append(page);
            progress.accept(verifier.size());
            if (System.nanoTime() - savedAtNanos > SAVE_INTERVAL.toNanos()) {
                save();
                savedAtNanos = System.nanoTime();
            }
        }
    }

    private CompletableFuture<List<String>> download(int start) {
        return start >= checkpoint.size()
                ? CompletableFuture.completedFuture(List.of())
                : CompletableFuture.supplyAsync(
                        () -> source.entries(start, checkpoint.size()), Thread::startVirtualThread);
    }

    private synchronized void append(List<String> page) throws IOException {
        if (closed) {
            throw new IOException("the verification was stopped");
        }
        shouldSave = false;
        try {
            leaves.append(verifier.append(page, this::fetch));
        } catch (UncheckedIOException e) {
            throw e.getCause();
        }
        shouldSave = true;
    }

    /** Downloads a replayed entry again, which its leaf hash authenticates. */
    private String fetch(int index) {
        String entry = source.entries(index, index + 1).getFirst();
        byte[] hash = Merkle.leafHash(entry.getBytes(StandardCharsets.UTF_8));
        try {
            if (!HexFormat.of().formatHex(hash).equals(leaves.get(index))) {
                throw new ChangedEntryException(index);
            }
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
        return entry;
    }

    private synchronized void reset() throws IOException {
        shouldSave = false;
        verifier = new RecordVerifier();
        leaves.truncate(0);
    }

    private synchronized boolean load() throws IOException {
        if (!Files.isRegularFile(stateFile)) {
            return false;
        }
        String[] lines = Files.readString(stateFile, StandardCharsets.ISO_8859_1).split("\n", 2);
        if (lines.length < 2 || !lines[0].startsWith(header(lines[1]))) {
            return false;
        }
        try {
            verifier = JSON.readValue(lines[1], RecordVerifier.class);
        } catch (JacksonException _) {
            return false;
        }
        leaves.truncate(verifier.size());
        return leaves.size() == verifier.size()
                && lines[0].equals(header(lines[1]) + leaves.checksum());
    }

    /** The leaves are not synced, since the checksum exposes any that a crash has lost. */
    private synchronized void save() throws IOException {
        if (shouldSave) {
            shouldSave = false;
            String state = JSON.writeValueAsString(verifier);
            String content = header(state) + leaves.checksum() + "\n" + state;
            PrivateFiles.write(stateFile, content.getBytes(StandardCharsets.ISO_8859_1));
        }
    }

    private static String header(String state) {
        return FORMAT + " " + Sha256.hexOf(state.getBytes(StandardCharsets.ISO_8859_1)) + " ";
    }

    /** Saves the progress. Another thread may call this, and then waits for the current page. */
    @Override
    public void close() throws IOException {
        closed = true;
        synchronized (this) {
            try (leaves) {
                save();
            }
        }
    }
}
