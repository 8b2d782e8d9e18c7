package coop.sahkar.coordinator.control;

import coop.sahkar.coordinator.state.LogUnavailableException;
import coop.sahkar.coordinator.state.ReplicatedLog;
import coop.sahkar.proto.time.Time;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Does something every second while this coordinator leads; what fails is tried again. */
public final class LeaderLoop implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(LeaderLoop.class);
    private static final int LOOK_MILLIS = 1_000;

    private final ReplicatedLog log;
    private final String name;
    private final Runnable work;
    private final ScheduledExecutorService timer;

    /**
     * @param name of what is done, for the thread and the log
     */
    public LeaderLoop(ReplicatedLog log, String name, Runnable work, Time time) {
        this.log = log;
        this.name = name;
        this.work = work;
        this.timer = time.newScheduler(name);
    }

    /** Begins. */
    public void start() {
        var _ =
                timer.scheduleWithFixedDelay(
                        this::look, LOOK_MILLIS, LOOK_MILLIS, TimeUnit.MILLISECONDS);
    }

    private void look() {
        try {
            if (log.leads()) {
                work.run();
            }
        } catch (LogUnavailableException later) {
            LOG.debug("{}: later", name, later);
        } catch (RuntimeException bug) {
            LOG.error("{}: failed and will be tried again", name, bug);
        }
    }

    @Override
    public void close() {
        timer.shutdownNow();
    }
}
