package coop.sahkar.worker.engine;

import coop.sahkar.proto.RouteStage;
import coop.sahkar.worker.boundarylog.BoundaryLog;
import coop.sahkar.worker.engine.session.DownstreamState;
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
    private final FlowControl flow;
    private final long retryNanos;

    ReplayHandler(
            Outbox outbox,
            FlowControl flow,
            StageMetrics meter,
            EngineLimits limits,
            int frameRows) {
        this.outbox = outbox;
        this.meter = meter;
        this.frameRows = frameRows;
        this.flow = flow;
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

    /**
     * True if a request only repeats one whose rows are on their way. A stage repeats its request
     * until the first row arrives, which takes minutes behind a slow batch or link.
     */
    boolean isAnswered(StageSession session, int position, long arrivedNanos) {
        DownstreamState state = session.downstreamState();
        RouteStage next = session.downstream();
        return next != null
                && state.hasAnswered(position)
                && (state.hasSentSince(arrivedNanos - retryNanos) || outbox.isDelivering(next));
    }

    /**
     * Starts to resend the positions from {@code position} on to the downstream stage.
     *
     * @return the position from which only a head can restore them, from the tokens; otherwise
     *     {@link FrameRules#NO_REQUEST}
     */
    int resendFrom(StageSession session, int position, long nowNanos) {
        BoundaryLog log = session.log();
        if (log == null || position < 0) {
            return FrameRules.NO_REQUEST;
        }
        session.downstreamState().onRequest(position);
        if (position < log.end()) { // otherwise nothing is missing: the next frame will fit
            session.downstreamState().startResend(position);
        }
        return continueResend(session, nowNanos);
    }

    /** Sends as much of a replay as the window allows; returns like {@link #resendFrom}. */
    int continueResend(StageSession session, long nowNanos) {
        DownstreamState state = session.downstreamState();
        BoundaryLog log = session.log();
        RouteStage next = session.downstream();
        if (log == null || next == null || !state.isResending()) {
            return FrameRules.NO_REQUEST;
        }
        flow.refresh(session);
        while (state.isResending() && state.window().freeRows() > 0) {
            int position = state.resendFrom();
            if (position >= log.end()) {
                state.endResend();
                break;
            }
            int rows = Math.min(frameRows, state.window().freeRows());
            List<Frame> frames =
                    log.replayFrom(
                            position,
                            session.epoch(),
                            rows,
                            (long) rows * state.window().rowBytes());
            if (frames.isEmpty()) {
                state.onRequest(position);
                requestFrom(session, position, nowNanos);
                return session.index() == 0 ? position : FrameRules.NO_REQUEST;
            }
            for (Frame frame : frames) {
                state.onSent(frame, nowNanos);
                outbox.add(next, session.cipher().encrypt(frame));
            }
            meter.resentFrames.addAndGet(frames.size());
            outbox.send(outbox.drain());
            if (frames.getLast().endPosition() < log.end()) {
                state.startResend(frames.getLast().endPosition());
            } else {
                state.endResend();
            }
        }
        return FrameRules.NO_REQUEST;
    }
}
