package coop.sahkar.worker.draft;

import coop.sahkar.worker.stage.MtpDrafts;
import coop.sahkar.worker.stage.StageMessage.Draft;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Comparator;
import java.util.List;
import java.util.Objects;
import java.util.PriorityQueue;
import java.util.Queue;
import java.util.function.IntPredicate;
import java.util.function.Supplier;
import java.util.function.ToIntFunction;
import org.jspecify.annotations.Nullable;

/**
 * The possible continuations of one generation, each with the probability that the target model
 * takes it. The draft model grows the tree on its own thread, most probable node first. Prompt
 * lookup and the tail's multi-token prediction each add a line, and every source counts by its
 * measured acceptance. The head moves the root as tokens are committed, and takes the nodes that
 * are worth a row. Thread-safe.
 */
public final class DraftTree {
    /** The most nodes that one traversal visits. */
    private static final int MAX_VISITS = 512;

    /** The most drafts in flight. */
    private static final int MAX_SENT = 160;

    /** Sent drafts reach at most this far beyond the committed tokens. */
    private static final int MAX_DEPTH = 64;

    /** A draft starts a branch only if its probability times the free branches exceeds this. */
    private static final double BRANCH_PRICE = 0.2;

    private static final Comparator<Visit> BY_PROBABILITY =
            Comparator.comparingDouble(Visit::probability).reversed();

    private static final int PERCENT = 100;

    private final Runnable onDemand;
    private final Runnable onGrown;
    private final Calibration calibration = new Calibration();

    private final Line lookup =
            new Line(AcceptanceRates::forPromptLookup, node -> node.matchLength);
    private final Line prediction = new Line(Calibration::new, node -> node.predictedPercent);

    private int[] text;
    private Node root;
    private int lookahead;
    private double minProbability = Double.POSITIVE_INFINITY;
    private boolean headWaits;

    /** A token that may follow its parent. */
    public static final class Node {
        private final int token;
        private final int position;
        private final List<Node> children = new ArrayList<>();
        private double modelProbability;

        /** The length of the match for which prompt lookup proposes the token; 0 if it does not. */
        private int matchLength;

        /** The confidence with which the tail predicts the token; 0 if it does not. */
        private int predictedPercent;

        private boolean expanded;

        /** The root's position when the draft model had no room for this node. */
        private int deferredAt = -1;

        private int id = Draft.NONE;
        private long sentNanos;

        private Node(int token, int position) {
            this.token = token;
            this.position = position;
        }

        public int token() {
            return token;
        }

        public int position() {
            return position;
        }

        private boolean isSent() {
            return id != Draft.NONE;
        }

        private Node childFor(int childToken) {
            for (Node child : children) {
                if (child.token == childToken) {
                    return child;
                }
            }
            children.add(new Node(childToken, position + 1));
            return children.getLast();
        }

        private double confidence() {
            return Math.max(modelProbability, predictedPercent / (double) PERCENT);
        }

        /**
         * The child that the draft model or the tail is surest of; null if neither has proposed
         * one.
         */
        private @Nullable Node favourite() {
            return children.stream()
                    .filter(child -> child.confidence() > 0)
                    .max(Comparator.comparingDouble(Node::confidence))
                    .orElse(null);
        }
    }

    /**
     * A source that proposes one child of a node.
     *
     * @param contested its acceptance where another child is the favourite
     * @param confidence its score for a node; 0 unless it proposes that node
     */
    private record Line(
            Acceptance unopposed, Acceptance contested, ToIntFunction<Node> confidence) {
        Line(Supplier<Acceptance> acceptance, ToIntFunction<Node> confidence) {
            this(acceptance.get(), acceptance.get(), confidence);
        }

        private Acceptance acceptance(Node parent, Node child) {
            Node favourite = parent.favourite();
            return favourite == null || favourite == child ? unopposed : contested;
        }

        void score(Node parent, Node child, boolean accepted) {
            if (confidence.applyAsInt(child) > 0) {
                acceptance(parent, child).record(confidence.applyAsInt(child), accepted);
            }
        }

        /** Raises the proposed child to this source's probability, at its siblings' expense. */
        void raise(Node parent, double[] probabilities) {
            for (int i = 0; i < probabilities.length; i++) {
                Node child = parent.children.get(i);
                int score = confidence.applyAsInt(child);
                double own = score == 0 ? 0 : acceptance(parent, child).probability(score);
                if (own > probabilities[i]) {
                    double rest = (1 - own) / (1 - probabilities[i]);
                    Arrays.setAll(probabilities, sibling -> probabilities[sibling] * rest);
                    probabilities[i] = own;
                }
            }
        }
    }

    /**
     * What the draft model should compute next.
     *
     * @param text the committed tokens, up to the root's position; must not be modified
     * @param paths each leads from the root, exclusive, to a node whose candidates are wanted;
     *     empty for the root itself
     */
    @SuppressWarnings("ArrayRecordComponent") // shared, never compared
    public record Request(int[] text, Node root, List<List<Node>> paths) {}

