package coop.sahkar.worker.engine;

import coop.sahkar.worker.draft.Candidate;
import coop.sahkar.worker.draft.DraftModel;
import coop.sahkar.worker.draft.DraftSource;
import coop.sahkar.worker.draft.DraftTree;
import coop.sahkar.worker.draft.TreeDraftSource;
import coop.sahkar.worker.head.GenerationStart;
import coop.sahkar.worker.stage.FakeStage;
import java.util.List;
import java.util.Random;
import java.util.function.Consumer;
import java.util.stream.IntStream;

/**
 * A fake draft model that knows the completion. It ranks the right token at random among wrong
 * ones, sometimes omits it, and expands a level whenever the simulation gives it a turn.
 */
final class RandomizedTreeSource {
    private static final double[] PROBABILITIES = {0.6, 0.25, 0.1};

    private final int[] text;
    private final Random random;
    private final Consumer<Runnable> later;
    private final DraftTree tree;
    private boolean scheduled;
    private boolean closed;

    RandomizedTreeSource(GenerationStart start, Random random, Consumer<Runnable> later) {
        int[] completion =
                FakeStage.completion(start.prompt(), start.sampling().seed(), start.maxTokens());
        this.text =
                IntStream.concat(IntStream.of(start.prompt()), IntStream.of(completion)).toArray();
        this.random = random;
        this.later = later;
        this.tree = new DraftTree(start.allTokens(), this::schedule, () -> {});
    }

    DraftSource source() {
        return new TreeDraftSource(tree) {
            @Override
            public long nanosPerDraft() {
                return 0;
            }

            @Override
            public void close() {
                closed = true;
            }
        };
    }

    private void schedule() {
        if (!scheduled && !closed && !tree.nextRequest(1).paths().isEmpty()) {
            scheduled = true;
            later.accept(this::expandLevel);
        }
    }

    private void expandLevel() {
        scheduled = false;
        DraftTree.Request request = tree.nextRequest(DraftModel.LEVEL_ROWS);
        for (List<DraftTree.Node> path : request.paths()) {
            DraftTree.Node node = path.isEmpty() ? request.root() : path.getLast();
            int right = text[Math.min(text.length - 1, node.position() + 1)];
            int rank = Math.max(0, random.nextInt(8) - 4);
            tree.expand(
                    node,
                    IntStream.range(0, PROBABILITIES.length)
                            .mapToObj(i ->
                                    new Candidate(
                                            Math.floorMod(
                                                    right + i - rank, FakeStage.VOCABULARY_SIZE),
                                            PROBABILITIES[i]))
                            .toList());
        }
        schedule();
    }
}
