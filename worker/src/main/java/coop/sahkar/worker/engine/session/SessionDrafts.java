package coop.sahkar.worker.engine.session;

import coop.sahkar.proto.HiddenCodec;
import coop.sahkar.proto.HiddenStates;
import coop.sahkar.proto.Limits;
import coop.sahkar.proto.Problem;
import coop.sahkar.worker.stage.BatchInput;
import coop.sahkar.worker.stage.KvTree;
import coop.sahkar.worker.stage.KvTree.Node;
import coop.sahkar.worker.stage.SequencePool;
import coop.sahkar.worker.stage.Stage;
import coop.sahkar.worker.stage.StageException;
import coop.sahkar.worker.stage.StageMessage.Draft;
import coop.sahkar.worker.stage.StageMessage.DraftFrame;
import coop.sahkar.worker.stage.StageMessage.Frame;
import coop.sahkar.worker.stage.StageMessage.Token;
import java.nio.ByteBuffer;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.HashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import org.jspecify.annotations.Nullable;

/**
 * One session's draft tree in one stage. Confined to the engine's thread.
 *
 * <p>Drafts are best effort. A stage drops any draft for which it has no lane or cell, and all of
 * them when its committed rows change in another way than by a verdict. That goes unnoticed unless
 * the head accepts a dropped draft; the stage then {@linkplain #takeLost reports the line as lost},
 * and the head falls back to ordinary frames, whose gaps are filled from the boundary logs.
 *
 * <p>A verdict may name a draft that still waits here. The stage passes on only the part that it
 * has computed, so that a verdict never overtakes its rows.
 *
 * <p>The tail samples only along the path that its own samples select, so penalties and grammars
 * see one linear history, and it drops the other rows without computing them. Like every stage, it
 * commits a row only on the head's verdict.
 */
public final class SessionDrafts {
    /** Twice what a head keeps in flight, since verdicts arrive late. */
    private static final int MAX_DRAFTS = 256;

    private static final int NOT_SAMPLED = -1;

    private final StageSession session;
    private final Stage stage;
    private final SequencePool pool;
    private final KvTree<Row> tree;
    private final Map<Integer, Node<Row>> byId = new HashMap<>();
    private final Set<Node<Row>> waiting = new LinkedHashSet<>();
    private int line;
    private int base;
    private int lastId;
    private int lastVerdict;
    private boolean lost;
    private boolean hasSpeculated;

    /** The newest accepted draft, or the root. */
    private Node<Row> accepted;

    /** The newest accepted draft that has been computed, or the root. */
    private Node<Row> verified;

    private int verifiedId;

    /** On the tail: the last row of the path that its samples select, and the token after it. */
    private Node<Row> frontier;

    private int nextToken = NOT_SAMPLED;

    private static final class Row {
        final int id;

        /** The row's input until it is computed; then its output, unless this is the tail. */
        Frame frame;

        Row(int id, Frame frame) {
            this.id = id;
            this.frame = frame;
        }
    }

    /** Samples a token from a row of the last batch. */
    public interface Sampler {
        Token sample(int row, int position, int draft) throws StageException;
    }

    SessionDrafts(StageSession session, Stage stage, SessionKv kv, SequencePool pool) {
        this.session = session;
        this.stage = stage;
        this.pool = pool;
        this.tree = new KvTree<>(stage, kv::sequence, pool, this::onRemoved);
        this.accepted = tree.root();
        this.verified = accepted;
        this.frontier = accepted;
    }

    private void onRemoved(Node<Row> node) {
        byId.remove(node.value().id);
        waiting.remove(node);
        if (node == frontier) {
            frontier = verified;
            nextToken = NOT_SAMPLED;
        }
        if (node == accepted) {
            accepted = verified;
            lost = true;
        }
    }

