package coop.sahkar.worker.engine;

import coop.sahkar.proto.Problem;
import coop.sahkar.proto.RouteStage;
import coop.sahkar.worker.engine.batch.BatchScheduler;
import coop.sahkar.worker.engine.session.Admission;
import coop.sahkar.worker.engine.session.Outbox;
import coop.sahkar.worker.engine.session.PrefixCache;
import coop.sahkar.worker.engine.session.SessionTable;
import coop.sahkar.worker.engine.session.StageSession;
import coop.sahkar.worker.head.HeadGeneration;
import coop.sahkar.worker.stage.StageMessage.Close;
import coop.sahkar.worker.stage.StageMessage.Failed;
import java.util.List;
import java.util.concurrent.TimeUnit;
import java.util.function.LongSupplier;
import org.jspecify.annotations.Nullable;

/**
 * Ends a stage's sessions: frees them, or keeps them in the prefix cache for the chat's next turn.
 */
final class SessionCloser {
    private final SessionTable table;
    private final BatchScheduler scheduler;
    private final Outbox outbox;
    private final GenerationManager generations;
    private final Admission admission;
    private final KvTransferSender kvSender;
    private final LongSupplier nanoClock;

    SessionCloser(
            SessionTable table,
            BatchScheduler scheduler,
            Outbox outbox,
            GenerationManager generations,
            Admission admission,
            KvTransferSender kvSender,
            LongSupplier nanoClock) {
        this.table = table;
        this.scheduler = scheduler;
        this.outbox = outbox;
        this.generations = generations;
        this.admission = admission;
        this.kvSender = kvSender;
        this.nanoClock = nanoClock;
    }

    /**
     * Fails a session and reports the problem to its head.
     *
     * @param workerId the worker at fault
     * @param unreachable a worker that can no longer be reached; null if there is none
     */
    void fail(
            StageSession session, Problem problem, String workerId, @Nullable String unreachable) {
        RouteStage head = session.ticket().head();
        if (session.generation() != null) {
            generations.withGeneration(session, generation -> generation.fail(problem, workerId));
        } else if (!head.workerId().equals(unreachable)) {
            outbox.send(head, new Failed(session.id(), session.epoch(), problem, workerId));
        }
        end(session, unreachable, 0);
    }

    /**
     * Ends a head's session in all stages, caching it after a successful generation. Stages beyond
     * a broken link may miss the message.
     */
    void endEverywhere(StageSession session) {
        List<RouteStage> stages = session.ticket().stages();
        HeadGeneration generation = session.generation();
        int cacheMillis =
                generation == null || generation.hasFailed() ? 0 : generation.cacheTtlMillis();
        end(session, null, cacheMillis);
        if (generation != null && generation.hasFailed()) {
            for (int i = 2; i < stages.size(); i++) {
                // A stage on this worker forwards the Close itself. Sending it from here would
                // unregister that stage's session before its own Close arrives.
                if (!stages.get(i - 1).workerId().equals(session.self().workerId())) {
                    outbox.send(stages.get(i), new Close(session.id(), session.epoch()));
                }
            }
        }
    }

    /** Frees or caches a session on this stage and all downstream stages. */
    void end(StageSession session, @Nullable String unreachable, int cacheMillis) {
        RouteStage next = session.downstream();
        if (next != null && !next.workerId().equals(unreachable)) {
            outbox.send(next, new Close(session.id(), session.epoch(), cacheMillis));
        }
        if (cacheMillis > 0 && !admission.isDraining()) {
            int cappedMillis = Math.min(cacheMillis, PrefixCache.MAX_TTL_MILLIS);
            scheduler.remove(session);
            table.moveToCache(
                    session, nanoClock.getAsLong() + TimeUnit.MILLISECONDS.toNanos(cappedMillis));
        } else {
            free(session);
        }
    }

    /** Handles a {@code Close} from the upstream stage or the head. */
    void onClose(Close close) {
        StageSession session = table.findIncludingCached(close.session());
        if (session == null || close.epoch() < session.epoch()) {
            return;
        }
        if (close.thisStageOnly() && close.cacheMillis() > 0 && session.generation() == null) {
            kvSender.retain(session, close.cacheMillis(), nanoClock.getAsLong());
        } else if (close.thisStageOnly()) {
            free(session);
        } else if (!session.isCached()) {
            end(session, null, close.cacheMillis());
        } else if (close.cacheMillis() == 0) {
            free(session);
        }
    }

    /** Frees a session on this stage only. */
    void free(StageSession session) {
        scheduler.remove(session);
        table.remove(session);
    }
}
