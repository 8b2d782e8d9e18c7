package coop.sahkar.coordinator.control;

import coop.sahkar.coordinator.state.command.LogUnavailableException;
import coop.sahkar.coordinator.state.command.ReplicatedLog;
import coop.sahkar.proto.time.Time;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Runs a task every second while this coordinator is the leader. A failed run is retried on the
 * next tick.
 */
public final class LeaderLoop implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(LeaderLoop.class);
    private static final int TICK_MILLIS = 1_000;

    private final ReplicatedLog log;
    private final String name;
    private final Runnable task;
    private final ScheduledExecutorService timer;

    /**
     * Creates the loop without starting it.
     *
     * @param name the task's name, for the thread and log messages
     */
    public LeaderLoop(ReplicatedLog log, String name, Runnable task, Time time) {
        this.log = log;
        this.name = name;
        this.task = task;
        this.timer = time.newScheduler(name);
    }

    public void start() {
        var _ =
                timer.scheduleWithFixedDelay(
                        this::tick, TICK_MILLIS, TICK_MILLIS, TimeUnit.MILLISECONDS);
    }

    private void tick() {
        try {
            if (log.isLeader()) {
                task.run();
            }
        } catch (LogUnavailableException unavailable) {
            LOG.debug("{}: log unavailable, will retry", name, unavailable);
        } catch (RuntimeException bug) {
            LOG.error("{}: failed and will be tried again", name, bug);
        }
    }

    @Override
    public void close() {
        timer.shutdownNow();
    }
}