    /**
     * Applies a frame's verdict and queues its rows.
     *
     * @return why the frame is malformed; null if it is not
     */
    public @Nullable Problem accept(DraftFrame frame) {
        if (frame.line() < line) {
            return null;
        }
        if (frame.accepted() > lastVerdict) {
            lastVerdict = frame.accepted();
            onVerdict(byId.get(lastVerdict));
        }
        if (frame.line() > line) {
            line = frame.line();
            endLine();
        }
        base = frame.base();
        for (int i = 0; i < frame.drafts().size(); i++) {
            Draft draft = frame.drafts().get(i);
            Node<Row> parent = draft.id() > lastId ? parentOf(draft) : null;
            lastId = Math.max(lastId, draft.id());
            if (parent == null || byId.size() >= MAX_DRAFTS) {
                continue;
            }
            Frame received = frame.row(i, parent.position() + 1);
            Frame row = session.index() == 0 ? received : session.cipher().decrypt(received);
            int token = row.tokens()[0];
            if (!contradictsSample(parent, token)) {
                Problem problem =
                        session.index() == 0
                                ? null
                                : FrameTensors.validate(row, stage.shape(), session);
                if (problem != null) {
                    return problem;
                }
                Node<Row> node = tree.add(parent, token, new Row(draft.id(), row));
                byId.put(draft.id(), node);
                waiting.add(node);
                hasSpeculated = true;
            }
        }
        return null;
    }

    private @Nullable Node<Row> parentOf(Draft draft) {
        if (draft.parent() != Draft.NONE) {
            Node<Row> parent = byId.get(draft.parent());
            return parent == null || parent.position() < accepted.position() ? null : parent;
        }
        boolean atBase =
                !accepted.isDraft() && accepted.position() + 1 == base && base == session.end();
        return atBase && session.drafts().tokens().length == 0 ? accepted : null;
    }

    private boolean contradictsSample(Node<Row> parent, int token) {
        return nextToken != NOT_SAMPLED
                && (parent.position() < frontier.position()
                        || (parent == frontier && token != nextToken));
    }

    private void onVerdict(@Nullable Node<Row> node) {
        if (node == null || node.position() <= accepted.position()) {
            lost = true;
            return;
        }
        for (Node<Row> step = node; step != accepted; step = step.parent()) {
            tree.keepOnly(step.parent(), step);
        }
        accepted = node;
        advance();
    }

    /** Commits the accepted drafts that have been computed. */
    public void advance() {
        Deque<Node<Row>> path = new ArrayDeque<>();
        for (Node<Row> step = accepted; step != verified; step = step.parent()) {
            path.push(step);
        }
        while (!path.isEmpty() && path.peek().isComputed()) {
            byId.remove(verifiedId);
            verified = path.pop();
            verifiedId = verified.value().id;
            if (!stage.recurrent()) {
                tree.promote(verified);
                session.onDraftCommitted(verified.value().frame);
            }
        }
        if (frontier.position() < verified.position()) {
            lost |= session.downstream() == null; // nothing was sampled after these rows
            frontier = verified;
            nextToken = NOT_SAMPLED;
        }
    }

    private void endLine() {
        if (verified.isDraft() || frontier.isDraft()) {
            restart();
        } else {
            tree.keepOnly(verified, null); // the tail may already have sampled for the new line
        }
        lost = false;
    }

    /** Discards all drafts, because rows were appended to the session. */
    void restart() {
        boolean interruptsVerdict = accepted != verified;
        boolean wasLost = lost;
        tree.restart(session.end());
        byId.clear();
        accepted = tree.root();
        verified = accepted;
        frontier = accepted;
        nextToken = NOT_SAMPLED;
        lost = wasLost || interruptsVerdict;
    }

    /** Discards all drafts and returns the sequences that they borrowed. */
    void release() {
        restart();
        tree.returnIdleLanes(0);
    }

    /** Leaves only committed rows in the session's own sequence, so that it can be copied. */
    void vacateTrunk() {
        if (stage.draftsInPlace()) {
            release();
        }
    }

    /** Forgets all ids and line numbers, which another generation or head will count anew. */
    void reset() {
        release();
        line = 0;
        lastId = Draft.NONE;
        lastVerdict = Draft.NONE;
        verifiedId = Draft.NONE;
        lost = false;
        hasSpeculated = false;
    }

    /** The sequences that the drafts have borrowed, one bit each. */
    public long lanes() {
        return tree.lanes();
    }

    KvTree<?> tree() {
        return tree;
    }

    /** The cells that the drafts occupy beyond the session's own reservation. */
    int borrowedCells() {
        return Math.max(0, tree.cells() - unusedReservation());
    }

    private int unusedReservation() {
        return session.reservedCells() - session.end();
    }

