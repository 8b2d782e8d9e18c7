package coop.sahkar.worker.engine;

import coop.sahkar.proto.Problem;
import coop.sahkar.proto.RouteStage;
import coop.sahkar.worker.draft.DraftPipeline;
import coop.sahkar.worker.engine.batch.BatchScheduler;
import coop.sahkar.worker.engine.session.DraftSlice;
import coop.sahkar.worker.engine.session.Outbox;
import coop.sahkar.worker.engine.session.SessionTable;
import coop.sahkar.worker.engine.session.StageSession;
import coop.sahkar.worker.head.HeadGeneration;
import coop.sahkar.worker.stage.Links;
import coop.sahkar.worker.stage.Stage;
import coop.sahkar.worker.stage.StageMessage.DraftFrame;
import coop.sahkar.worker.stage.StageMessage.DraftFrames;
import coop.sahkar.worker.stage.StageMessage.DraftsLost;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * Carries out pipelined speculation for a stage: passes draft frames and verdicts on, and, on a
 * head, paces the frames of its generations so that none queues in front of the slowest stage or
 * link, where it could only delay the next line.
 */
final class Speculator {
    /** Frames are released slightly early, so that jitter leaves the slowest stage no gap. */
    private static final double PACE = 0.95;

    private final Stage stage;
    private final Links links;
    private final Outbox outbox;
    private final SessionTable table;
    private final BatchScheduler scheduler;

    /** With more sessions than this, the stages are busy enough without drafts. */
    private final int maxSessions;

    private long lastFrameNanos;
    private long frameIntervalNanos;

    Speculator(
            Stage stage,
            Links links,
            Outbox outbox,
            SessionTable table,
            BatchScheduler scheduler,
            int maxSessions) {
        this.stage = stage;
        this.links = links;
        this.outbox = outbox;
        this.table = table;
        this.scheduler = scheduler;
        this.maxSessions = maxSessions;
    }

    // Every stage

    /** Applies a frame and passes its verdict on at once; returns why it is malformed, if it is. */
    @Nullable Problem onFrame(StageSession session, DraftFrame frame) {
        DraftFrame before = session.draftTree().verdict();
        Problem problem = session.draftTree().accept(frame);
        if (problem == null) {
            scheduler.markReady(session);
            RouteStage next = receiverOfNews(session, before);
            if (next != null) {
                outbox.send(next, new DraftFrames(List.of(session.draftTree().verdict())));
            }
        }
        return problem;
    }

    /** Queues a batch's rows for the next stage, and then the verdict that waited for them. */
    void forward(DraftSlice slice, RouteStage next) {
        StageSession session = slice.session();
        DraftFrame frame = session.draftTree().onComputed(slice, links.codec(next));
        if (isReceiving(session)) {
            outbox.add(next, frame);
        }
        session.draftTree().advance();
        if (receiverOfNews(session, frame) != null) {
            outbox.add(next, session.draftTree().verdict());
        }
    }

    /** Returns the next stage if the verdict has changed since {@code before}; otherwise null. */
    private static @Nullable RouteStage receiverOfNews(StageSession session, DraftFrame before) {
        DraftFrame now = session.draftTree().verdict();
        boolean changed = now.line() != before.line() || now.accepted() != before.accepted();
        return changed && isReceiving(session) ? session.downstream() : null;
    }

    private static boolean isReceiving(StageSession session) {
        return session.isFlowing() && !session.downstreamState().isResending();
    }

    /**
     * Tells the head if this stage lacks an accepted draft.
     *
     * @return true if this is the head, whose generation now has rows to feed
     */
    boolean reportLoss(StageSession session) {
        if (!session.draftTree().takeLost()) {
            return false;
        }
        int line = session.draftTree().verdict().line();
        HeadGeneration generation = session.generation();
        if (generation == null) {
            outbox.send(
                    session.ticket().head(), new DraftsLost(session.id(), session.epoch(), line));
        } else {
            generation.onDraftsLost(line);
        }
        return generation != null;
    }

    // The head

    /** Sends a generation's verdict if it has changed. */
    void sync(StageSession session, HeadGeneration generation) {
        DraftPipeline pipeline = generation.pipeline();
        DraftFrame verdict = pipeline.takeVerdict(session.ticket());
        if (verdict != null) {
            onFrame(session, verdict);
        }
        pipeline.configure(stage.recurrent(), table.size(), maxSessions);
    }

    /** Queues the next frame of each generation if the ring is ready for it. */
    void feedDrafts(long nowNanos) {
        if (!stage.shape().isHead() || nanosToNextFrame(nowNanos) > 0) {
            return;
        }
        int rows = 0;
        for (StageSession session : table.all()) {
            HeadGeneration generation = session.generation();
            DraftFrame frame =
                    generation == null || session.draftTree().waitingRows() > 0
                            ? null
                            : generation.nextDrafts(nowNanos);
            if (generation != null && frame != null) {
                onFrame(session, frame);
                rows += frame.drafts().size();
                lastFrameNanos = nowNanos;
                frameIntervalNanos = (long) (PACE * generation.pipeline().route().frameNanos(rows));
            }
        }
    }

    /** The time for which pacing still holds frames back; 0 if it does not. */
    long nanosToNextFrame(long nowNanos) {
        return frameIntervalNanos == 0
                ? 0
                : Math.max(0, frameIntervalNanos - (nowNanos - lastFrameNanos));
    }
}
