package coop.sahkar.worker.draft;

import coop.sahkar.proto.Limits;
import coop.sahkar.proto.Ticket;
import coop.sahkar.worker.stage.StageMessage.Draft;
import coop.sahkar.worker.stage.StageMessage.DraftFrame;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.TimeUnit;
import java.util.function.IntPredicate;
import org.jspecify.annotations.Nullable;

/**
 * Pipelined speculation for one generation, on its head: frames of drafts leave one after another
 * without waiting for tokens, so that every stage and link has work while the first is in flight.
 *
 * <p>A line starts with a committed token that is fed as an ordinary row, and continues as long as
 * each token from the tail matches a draft that has been sent. The first token that does not is a
 * miss: the line number increases, which tells the stages to drop the rest, and that token starts
 * the next line. Confined to the engine's thread.
 */
public final class DraftPipeline {
    /** A recurrent stage computes the accepted drafts of a line again, in one batch. */
    private static final int MAX_RECURRENT_LINE = 31;

    /**
     * A frame may occupy the slowest stage or link for this part of a round trip, or a little more
     * than a batch.
     */
    private static final double MAX_FRAME_SHARE = 0.06;

    private static final double MAX_FRAME_BATCHES = 1.3;

    /** Rows are never taken for cheaper than this part of a round trip. */
    private static final double MIN_ROW_SHARE = 0.003;

    /** A node is expanded if a child of this probability would be worth its row. */
    private static final double LIKELY_CHILD = 0.6;

    private final Drafter drafter;
    private RouteEstimate route = new RouteEstimate();
    private @Nullable DraftTree tree;
    private boolean recurrent;
    private boolean crowded;
    private int sessions = 1;
    private int maxBranches = Integer.MAX_VALUE;
    private boolean active;
    private boolean verdictChanged;
    private int line;
    private int base;
    private int acceptedId = Draft.NONE;
    private int sent;
    private int accepted;

    DraftPipeline(Drafter drafter) {
        this.drafter = drafter;
    }

    public RouteEstimate route() {
        return route;
    }

    /** Forgets what was measured, because the generation continues on other workers. */
    public void onRerouted() {
        route = new RouteEstimate();
    }

    /**
     * Updates what the pipeline knows of its head.
     *
     * @param sessionCount the sessions that share the head's time and uplink
     * @param maxSessions with more sessions, none gets drafts
     */
    public void configure(boolean recurrentModel, int sessionCount, int maxSessions) {
        crowded = sessionCount > maxSessions;
        recurrent = recurrentModel;
        sessions = sessionCount;
    }

    /**
     * True if the next drafts should be pipelined. On a short ring it is cheaper to append them to
     * the frame of the last token, which a recurrent model cannot do.
     */
    public boolean isPreferred() {
        return !crowded && route.cost().branches() > 0 && (recurrent || route.isDistant());
    }

    public boolean isActive() {
        return active;
    }

    /** Starts a line after the last of these tokens, which is being fed. */
    public void startLine(int[] tokens, int length, long nowNanos) {
        tree = drafter.tree(tokens, length);
        active = true;
        base = length;
        tree.commit(tokens, length);
        tree.startLine(nowNanos);
        extend(tree, tokens, length);
    }

    private void extend(DraftTree drafts, int[] tokens, int length) {
        drafts.addLookup(drafter.lookUp(tokens, length));
        requestGrowth(drafts);
    }

    private void requestGrowth(DraftTree drafts) {
        // On a short ring a draft model's tokens come too late to be worth a batch of their own.
        drafts.requestTree(
                route.isDistant()
                        ? Math.min(1, rowNanos() / route.roundTripNanos() / LIKELY_CHILD)
                        : Double.POSITIVE_INFINITY);
    }

    /** A row also delays the other sessions, but only those whose rows share its batch. */
    private double rowNanos() {
        double measured = route.rowNanos() * Math.sqrt(sessions);
        return Math.max(
                recurrent ? 2 * measured : measured, MIN_ROW_SHARE * route.roundTripNanos());
    }

    /** False for a token that the tail sampled after a draft that has not been accepted. */
    public boolean follows(int draftId) {
        return draftId == Draft.NONE || draftId == acceptedId;
    }

    /** When the row of the last committed token was sent; only during a line. */
    public long lastSentNanos() {
        return Objects.requireNonNull(tree).rootSentNanos();
    }

    /**
     * Records that the last of these tokens has been committed.
     *
     * @return true if it was a draft, so that its row has been sent
     */
    public boolean onToken(int[] tokens, int length) {
        DraftTree drafts = Objects.requireNonNull(tree);
        drafts.commit(tokens, length);
        if (drafts.rootId() == Draft.NONE) {
            endLine();
            return false;
        }
        acceptedId = drafts.rootId();
        accepted++;
        verdictChanged = true;
        extend(drafts, tokens, length);
        return true;
    }

    /** Gives up the drafts in flight. */
    public void endLine() {
        if (active) {
            active = false;
            line++;
            verdictChanged = true;
        }
    }

    /** Handles a stage's report that it lacks a draft; false if that line has already ended. */
    public boolean onLost(int lostLine) {
        boolean current = active && lostLine == line;
        if (current) {
            maxBranches = Math.max(1, branches() * 3 / 4);
        }
        return current;
    }

    private int branches() {
        return Math.min(maxBranches, route.cost().branches());
    }

    /** Returns a frame without rows if the stages need a new verdict; otherwise null. */
    public @Nullable DraftFrame takeVerdict(Ticket ticket) {
        boolean changed = verdictChanged;
        verdictChanged = false;
        return changed ? frame(ticket, List.of()) : null;
    }

    /**
     * Returns the next drafts of the current line; null if none are worth sending now.
     *
     * @param endPosition drafts must lie before it
     */
    public @Nullable DraftFrame nextFrame(
            Ticket ticket, int endPosition, IntPredicate isEndToken, long nowNanos) {
        if (!active || tree == null) {
            return null;
        }
        requestGrowth(tree);
        double roundTrip = route.roundTripNanos();
        DraftTree.Budget budget =
                new DraftTree.Budget(
                        rowsPerFrame(),
                        branches(),
                        recurrent ? Math.min(endPosition, base + MAX_RECURRENT_LINE) : endPosition,
                        roundTrip,
                        rowNanos(),
                        // A stale batch delays the next line, the more the busier the stages are.
                        route.batchNanos() * route.batchNanos() / roundTrip);
        List<Draft> drafts = tree.take(budget, sent + 1, isEndToken, nowNanos);
        sent += drafts.size();
        return drafts.isEmpty() ? null : frame(ticket, drafts);
    }

    private int rowsPerFrame() {
        double maxNanos =
                Math.max(
                        MAX_FRAME_SHARE * Math.sqrt(sessions) * route.roundTripNanos(),
                        MAX_FRAME_BATCHES
                                * TimeUnit.MICROSECONDS.toNanos(route.cost().maxBatchMicros()));
        int rows = Limits.MAX_DRAFT_FRAME_ROWS;
        while (rows > 2 && route.frameNanos(rows * sessions) > maxNanos) {
            rows--;
        }
        return route.isDistant() ? rows : Limits.MAX_DRAFTS / 2;
    }

    private DraftFrame frame(Ticket ticket, List<Draft> drafts) {
        return new DraftFrame(ticket.session(), ticket.epoch(), line, base, acceptedId, drafts);
    }

    int sentTotal() {
        return sent;
    }

    int acceptedTotal() {
        return accepted;
    }
}
