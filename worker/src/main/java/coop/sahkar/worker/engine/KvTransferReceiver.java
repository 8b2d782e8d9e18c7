package coop.sahkar.worker.engine;

import coop.sahkar.proto.Limits;
import coop.sahkar.proto.RelayEndpoint;
import coop.sahkar.proto.RouteStage;
import coop.sahkar.proto.SealedTicket;
import coop.sahkar.proto.Ticket;
import coop.sahkar.worker.engine.session.IncomingKvTransfer;
import coop.sahkar.worker.engine.session.Outbox;
import coop.sahkar.worker.engine.session.SessionTable;
import coop.sahkar.worker.engine.session.StageMetrics;
import coop.sahkar.worker.engine.session.StageSession;
import coop.sahkar.worker.stage.EngineLimits;
import coop.sahkar.worker.stage.OffloadedKv;
import coop.sahkar.worker.stage.Stage;
import coop.sahkar.worker.stage.StageMessage.KvChunk;
import coop.sahkar.worker.stage.StageMessage.KvRequest;
import coop.sahkar.worker.stage.StageMessage.Open;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;

/**
 * The receiving side of a KV cache transfer. A worker that replaces a leaving one requests the
 * session's KV cache from it and sends a {@code ResendRequest} once it has arrived. If the transfer
 * fails or takes longer than recomputing would, it requests all positions like any new stage.
 */
final class KvTransferReceiver {
    /** Below this, recomputing is faster than a transfer. */
    static final int MIN_POSITIONS = 16;

    /** A transfer that delivers nothing for this long is abandoned. */
    static final long IDLE_TIMEOUT_NANOS = TimeUnit.MILLISECONDS.toNanos(400);

    /** Lower bound of the transfer timeout, however fast recomputing would be. */
    static final long MIN_TIMEOUT_NANOS = IDLE_TIMEOUT_NANOS;

    /** Upper bound of the transfer timeout. */
    static final long MAX_TIMEOUT_NANOS = TimeUnit.SECONDS.toNanos(3);

    /** Memory limit for one stage's incoming transfers. */
    static final long MAX_BYTES = 2L * Limits.MAX_KV_BYTES;

    private final EngineLimits limits;
    private final SessionTable table;
    private final Stage stage;
    private final Outbox outbox;
    private final ReplayHandler replay;
    private final StageMetrics meter;

    KvTransferReceiver(
            SessionTable table,
            Stage stage,
            Outbox outbox,
            ReplayHandler replay,
            StageMetrics meter,
            EngineLimits limits) {
        this.limits = limits;
        this.table = table;
        this.stage = stage;
        this.outbox = outbox;
        this.replay = replay;
        this.meter = meter;
    }

    /**
     * Handles a repaired route: reports the held positions upstream, after a transfer if one is
     * possible.
     */
    void onReopened(StageSession session, Open open, long nowNanos) {
        // Recurrent state is never accepted from a peer, because it cannot be validated.
        // The KV of images is not either, because it does not say where they are.
        boolean canReceive =
                session.held() == 0 && !stage.recurrent() && open.profile().images().isEmpty();
        RouteStage predecessor = canReceive ? findPredecessor(session, open) : null;
        int maxPositions =
                Math.min(open.cachedPrefix().positions(), session.ticket().maxPositions());
        if (predecessor == null || maxPositions < MIN_POSITIONS) {
            replay.reportHeld(session, nowNanos);
            return;
        }
        boolean tail = session.downstream() == null;
        IncomingKvTransfer transfer =
                new IncomingKvTransfer(predecessor, maxPositions, tail, nowNanos);
        session.awaitKv(transfer);
        requestChunk(session, transfer);
    }

