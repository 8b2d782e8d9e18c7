package coop.sahkar.worker.engine;

import coop.sahkar.proto.Limits;
import coop.sahkar.proto.RouteStage;
import coop.sahkar.proto.Ticket;
import coop.sahkar.worker.engine.batch.BatchScheduler;
import coop.sahkar.worker.engine.session.Outbox;
import coop.sahkar.worker.engine.session.OutgoingKvTransfer;
import coop.sahkar.worker.engine.session.SessionState;
import coop.sahkar.worker.engine.session.SessionTable;
import coop.sahkar.worker.engine.session.StageSession;
import coop.sahkar.worker.stage.EngineLimits;
import coop.sahkar.worker.stage.OffloadedKv;
import coop.sahkar.worker.stage.Stage;
import coop.sahkar.worker.stage.StageMessage.KvChunk;
import coop.sahkar.worker.stage.StageMessage.KvRequest;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;

/**
 * The sending side of a KV cache transfer. A leaving worker sends a session's KV cache to its
 * successor in the next coordinator-signed route, then frees it. Best effort: a successor that
 * receives nothing has the positions recomputed.
 */
public final class KvTransferSender {
    /** How long the KV cache is retained for a successor's requests. */
    public static final int RETENTION_MILLIS = 3_000;

    /** Memory limit for one stage's outgoing transfers, outside the KV cache. */
    static final long MAX_BYTES = 2L * Limits.MAX_KV_BYTES;

    private final EngineLimits limits;
    private final SessionTable table;
    private final BatchScheduler scheduler;
    private final Outbox outbox;
    private final Stage stage;

    KvTransferSender(
            SessionTable table,
            BatchScheduler scheduler,
            Outbox outbox,
            Stage stage,
            EngineLimits limits) {
        this.limits = limits;
        this.table = table;
        this.scheduler = scheduler;
        this.outbox = outbox;
        this.stage = stage;
    }

    /**
     * Briefly retains the KV cache of a session that has moved to another worker. Does nothing if
     * the session is already migrating or cached.
     */
    void retain(StageSession session, long millis, long nowNanos) {
        if (session.state().isActive()) {
            scheduler.remove(session);
            // Recurrent state is never requested, so a longer timeout would only delay the leave.
            long maxMillis =
                    stage.recurrent() ? RETENTION_MILLIS : limits.scaleTimeout(RETENTION_MILLIS);
            long retainNanos = TimeUnit.MILLISECONDS.toNanos(Math.min(millis, maxMillis));
            session.startMigration(new OutgoingKvTransfer(nowNanos + retainNanos));
        }
    }

    /** Handles a successor's request for the next chunk. */
    void onRequest(KvRequest request, long nowNanos) {
        Ticket next = request.ticket().ticket();
        RouteStage successor = next.stages().get(request.stage());
        StageSession session = table.find(next.session());
        if (session == null || !isAllowed(session, next, successor, request)) {
            reject(successor, next, request);
            return;
        }
        retain(session, limits.scaleTimeout(RETENTION_MILLIS), nowNanos);
        OffloadedKv kv = offload(session, request);
        if (kv == null
                || !(session.state() instanceof SessionState.Migrating(var transfer))
                || request.offset() < 0
                || request.offset() >= kv.bytes()) {
            reject(successor, next, request);
            remove(session);
            return;
        }
        transfer.request(successor, next.epoch(), request.offset());
        send(session, transfer);
    }

    /** Sends a pending chunk, or frees the session once the transfer has expired. */
    void tick(StageSession session, OutgoingKvTransfer transfer, long nowNanos) {
        if (transfer.isExpired(nowNanos)) {
            remove(session);
        } else {
            send(session, transfer);
        }
    }

    private void send(StageSession session, OutgoingKvTransfer transfer) {
        RouteStage successor = transfer.requester();
        OffloadedKv kv = session.kv().offloaded();
        if (successor != null
                && kv != null
                && !outbox.isBackedUp(successor)
                && transfer.send(session, kv, successor, outbox)) {
            remove(session);
        }
    }

    private boolean isAllowed(
            StageSession session, Ticket next, RouteStage successor, KvRequest request) {
        Ticket current = session.ticket();
        return session.generation() == null
                && next.epoch() > current.epoch()
                && next.modelId().equals(current.modelId())
                && next.account().equals(current.account())
                && successor.span().equals(session.self().span())
                && session.turn() == request.turn()
                && stage.kvFormat().equals(request.format());
    }

    /**
     * Returns the session's KV data, offloaded from the cache; null if it is empty or too large.
     */
    private @Nullable OffloadedKv offload(StageSession session, KvRequest request) {
        if (!session.kv().isOffloaded()) {
            session.truncate(Math.min(session.held(), request.positions()));
            long usedBytes =
                    table.all().stream().mapToLong(other -> other.kv().offloadedBytes()).sum();
            table.offload(session, Math.min(Limits.MAX_KV_BYTES, MAX_BYTES - usedBytes));
        }
        OffloadedKv kv = session.kv().offloaded();
        return kv == null || kv.positions() > request.positions() ? null : kv;
    }

    private void reject(RouteStage successor, Ticket next, KvRequest request) {
        outbox.send(
                successor, KvChunk.none(next.session(), next.epoch(), request.leavingWorkerId()));
    }

    private void remove(StageSession session) {
        scheduler.remove(session);
        table.remove(session);
    }
}
