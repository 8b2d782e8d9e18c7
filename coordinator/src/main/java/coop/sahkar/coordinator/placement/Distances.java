package coop.sahkar.coordinator.placement;

/** The network latency between workers, by which the planner orders the stages of a new chain. */
@FunctionalInterface
public interface Distances {
    /** Nothing is known, so every order is as good as any other. */
    Distances NONE = (_, _) -> 0;

    /** Returns the measured or estimated one-way latency. */
    long micros(String fromWorker, String toWorker);
}
