package coop.sahkar.coordinator.audit;

import coop.sahkar.coordinator.liveness.Liveness;
import coop.sahkar.coordinator.liveness.ShardStatus;
import coop.sahkar.coordinator.liveness.WorkerPresence;
import coop.sahkar.coordinator.liveness.WorkerPresence.State;
import coop.sahkar.coordinator.state.FeatureLevel;
import coop.sahkar.coordinator.state.LogUnavailableException;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.coordinator.state.ReplicatedLog;
import coop.sahkar.proto.time.Time;
import java.security.SecureRandom;
import java.util.NavigableMap;
import java.util.TreeMap;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.function.LongSupplier;
import java.util.random.RandomGenerator;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Has workers audited while this coordinator leads, about as often as the policy says. A new leader
 * begins without suspicions.
 */
public final class AuditLoop implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(AuditLoop.class);
    private static final int LOOK_MILLIS = 500;

    /** While somebody is under suspicion there are so many times as many trials. */
    private static final int HASTE = 10;

    private final ReplicatedLog log;
    private final Liveness attendance;
    private final LongSupplier unixMillis;
    private final RandomGenerator random = new SecureRandom();
    private final AuditCounts counts = new AuditCounts();
    private final ScheduledExecutorService thread;
    private @Nullable Auditor auditor; // while it leads
    private long nextMillis;

    /**
     * @param unixMillis the time that exclusions are dated with
     */
    public AuditLoop(ReplicatedLog log, Liveness attendance, LongSupplier unixMillis, Time time) {
        this.log = log;
        this.attendance = attendance;
        this.unixMillis = unixMillis;
        this.thread = time.newScheduler("sahkar-audit");
    }

    /**
     * Begins.
     *
     * @param asker reaches the workers as users' questions do
     */
    public void start(ProbeRunner asker) {
        var _ =
                thread.scheduleWithFixedDelay(
                        () -> look(asker), LOOK_MILLIS, LOOK_MILLIS, TimeUnit.MILLISECONDS);
    }

    /** What trials came to since this coordinator started. */
    public AuditCounts counts() {
        return counts;
    }

    private void look(ProbeRunner asker) {
        try {
            PoolState state = log.state();
            int interval = state.policy().auditIntervalMillis();
            boolean may = interval > 0 && state.cluster().level() >= FeatureLevel.AUDITS;
            if (!may || !log.leads()) {
                auditor = null;
            } else if (auditor == null) {
                auditor = new Auditor(log, asker, counts, random, unixMillis);
                wait(interval);
            } else if (attendance.clockMillis() >= nextMillis) {
                wait(interval); // also if this one fails
                NavigableMap<String, WorkerPresence> serving = serving();
                auditor.audit(state, serving);
                wait(auditor.suspects(serving) ? interval / HASTE : interval);
            }
        } catch (InterruptedException closing) {
            Thread.currentThread().interrupt();
        } catch (LogUnavailableException later) {
            LOG.debug("a worker is excluded later", later);
        } catch (RuntimeException bug) {
            LOG.error("an audit failed; the next one comes in its time", bug);
        }
    }

    /** Half of an interval to one and a half, so that nobody knows when. */
    private void wait(int millis) {
        nextMillis = attendance.clockMillis() + millis / 2 + random.nextLong(1L + millis);
    }

    private NavigableMap<String, WorkerPresence> serving() {
        NavigableMap<String, WorkerPresence> serving = new TreeMap<>(attendance.now());
        serving.values()
                .removeIf(worker ->
                        worker.standing() != State.HERE
                                || worker.shards().stream().noneMatch(ShardStatus::serving));
        return serving;
    }

    @Override
    public void close() {
        thread.shutdownNow();
    }
}
