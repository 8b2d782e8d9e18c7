package coop.sahkar.coordinator.state;

/** Read access to the latest state applied on this coordinator. Thread-safe. */
public interface PoolView {
    /** Returns the current immutable state. Other coordinators may be ahead of it. */
    PoolState state();
}
