package coop.sahkar.worker.engine;

import coop.sahkar.proto.RouteStage;
import coop.sahkar.proto.Ticket;
import coop.sahkar.worker.engine.session.DownstreamState;
import coop.sahkar.worker.engine.session.Outbox;
import coop.sahkar.worker.engine.session.StageMetrics;
import coop.sahkar.worker.engine.session.StageSession;
import coop.sahkar.worker.stage.EngineLimits;
import coop.sahkar.worker.stage.StageMessage.Activity;
import coop.sahkar.worker.stage.StageMessage.Probe;
import coop.sahkar.worker.stage.StageMessage.ProbeResponse;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;

/** Builds a stage's responses to the probes by which a head detects failed stages. */
final class ProbeResponses {
    /** A frame that was sent this recently may not have arrived yet. */
    private static final long IN_TRANSIT_NANOS = TimeUnit.MILLISECONDS.toNanos(250);

    private final StageMetrics meter;
    private final Outbox outbox;
    private final long inTransitNanos;

    ProbeResponses(StageMetrics meter, Outbox outbox, EngineLimits limits) {
        this.meter = meter;
        this.outbox = outbox;
        this.inTransitNanos = limits.scaleTimeout(IN_TRANSIT_NANOS);
    }

    /** Builds the response to a probe, whether or not its session is open on this stage. */
    ProbeResponse of(Probe probe, @Nullable StageSession session, long nowNanos) {
        int epoch = probe.ticket().ticket().epoch();
        return session == null
                ? ofUnknownSession(probe)
                : of(session, epoch, probe.stage(), probe.round(), nowNanos);
    }

    /**
     * Reports a stage's progress on an open session. Draft tokens do not count: they differ each
     * time a row is fed again, which is not progress.
     */
    ProbeResponse of(StageSession session, int epoch, int stage, int round, long nowNanos) {
        int firstDraft = session.drafts().first();
        return new ProbeResponse(
                session.id(),
                epoch,
                stage,
                round,
                session.epoch() == epoch,
                Math.min(session.held(), firstDraft),
                Math.min(session.end(), firstDraft),
                session.isFlowing(),
                Math.min(session.sentEnd(), firstDraft),
                meter.lastDecodeMicros(),
                meter.averageDecodeMicros(),
                session.epoch() == epoch ? activity(session, nowNanos) : Activity.IDLE);
    }

    private Activity activity(StageSession session, long nowNanos) {
        DownstreamState state = session.downstreamState();
        RouteStage next = session.downstream();
        if (next != null
                && (state.hasSentSince(nowNanos - inTransitNanos) || outbox.isDelivering(next))) {
            return Activity.WORKING;
        }
        boolean hasBulkRows =
                state.isResending() || (session.waitingRows() > 0 && !session.isDecoding());
        if (hasBulkRows && state.window().freeRows() == 0) {
            return Activity.AWAITING_CREDIT;
        }
        boolean hasRows =
                hasBulkRows || session.waitingRows() + session.draftTree().waitingRows() > 0;
        return hasRows ? Activity.WORKING : Activity.IDLE;
    }

    private static ProbeResponse ofUnknownSession(Probe probe) {
        Ticket ticket = probe.ticket().ticket();
        return new ProbeResponse(
                ticket.session(),
                ticket.epoch(),
                probe.stage(),
                probe.round(),
                false,
                0,
                0,
                true,
                0,
                0,
                0,
                Activity.IDLE);
    }
}
