package coop.sahkar.coordinator.control;

import coop.sahkar.base.PeriodicTask;
import coop.sahkar.coordinator.state.command.ReplicatedLog;
import coop.sahkar.proto.time.Time;

/**
 * Runs a task every second while this coordinator is the leader. A failed run is retried on the
 * next tick.
 */
public final class LeaderLoop implements AutoCloseable {
    private static final int TICK_MILLIS = 1_000;

    private final ReplicatedLog log;
    private final Runnable task;
    private final PeriodicTask loop;

    /**
     * Creates the loop without starting it.
     *
     * @param name the task's name, for the thread and log messages
     */
    public LeaderLoop(ReplicatedLog log, String name, Runnable task, Time time) {
        this.log = log;
        this.task = task;
        this.loop = new PeriodicTask(name, time);
    }

    public void start() {
        loop.start(this::tick, TICK_MILLIS);
    }

    private void tick() {
        if (log.isLeader()) {
            task.run();
        }
    }

    @Override
    public void close() {
        loop.close();
    }
}
