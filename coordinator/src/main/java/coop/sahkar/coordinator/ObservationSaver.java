package coop.sahkar.coordinator;

import coop.sahkar.base.PeriodicTask;
import coop.sahkar.coordinator.liveness.AvailabilityHistory;
import coop.sahkar.coordinator.relay.RelayBudget;
import coop.sahkar.coordinator.state.PoolView;
import coop.sahkar.proto.time.Time;
import java.util.concurrent.TimeUnit;

/**
 * Restores the machines' availability and the relay's usage, and saves them periodically and at the
 * end.
 */
final class ObservationSaver implements AutoCloseable {
    private static final int INTERVAL_MINUTES = 5;

    private final PoolView pool;
    private final AvailabilityHistory availability;
    private final RelayBudget budget;
    private final SavedNumbers availabilityFile;
    private final SavedNumbers budgetFile;
    private final PeriodicTask loop;

    ObservationSaver(
            DataDirectory directory,
            PoolView pool,
            AvailabilityHistory availability,
            RelayBudget budget,
            Time time) {
        this.pool = pool;
        this.availability = availability;
        this.budget = budget;
        this.availabilityFile = new SavedNumbers(directory.availability());
        this.budgetFile = new SavedNumbers(directory.relayUsage());
        this.loop = new PeriodicTask("sahkar-observations", time);
    }

    synchronized void start() {
        availability.restore(availabilityFile.read());
        budget.restore(budgetFile.read());
        loop.start(this::save, INTERVAL_MINUTES, INTERVAL_MINUTES, TimeUnit.MINUTES);
    }

    private synchronized void save() {
        availability.prune(pool.state());
        availabilityFile.write(availability.export());
        budgetFile.write(budget.export());
    }

    @Override
    public void close() {
        loop.close();
        save();
    }
}
