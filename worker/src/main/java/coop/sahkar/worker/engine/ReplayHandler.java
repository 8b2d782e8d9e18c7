package coop.sahkar.worker.engine;

import coop.sahkar.proto.RouteStage;
import coop.sahkar.worker.boundarylog.BoundaryLog;
import coop.sahkar.worker.engine.batch.BatchPolicy;
import coop.sahkar.worker.engine.session.FrameRules;
import coop.sahkar.worker.engine.session.Outbox;
import coop.sahkar.worker.engine.session.StageMetrics;
import coop.sahkar.worker.engine.session.StageSession;
import coop.sahkar.worker.stage.EngineLimits;
import coop.sahkar.worker.stage.StageMessage.Frame;
import coop.sahkar.worker.stage.StageMessage.Progress;
import coop.sahkar.worker.stage.StageMessage.ResendRequest;
import java.util.List;
import java.util.concurrent.TimeUnit;

/**
 * Fills position gaps: requests missing positions from the upstream stage, and resends the
 * positions that the downstream stage lacks from the boundary log or, if they were evicted, via
 * earlier stages.
 */
final class ReplayHandler {
    private final Outbox outbox;
    private final StageMetrics meter;
    private final int frameRows;
    private final long maxReplayBytes;
    private final long retryNanos;

    ReplayHandler(Outbox outbox, StageMetrics meter, EngineLimits limits, BatchPolicy policy) {
        this.outbox = outbox;
        this.meter = meter;
        this.frameRows = policy.maxChunkRows();
        this.maxReplayBytes = limits.replayBytes();
        this.retryNanos =
                TimeUnit.MILLISECONDS.toNanos(limits.scaleTimeout(limits.resendRetryMillis()));
    }

    /** Requests the positions from {@code position} on, unless a request is still pending. */
    void requestFrom(StageSession session, int position, long nowNanos) {
        RouteStage upstream = session.upstream();
        long waited = nowNanos - session.requestedAtNanos();
        if (upstream != null
                && FrameRules.shouldRequest(
                        position, session.requestedFrom(), waited, retryNanos)) {
            session.markRequested(position, nowNanos);
            meter.resendRequests.incrementAndGet();
            outbox.send(upstream, new ResendRequest(session.id(), session.epoch(), position));
        }
    }

    /** Reports the held positions on a repaired route, so that the neighbours know what to send. */
    void reportHeld(StageSession session, long nowNanos) {
        RouteStage upstream = session.upstream();
        if (upstream != null) {
            session.markRequested(session.held(), nowNanos);
            outbox.send(upstream, new ResendRequest(session.id(), session.epoch(), session.held()));
        }
        if (session.downstream() == null && session.held() > 0) {
            Progress progress = new Progress(session.id(), session.epoch(), session.held());
            outbox.send(session.ticket().head(), progress);
        }
    }

    /** True if a replay is in progress and the link can take its next batch. */
    boolean canContinue(StageSession session) {
        RouteStage next = session.downstream();
        return session.downstreamState().isResending() && next != null && !outbox.isBackedUp(next);
    }

    /**
     * Resends the positions from {@code position} on to the downstream stage. A long replay is sent
     * in batches, each time {@link #canContinue} holds.
     *
     * @return false if they were evicted and only recomputing from the tokens can restore them
     */
    boolean resendFrom(StageSession session, int position, long nowNanos) {
        BoundaryLog log = session.log();
        RouteStage next = session.downstream();
        if (log == null || next == null || position < 0) {
            return true;
        }
        session.downstreamState().setHeld(position);
        if (position >= log.end()) {
            // Nothing is missing if it has not been computed yet: the next frame will fit.
            return true;
        }
        List<Frame> frames = log.replayFrom(position, session.epoch(), frameRows, maxReplayBytes);
        if (!frames.isEmpty()) {
            session.downstreamState().setHeld(0);
            int sent = frames.getLast().endPosition();
            if (sent < log.end()) {
                session.downstreamState().startResend(sent);
            }
            frames.forEach(frame -> outbox.add(next, session.cipher().encrypt(frame)));
            meter.resentFrames.addAndGet(frames.size());
            outbox.send(outbox.drain());
            return true;
        }
        requestFrom(session, position, nowNanos);
        return session.index() > 0;
    }
}