    /** True once after an accepted draft was found missing. */
    public boolean takeLost() {
        boolean wasLost = lost;
        lost = false;
        return wasLost;
    }

    /** True if the current generation has sent drafts, so its prompt is complete. */
    boolean hasSpeculated() {
        return hasSpeculated;
    }

    public int waitingRows() {
        return waiting.size();
    }

    /** Returns the verdict to pass downstream. */
    public DraftFrame verdict() {
        return new DraftFrame(session.id(), session.epoch(), line, base, verifiedId, List.of());
    }

    /**
     * Adds waiting drafts to a batch that completes the session's other rows, or follows them.
     *
     * @param trunk those rows, if they are in this batch
     * @return null if no draft was added
     */
    public @Nullable DraftSlice fill(BatchInput rows, @Nullable BatchSlice trunk) {
        int first = rows.count();
        if (session.profile().wantsMtp()) {
            rows.requestMtp();
        }
        tree.beginBatch(trunk == null ? 0 : trunk.row(), trunk == null ? 0 : trunk.count());
        while (!waiting.isEmpty()
                && rows.count() < rows.capacity()
                && rows.hasLogitRoom(1)
                && rows.count() - first < Limits.MAX_DRAFT_FRAME_ROWS) {
            Node<Row> node = waiting.iterator().next();
            waiting.remove(node);
            boolean hasCell =
                    node.position() < session.reservedCells()
                            && (tree.cells() < unusedReservation()
                                    || pool.spareCells() + unusedReservation() > 0);
            if (!hasCell || !tree.place(node, rows)) {
                tree.remove(node);
            } else if (session.index() > 0) {
                FrameTensors.read(
                        node.value().frame, 0, 1, stage.shape().width(), rows.hidden, node.row());
            }
        }
        return rows.count() == first ? null : new DraftSlice(session, first, rows.count() - first);
    }

    /**
     * Returns the computed rows as a frame for the next stage, and keeps them for the boundary log.
     */
    public DraftFrame onComputed(DraftSlice slice, HiddenCodec linkCodec) {
        List<Node<Row>> nodes = tree.onComputed();
        ByteBuffer f32 =
                FrameTensors.write(
                        stage.hiddenStates(), slice.row(), slice.count(), stage.shape().width());
        HiddenCodec codec = HiddenStates.codecFor(f32, slice.count(), linkCodec);
        ByteBuffer hidden = HiddenStates.encode(f32, codec);
        DraftFrame logged = toFrame(nodes, TokenCipher.NONE, codec, hidden);
        for (int i = 0; i < nodes.size(); i++) {
            nodes.get(i).value().frame = logged.row(i, nodes.get(i).position());
        }
        return toFrame(nodes, session.cipher(), codec, hidden);
    }

    private DraftFrame toFrame(
            List<Node<Row>> nodes, TokenCipher cipher, HiddenCodec codec, ByteBuffer hidden) {
        List<Draft> drafts = nodes.stream().map(node -> describe(node, cipher)).toList();
        return new DraftFrame(
                session.id(), session.epoch(), line, base, verifiedId, drafts, codec, hidden);
    }

    private static Draft describe(Node<Row> node, TokenCipher cipher) {
        Node<Row> parent = node.parent();
        return new Draft(
                node.value().id,
                parent.isDraft() ? parent.value().id : Draft.NONE,
                cipher.encrypt(node.token(), node.position()));
    }

    /** On the tail: notes the token that was sampled after the session's last ordinary row. */
    public void onSampled(Token token) {
        if (!frontier.isDraft() && token.position() == frontier.position() + 1) {
            nextToken = token.token();
        }
    }

    /**
     * On the tail: samples after each computed row that continues the path, and drops the others.
     */
    public List<Token> followSamples(Sampler sampler) throws StageException {
        tree.onComputed();
        List<Token> tokens = new ArrayList<>();
        while (nextToken != NOT_SAMPLED) {
            Node<Row> next = frontier.child(nextToken);
            tree.keepOnly(frontier, next);
            if (next == null || !next.isComputed()) {
                break;
            }
            session.setToken(next.position(), next.token());
            tokens.add(sampler.sample(next.row(), next.position() + 1, next.value().id));
            frontier = next;
            nextToken = tokens.getLast().token();
        }
        return tokens;
    }
}