    /**
     * Limits on the drafts of one frame.
     *
     * @param branches the most leaves in flight
     * @param endPosition drafts must lie before it
     * @param roundTripNanos what an accepted draft saves at most
     * @param rowNanos what a draft costs
     * @param frameNanos what the frame costs apart from its rows
     */
    record Budget(
            int rows,
            int branches,
            int endPosition,
            double roundTripNanos,
            double rowNanos,
            double frameNanos) {}

    /** A node, with the probability that the generation passes through it. */
    private record Visit(Node node, @Nullable Visit parent, double probability) {
        List<Node> path() {
            List<Node> path = new ArrayList<>();
            for (Visit visit = this; visit.parent != null; visit = visit.parent) {
                path.add(visit.node);
            }
            return path.reversed();
        }
    }

    /**
     * Creates a tree without drafts. The callbacks run without a lock and must not block.
     *
     * @param text the tokens so far; at least one
     * @param onDemand called when the draft model may have new work
     * @param onGrown called when the tree has grown while the head waits for that
     */
    public DraftTree(int[] text, Runnable onDemand, Runnable onGrown) {
        this.text = text.clone();
        this.root = new Node(text[text.length - 1], text.length - 1);
        this.onDemand = onDemand;
        this.onGrown = onGrown;
    }

    // The draft model's side

    /** Returns the most probable nodes without candidates; no paths if none is worth computing. */
    public synchronized Request nextRequest(int maxPaths) {
        List<List<Node>> paths = new ArrayList<>();
        if (lookahead > 0) {
            List<Node> line = favourites();
            Node last = line.isEmpty() ? root : line.getLast();
            if (line.size() < lookahead && isOpen(last)) {
                paths.add(line);
            }
        }
        Queue<Visit> queue = startTraversal();
        for (int i = 0; i < MAX_VISITS && paths.size() < maxPaths && !queue.isEmpty(); i++) {
            Visit visit = queue.remove();
            if (visit.probability < minProbability) {
                break;
            }
            if (isOpen(visit.node)) {
                paths.add(visit.path());
            }
            enqueueChildren(visit, queue);
        }
        return new Request(text, root, paths);
    }

    private boolean isOpen(Node node) {
        return !node.expanded && node.deferredAt != root.position;
    }

    /** Replaces the draft model's candidates for the token after a node. */
    public synchronized void expand(Node node, List<Candidate> candidates) {
        node.expanded = true;
        node.children.forEach(child -> child.modelProbability = 0);
        candidates.forEach(candidate ->
                node.childFor(candidate.token()).modelProbability = candidate.probability());
    }

    /** Returns the draft model's candidates for the token after the root. */
    synchronized List<Candidate> rootCandidates() {
        return root.children.stream()
                .filter(child -> child.modelProbability > 0)
                .map(child -> new Candidate(child.token, child.modelProbability))
                .toList();
    }

    /** Omits a node from requests until the next token is committed. */
    public synchronized void defer(Node node) {
        node.deferredAt = root.position;
    }

    /** Wakes the head if it waits for drafts. */
    public void notifyHead() {
        boolean waits;
        synchronized (this) {
            waits = headWaits;
            headWaits = false;
        }
        if (waits) {
            onGrown.run();
        }
    }

    // The head's side

    /** Moves the root to the last of these tokens, which must extend the earlier ones. */
    public synchronized void commit(int[] tokens, int length) {
        if (length > text.length) {
            text = Arrays.copyOf(text, length + length / 2);
        }
        for (int position = root.position + 1; position < length; position++) {
            text[position] = tokens[position];
            score(tokens[position]);
            root = root.childFor(tokens[position]);
        }
    }

    private void score(int token) {
        for (Node child : root.children) {
            if (child.modelProbability > 0) {
                calibration.observe(child.modelProbability, child.token == token);
            }
            lookup.score(root, child, child.token == token);
            prediction.score(root, child, child.token == token);
        }
    }

    /** Returns the line of favourites, with confidences in percent. */
    public synchronized DraftTokens line() {
        List<Node> line = favourites();
        return new DraftTokens(
                line.stream().mapToInt(Node::token).toArray(),
                line.stream().mapToInt(node -> (int) (PERCENT * node.confidence())).toArray());
    }

    private List<Node> favourites() {
        List<Node> line = new ArrayList<>();
        for (Node node = root.favourite(); node != null; node = node.favourite()) {
            line.add(node);
        }
        return line;
    }

    /** Asks the draft model for a single line of this length. */
    public void requestLine(int length, boolean notify) {
        request(length, Double.POSITIVE_INFINITY, notify);
    }

    /** Asks the draft model for the candidates after every node of at least this probability. */
    void requestTree(double probability) {
        request(0, probability, true);
    }

