package coop.sahkar.worker.engine;

import coop.sahkar.proto.SessionId;
import coop.sahkar.worker.engine.session.SessionTable;
import coop.sahkar.worker.engine.session.StageMetrics;
import coop.sahkar.worker.engine.session.StageSession;
import coop.sahkar.worker.head.HeadGeneration;
import coop.sahkar.worker.stage.EngineLimits;
import coop.sahkar.worker.stage.HandoverMessage.HandoverReport;
import coop.sahkar.worker.stage.Links;
import coop.sahkar.worker.stage.StageMessage.Leaving;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.concurrent.TimeUnit;

/**
 * Requests that a leaving stage's sessions be moved elsewhere: it asks the head of each route, or
 * the client if this stage is the head. Requests repeat until the sessions are gone, because there
 * may be no spare worker yet.
 *
 * <p>An agent is cached between its turns, so the stage also waits for the recent chats that are
 * costly to recompute. Their heads hand them over. A leaving head can only wait for a next turn, in
 * which the gateway prepares its successor.
 */
final class MigrationRequester {
    static final long RETRY_NANOS = TimeUnit.MILLISECONDS.toNanos(500);

    /** A chat that was last used this long before the stage began to leave is not handed over. */
    private static final long RECENT_NANOS = TimeUnit.MINUTES.toNanos(15);

    /**
     * Nor is one that is shorter than this, or recomputed faster than {@link #MIN_REPLAY_NANOS}.
     */
    private static final int MIN_POSITIONS = 256;

    private static final long MIN_REPLAY_NANOS = TimeUnit.SECONDS.toNanos(2);

    /** How long a leaving head waits for a chat's next turn. */
    private static final long NEXT_TURN_NANOS = TimeUnit.SECONDS.toNanos(30);

    /** It stops waiting for turns when a successor could have replayed the chat this many times. */
    private static final int MAX_REPLAYS = 4;

    private final SessionTable table;
    private final Links links;
    private final GenerationManager generations;
    private final StageMetrics meter;
    private final long timeoutNanos;

    /** When each cached session stops delaying the departure; bounded by the prefix cache. */
    private final Map<SessionId, Long> deadlines = new LinkedHashMap<>();

    private boolean leaving;
    private long startNanos;
    private long lastRequestNanos;

    MigrationRequester(
            SessionTable table,
            Links links,
            GenerationManager generations,
            StageMetrics meter,
            EngineLimits limits) {
        this.table = table;
        this.links = links;
        this.generations = generations;
        this.meter = meter;
        this.timeoutNanos = limits.idleTimeoutNanos(0);
    }

    /** Marks the stage as leaving and sends the first requests. */
    void start(long nowNanos) {
        startNanos = leaving ? startNanos : nowNanos;
        leaving = true;
        requestMigration(nowNanos);
        countAwaited(nowNanos);
    }

    /** Asks again for the cached sessions: a shard is unassigned when its successor has come. */
    void onUnassigned(long nowNanos) {
        if (leaving) {
            deadlines.clear();
            start(nowNanos);
        }
    }

    /** Records whether a cached session is still being handed over. */
    void setPending(SessionId session, boolean pending, long nowNanos) {
        if (leaving) {
            deadlines.put(session, pending ? nowNanos + timeoutNanos : nowNanos);
        }
    }

    /** Stops waiting for the cached sessions whose head is lost. */
    void onPeerLost(String workerId, long nowNanos) {
        for (StageSession session : table.cachedSessions()) {
            if (session.ticket().head().workerId().equals(workerId)) {
                setPending(session.id(), false, nowNanos);
            }
        }
    }

    /** Resends the migration requests when they are due. */
    void tick(long nowNanos) {
        if (leaving) {
            if (nowNanos - lastRequestNanos >= RETRY_NANOS) {
                requestMigration(nowNanos);
            }
            countAwaited(nowNanos);
        }
    }

    private void requestMigration(long nowNanos) {
        lastRequestNanos = nowNanos;
        for (StageSession session : table.all()) {
            if (session.generation() != null) {
                generations.withGeneration(session, HeadGeneration::onHeadLeaving);
            } else if (!session.profile().standby()) {
                String self = session.self().workerId();
                links.send(
                        session.ticket().head(), new Leaving(session.id(), session.epoch(), self));
            }
        }
        for (StageSession session : table.cachedSessions()) {
            if (session.index() > 0 && isWorthMoving(session)) {
                deadlines.putIfAbsent(session.id(), nowNanos + timeoutNanos);
                links.send(
                        session.ticket().head(),
                        new HandoverReport(
                                session.sealed(),
                                session.index(),
                                HandoverReport.Status.LEAVING,
                                session.held()));
            }
        }
    }

    /** Counts running sessions too, so that the stage does not look idle when one is cached. */
    private void countAwaited(long nowNanos) {
        deadlines
                .keySet()
                .removeIf(id -> table.find(id) != null || table.findIncludingCached(id) == null);
        long cached =
                table.cachedSessions().stream()
                        .filter(session -> isAwaited(session, nowNanos))
                        .count();
        long running = table.all().stream().filter(this::isWorthMoving).count();
        meter.awaitedSessions.set((int) (cached + running));
    }

    private boolean isAwaited(StageSession cached, long nowNanos) {
        Long deadline = deadlines.get(cached.id());
        if (!isWorthMoving(cached) || (deadline != null && nowNanos - deadline >= 0)) {
            return false;
        }
        return cached.index() > 0
                || (nowNanos - cached.lastActiveNanos() < NEXT_TURN_NANOS
                        && nowNanos - startNanos
                                < NEXT_TURN_NANOS + MAX_REPLAYS * replayNanos(cached));
    }

    private boolean isWorthMoving(StageSession session) {
        return !session.profile().standby()
                && startNanos - session.lastActiveNanos() < RECENT_NANOS
                && session.held() >= MIN_POSITIONS
                && replayNanos(session) >= MIN_REPLAY_NANOS;
    }

    private long replayNanos(StageSession session) {
        return session.held() * meter.prefillRowNanos(0);
    }
}
