package coop.sahkar.coordinator.limits;

import coop.sahkar.base.PeriodicTask;
import coop.sahkar.coordinator.state.command.Command.RecordDayUsage;
import coop.sahkar.coordinator.state.command.LogUnavailableException;
import coop.sahkar.coordinator.state.command.ReplicatedLog;
import coop.sahkar.governance.AccountRegistry;
import coop.sahkar.governance.DailyUsage;
import coop.sahkar.proto.time.Time;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.concurrent.TimeUnit;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * While this coordinator is the leader, periodically writes to the replicated log the usage of all
 * accounts, and once more after it hands over the leadership. A crash loses the usage counted since
 * the last write. Anonymous callers are skipped, so that their addresses are never stored on disk.
 */
public final class DailyUsageWriter implements AutoCloseable {
    /** The write interval, which bounds the usage lost when the leader crashes. */
    public static final int INTERVAL_MILLIS = 15_000;

    private static final int CLOSE_SECONDS = 10;

    private static final Logger LOG = LoggerFactory.getLogger(DailyUsageWriter.class);

    private final ReplicatedLog log;
    private final LocalAccountLimiter local;
    private final PeriodicTask loop;
    private boolean wasLeader;

    public DailyUsageWriter(ReplicatedLog log, LocalAccountLimiter local, Time time) {
        this.log = log;
        this.local = local;
        this.loop = new PeriodicTask("day-usage", time);
    }

    /** Starts the periodic writes. */
    public void start() {
        loop.start(this::flush, INTERVAL_MILLIS);
    }

    /** Persists the usage that changed since the last write, if any. */
    void flush() {
        try {
            boolean leader = log.isLeader();
            boolean handedOver = wasLeader && !log.leaderId().isEmpty();
            wasLeader = leader || (wasLeader && !handedOver);
            SortedMap<String, Long> changed =
                    leader || handedOver ? changedUsage() : new TreeMap<>();
            if (!changed.isEmpty()) {
                log.propose(new RecordDayUsage(new DailyUsage(local.day(), changed)))
                        .ifPresent(refusal -> LOG.warn("{}", refusal.message()));
            }
        } catch (LogUnavailableException e) {
            LOG.debug("could not persist daily usage; will retry", e);
        } catch (RuntimeException e) {
            LOG.error("failed to persist daily usage", e);
        }
    }

    private SortedMap<String, Long> changedUsage() {
        AccountRegistry registry = log.state().accounts();
        SortedMap<String, Long> changed = new TreeMap<>();
        long day = local.day();
        for (UsageSnapshot usage : local.usage()) {
            if (registry.accounts().containsKey(usage.account())
                    && usage.tokensToday() > registry.dayUsage().tokens(usage.account(), day)) {
                changed.put(usage.account(), usage.tokensToday());
            }
        }
        return changed;
    }

    /** Writes the remaining usage. The wait is bounded, because the quorum may be gone. */
    @Override
    public void close() {
        if (!loop.isClosed()) {
            loop.execute(this::flush);
        }
        loop.finish(CLOSE_SECONDS, TimeUnit.SECONDS);
    }
}
