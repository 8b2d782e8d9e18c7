package coop.sahkar.worker.engine;

import coop.sahkar.proto.Ticket;
import coop.sahkar.worker.engine.session.StageMetrics;
import coop.sahkar.worker.engine.session.StageSession;
import coop.sahkar.worker.stage.StageMessage.Probe;
import coop.sahkar.worker.stage.StageMessage.ProbeResponse;
import org.jspecify.annotations.Nullable;

/** Builds a stage's responses to the probes by which a head detects failed stages. */
final class ProbeResponses {
    private ProbeResponses() {}

    /** Builds the response to a probe, whether or not its session is open on this stage. */
    static ProbeResponse of(Probe probe, @Nullable StageSession session, StageMetrics meter) {
        int epoch = probe.ticket().ticket().epoch();
        return session == null
                ? ofUnknownSession(probe)
                : of(session, epoch, probe.stage(), probe.round(), meter);
    }

    /**
     * Reports a stage's progress on an open session. Draft tokens do not count: they differ each
     * time a row is fed again, which is not progress.
     */
    static ProbeResponse of(
            StageSession session, int epoch, int stage, int round, StageMetrics meter) {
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
                meter.averageDecodeMicros());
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
                0);
    }
}