    private void request(int length, double probability, boolean notify) {
        synchronized (this) {
            lookahead = length;
            minProbability = probability;
            headWaits = notify;
        }
        if (length > 0 || probability <= 1) {
            onDemand.run();
        }
    }

    /** Adds the line that the tail predicts after the root. */
    synchronized void addPrediction(MtpDrafts drafts) {
        Node node = root;
        for (int i = 0; i < drafts.tokens().size(); i++) {
            node.children.forEach(child -> child.predictedPercent = 0);
            node = node.childFor(drafts.tokens().get(i));
            node.predictedPercent = Math.clamp(drafts.percents().get(i), 1, PERCENT);
        }
    }

    /** Adds the line that prompt lookup proposes after the root. */
    synchronized void addLookup(DraftTokens drafts) {
        Node node = root;
        for (int i = 0; i < drafts.count(); i++) {
            node.children.forEach(child -> child.matchLength = 0);
            node = node.childFor(drafts.tokens()[i]);
            node.matchLength = drafts.confidences()[i];
        }
    }

    /**
     * The id with which the root was sent as a draft of the current line, or {@link Draft#NONE}.
     */
    synchronized int rootId() {
        return root.id;
    }

    /** When the root's row was sent. */
    synchronized long rootSentNanos() {
        return root.sentNanos;
    }

    /**
     * Notes that the root is being sent as an ordinary row, which discards all drafts in flight.
     */
    synchronized void startLine(long nowNanos) {
        unsend(root);
        root.sentNanos = nowNanos;
    }

    private static void unsend(Node node) {
        node.id = Draft.NONE;
        node.children.stream().filter(Node::isSent).forEach(DraftTree::unsend);
    }

    /**
     * Selects the next frame's drafts and marks them as sent. An accepted draft saves a round trip,
     * less the time that has passed since its parent was sent; it is taken if that, times its
     * probability, exceeds its cost.
     *
     * @param firstId the id of the first draft; the others follow consecutively
     * @param isEndToken matches tokens that need no row, because they end the generation
     */
    synchronized List<Draft> take(
            Budget budget, int firstId, IntPredicate isEndToken, long nowNanos) {
        List<Draft> drafts = new ArrayList<>();
        List<Node> taken = new ArrayList<>();
        int room = Math.min(budget.rows, MAX_SENT - countSent(root, false));
        int freeBranches = budget.branches - countSent(root, true);
        double gainNanos = 0;
        Queue<Visit> queue = new PriorityQueue<>(BY_PROBABILITY);
        enqueueChildren(new Visit(root, null, 1), queue);
        for (int i = 0; i < MAX_VISITS && drafts.size() < room && !queue.isEmpty(); i++) {
            Visit visit = queue.remove();
            Node node = visit.node;
            Node parent = Objects.requireNonNull(visit.parent).node;
            if (!node.isSent()) {
                boolean branches =
                        parent == root || parent.children.stream().anyMatch(Node::isSent);
                double gain =
                        visit.probability * (budget.roundTripNanos - (nowNanos - parent.sentNanos))
                                - budget.rowNanos;
                // The last branches are kept for the likeliest alternatives.
                boolean fits = !branches || visit.probability * freeBranches > BRANCH_PRICE;
                if (gain <= 0
                        || !fits
                        || node.position >= budget.endPosition
                        || isEndToken.test(node.token)) {
                    continue;
                }
                node.id = firstId + drafts.size();
                node.sentNanos = nowNanos;
                drafts.add(new Draft(node.id, parent.id, node.token));
                taken.add(node);
                freeBranches -= branches ? 1 : 0;
                gainNanos += gain;
            }
            enqueueChildren(visit, queue);
        }
        if (gainNanos < budget.frameNanos) {
            taken.forEach(node -> node.id = Draft.NONE);
            return List.of();
        }
        return drafts;
    }

    private static int countSent(Node parent, boolean leavesOnly) {
        int count = 0;
        for (Node child : parent.children) {
            if (child.isSent()) {
                int below = countSent(child, leavesOnly);
                count += leavesOnly ? Math.max(1, below) : 1 + below;
            }
        }
        return count;
    }

    private Queue<Visit> startTraversal() {
        Queue<Visit> queue = new PriorityQueue<>(BY_PROBABILITY);
        queue.add(new Visit(root, null, 1));
        return queue;
    }

    private void enqueueChildren(Visit visit, Queue<Visit> queue) {
        Node parent = visit.node;
        if (parent.position - root.position >= MAX_DEPTH) {
            return;
        }
        double[] probabilities = new double[parent.children.size()];
        Arrays.setAll(
                probabilities, i -> calibration.correct(parent.children.get(i).modelProbability));
        prediction.raise(parent, probabilities);
        lookup.raise(parent, probabilities);
        for (int i = 0; i < probabilities.length; i++) {
            queue.add(
                    new Visit(parent.children.get(i), visit, visit.probability * probabilities[i]));
        }
    }
}