    /** Returns the directly reachable worker that this one replaces; null if there is none. */
    private static @Nullable RouteStage findPredecessor(StageSession session, Open open) {
        SealedTicket sealed = open.previousTicket();
        if (sealed == null) {
            return null;
        }
        Ticket previous = sealed.ticket();
        Ticket current = session.ticket();
        RouteStage self = session.self();
        boolean eligible =
                previous.session().equals(current.session())
                        && previous.modelId().equals(current.modelId())
                        && previous.epoch() < current.epoch()
                        && !RelayEndpoint.relayed(self.endpoint());
        return previous.stages().stream()
                .filter(candidate -> eligible && candidate.span().equals(self.span()))
                .filter(candidate -> !RelayEndpoint.relayed(candidate.endpoint()))
                .filter(candidate ->
                        current.stages().stream()
                                .noneMatch(s -> s.workerId().equals(candidate.workerId())))
                .findFirst()
                .orElse(null);
    }

    private void requestChunk(StageSession session, IncomingKvTransfer transfer) {
        outbox.send(
                transfer.source(),
                new KvRequest(
                        transfer.source().workerId(),
                        session.sealed(),
                        session.index(),
                        session.turn(),
                        transfer.maxPositions(),
                        stage.kvFormat(),
                        transfer.received()));
    }

    void onPart(StageSession session, KvChunk part, long nowNanos) {
        IncomingKvTransfer transfer = session.incomingTransfer();
        if (transfer == null || !part.workerId().equals(transfer.source().workerId())) {
            meter.droppedMessages.incrementAndGet();
            return;
        }
        switch (transfer.accept(part, nowNanos)) {
            case IN_PROGRESS -> {}
            case CHUNK_COMPLETE -> requestChunk(session, transfer);
            case COMPLETE -> restore(session, transfer, nowNanos);
            case INVALID -> fallBackToRecompute(session, nowNanos);
        }
        if (bufferedBytes() > MAX_BYTES) {
            fallBackToRecompute(session, nowNanos);
        }
    }

    private long bufferedBytes() {
        long bytes = 0;
        for (StageSession session : table.all()) {
            IncomingKvTransfer transfer = session.incomingTransfer();
            bytes += transfer == null ? 0 : transfer.received();
        }
        return bytes;
    }

    private void restore(StageSession session, IncomingKvTransfer transfer, long nowNanos) {
        OffloadedKv adopted = stage.importKv(transfer.positions(), transfer.pieces());
        if (adopted == null) {
            fallBackToRecompute(session, nowNanos);
            return;
        }
        try (adopted) {
            if (!stage.restore(adopted, session.kv().sequence())) {
                fallBackToRecompute(session, nowNanos);
                return;
            }
        }
        session.stopAwaitingKv();
        session.adoptPositions(transfer.positions(), transfer.tokens());
        meter.kvTransfers.incrementAndGet();
        meter.rowsTransferred.addAndGet(session.held());
        replay.reportHeld(session, nowNanos);
    }

    void onPeerLost(StageSession session, String workerId, long nowNanos) {
        IncomingKvTransfer transfer = session.incomingTransfer();
        if (transfer != null && transfer.source().workerId().equals(workerId)) {
            fallBackToRecompute(session, nowNanos);
        }
    }

    /** Abandons a transfer that has timed out. */
    void tick(StageSession session, long nowNanos) {
        IncomingKvTransfer transfer = session.incomingTransfer();
        if (transfer == null) {
            return;
        }
        long recomputeNanos =
                transfer.maxPositions()
                        * meter.prefillRowNanos(MAX_TIMEOUT_NANOS / transfer.maxPositions());
        long timeoutNanos = Math.clamp(recomputeNanos, MIN_TIMEOUT_NANOS, MAX_TIMEOUT_NANOS);
        if (nowNanos - transfer.lastReceivedNanos() > limits.scaleTimeout(IDLE_TIMEOUT_NANOS)
                || nowNanos - transfer.startNanos() > limits.scaleTimeout(timeoutNanos)) {
            fallBackToRecompute(session, nowNanos);
        }
    }

    private void fallBackToRecompute(StageSession session, long nowNanos) {
        if (session.incomingTransfer() != null) {
            session.stopAwaitingKv();
            meter.kvTransferFailures.incrementAndGet();
            replay.reportHeld(session, nowNanos);
        }
    }
}
