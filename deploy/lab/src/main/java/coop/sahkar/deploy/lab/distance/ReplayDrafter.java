package coop.sahkar.deploy.lab.distance;

import coop.sahkar.deploy.lab.common.EventScheduler;
import coop.sahkar.worker.draft.DraftModel;
import coop.sahkar.worker.draft.DraftSource;
import coop.sahkar.worker.draft.DraftTree;
import coop.sahkar.worker.draft.TreeDraftSource;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;

/**
 * An emulated draft model, shared by the generations of a head. On a text's own path it returns the
 * recorded candidates. A wrong branch gets those of another position, since it costs rows all the
 * same.
 */
final class ReplayDrafter {
    private final EventScheduler clock;
    private final long levelNanos;
    private final Map<DraftTree, RecordedText> trees = new LinkedHashMap<>();
    private boolean busy;

    ReplayDrafter(EventScheduler clock, long levelNanos) {
        this.clock = clock;
        this.levelNanos = levelNanos;
    }

    /** Starts drafting for a generation, unless the draft model has no slot left. */
    DraftSource attach(RecordedText text, Runnable onGrown) {
        if (trees.size() == DraftModel.SEQUENCES) {
            return DraftSource.NONE;
        }
        DraftTree tree =
                new DraftTree(
                        Arrays.copyOf(text.tokens(), text.promptLength()),
                        () -> clock.after(0, this::step),
                        onGrown);
        trees.put(tree, text);
        return new TreeDraftSource(tree) {
            @Override
            public long nanosPerDraft() {
                return levelNanos;
            }

            @Override
            public void close() {
                trees.remove(tree);
            }
        };
    }

    private void step() {
        if (busy) {
            return;
        }
        List<Runnable> results = new ArrayList<>();
        trees.forEach((tree, text) -> {
            DraftTree.Request request = tree.nextRequest(DraftModel.LEVEL_ROWS);
            if (!request.paths().isEmpty()) {
                results.add(() -> expand(tree, text, request));
            }
        });
        busy = !results.isEmpty();
        if (busy) {
            clock.after(
                    levelNanos,
                    () -> {
                        results.forEach(Runnable::run);
                        busy = false;
                        step();
                    });
        }
    }

    private static void expand(DraftTree tree, RecordedText text, DraftTree.Request request) {
        for (List<DraftTree.Node> path : request.paths()) {
            DraftTree.Node node = path.isEmpty() ? request.root() : path.getLast();
            boolean onPath =
                    node.position() + 1 < text.tokens().length
                            && path.stream()
                                    .allMatch(
                                            step -> text.tokens()[step.position()] == step.token());
            int index =
                    onPath
                            ? node.position() + 1 - text.promptLength()
                            : Math.floorMod(
                                    31 * node.token() + 17 * node.position(),
                                    text.completionLength());
            tree.expand(node, text.candidates().get(index));
        }
        tree.notifyHead();
    }
}
