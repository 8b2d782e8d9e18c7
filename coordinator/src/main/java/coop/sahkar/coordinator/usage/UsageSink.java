package coop.sahkar.coordinator.usage;

/** Receives the usage of every delivered token. Thread-safe; must not block. */
@FunctionalInterface
public interface UsageSink {
    /** Records delivered tokens that were not reported before. */
    void record(UsageEvent usage);
}
