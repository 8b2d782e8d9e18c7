package coop.sahkar.worker.engine;

import coop.sahkar.worker.engine.session.Outbox;
import coop.sahkar.worker.engine.session.SessionTable;
import coop.sahkar.worker.engine.session.StageSession;
import coop.sahkar.worker.head.HeadGeneration;
import coop.sahkar.worker.stage.StageMessage.Leaving;
import java.util.concurrent.TimeUnit;

/**
 * Requests that a leaving stage's sessions be moved elsewhere: it asks the head of each route, or
 * the client if this stage is the head. Requests repeat until the sessions are gone, because there
 * may be no spare worker yet.
 */
final class MigrationRequester {
    static final long RETRY_NANOS = TimeUnit.MILLISECONDS.toNanos(500);

    private final SessionTable table;
    private final Outbox outbox;
    private final GenerationManager generations;
    private boolean leaving;
    private long lastRequestNanos;

    MigrationRequester(SessionTable table, Outbox outbox, GenerationManager generations) {
        this.table = table;
        this.outbox = outbox;
        this.generations = generations;
    }

    /** Marks the stage as leaving and sends the first requests. */
    void start(long nowNanos) {
        leaving = true;
        requestMigration(nowNanos);
    }

    /** Resends the migration requests when they are due. */
    void tick(long nowNanos) {
        if (leaving && nowNanos - lastRequestNanos >= RETRY_NANOS) {
            requestMigration(nowNanos);
        }
    }

    private void requestMigration(long nowNanos) {
        lastRequestNanos = nowNanos;
        for (StageSession session : table.all()) {
            if (session.generation() != null) {
                generations.withGeneration(session, HeadGeneration::onHeadLeaving);
            } else {
                String self = session.self().workerId();
                Leaving message = new Leaving(session.id(), session.epoch(), self);
                outbox.send(session.ticket().head(), message);
            }
        }
    }
}
