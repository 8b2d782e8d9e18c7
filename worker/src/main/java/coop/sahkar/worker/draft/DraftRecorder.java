package coop.sahkar.worker.draft;

import coop.sahkar.worker.stage.BatchInput;
import coop.sahkar.worker.stage.Sampling;
import coop.sahkar.worker.stage.SequencePool;
import coop.sahkar.worker.stage.Stage;
import coop.sahkar.worker.stage.StageException;
import coop.sahkar.worker.stage.Vocabulary;
import java.lang.foreign.Arena;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;

/**
 * Finds a draft model's candidates at each position of finished texts, as {@link DraftModel} would
 * have during their generation. The benchmark between homes replays them.
 */
public final class DraftRecorder {
    /** The KV cache sequences that each text needs. */
    public static final int SEQUENCES_PER_TEXT = 8;

    /** A less probable candidate is not expanded, and so starts no longer token of the target. */
    private static final double MIN_EXPANDED = 0.15;

    private final Stage stage;
    private final Translation.Factory translations;
    private final BatchInput rows;

    /** A prompt and its completion, in the target's tokens. */
    @SuppressWarnings("ArrayRecordComponent") // never compared
    public record Text(int[] tokens, int promptLength, DraftPrompt prompt, Sampling sampling) {}

    private record Track(
            Text text,
            DraftTree tree,
            DraftCache cache,
            TreeExpander expander,
            int depth,
            List<List<Candidate>> candidates) {
        boolean isDone() {
            return text.promptLength + candidates.size() == text.tokens.length;
        }
    }

    public DraftRecorder(
            Stage stage, Vocabulary vocabulary, DraftModel.Pairing pairing, Arena arena) {
        this.stage = stage;
        this.translations = Translation.between(pairing.target(), vocabulary, pairing.template());
        this.rows = new BatchInput(arena, stage.shape().maxRows(), stage.shape().width());
    }

    /**
     * Returns for each text the candidates for each token of its completion. The texts share
     * batches.
     */
    public List<List<List<Candidate>>> record(List<Text> texts) throws StageException {
        SequencePool pool = new SequencePool(stage.shape().maxSequences());
        List<Track> tracks = texts.stream().map(text -> start(text, pool)).toList();
        pool.share(tracks.size(), tracks.size(), 0);
        while (!tracks.stream().allMatch(Track::isDone)) {
            rows.clear();
            List<Track> batch = tracks.stream().filter(this::fill).toList();
            if (rows.count() > 0) {
                stage.compute(rows);
            }
            batch.forEach(track -> track.expander.onComputed());
        }
        tracks.forEach(track -> track.cache.truncate(0));
        return tracks.stream().map(Track::candidates).toList();
    }

    private Track start(Text text, SequencePool pool) {
        DraftTree tree =
                new DraftTree(Arrays.copyOf(text.tokens, text.promptLength), () -> {}, () -> {});
        DraftCache cache = new DraftCache(stage, pool);
        cache.reset(DraftModel.MAX_WINDOW);
        Translation translation = translations.start(text.promptLength, text.prompt);
        tree.requestTree(MIN_EXPANDED);
        return new Track(
                text,
                tree,
                cache,
                new TreeExpander(tree, cache, translation, text.sampling),
                translation.looksAhead() ? 1 : 0,
                new ArrayList<>());
    }

    /** Moves on to the first position that needs a row; false at the end of the text. */
    private boolean fill(Track track) {
        while (!track.isDone()) {
            track.tree.commit(track.text.tokens, track.text.promptLength + track.candidates.size());
            DraftTree.Request all = track.tree.nextRequest(DraftModel.MAX_ROWS);
            List<List<DraftTree.Node>> paths =
                    all.paths().stream().filter(path -> path.size() <= track.depth).toList();
            if (!paths.isEmpty()) {
                track.expander.fill(new DraftTree.Request(all.text(), all.root(), paths), rows);
                return true;
            }
            track.candidates.add(track.tree.rootCandidates());
        }
        return false;
    }
}
