package coop.sahkar.coordinator.audit;

import java.util.concurrent.atomic.AtomicLong;

/** Counts layer checks by outcome since the coordinator started. Thread-safe. */
public final class AuditCounts {
    private final AtomicLong agreed = new AtomicLong();
    private final AtomicLong outvoted = new AtomicLong();
    private final AtomicLong inconclusive = new AtomicLong();
    private volatile String lastInconclusiveReason = "";

    void record(String worker, TrialResult finding) {
        switch (finding) {
            case TrialResult.Agreed() -> agreed.incrementAndGet();
            case TrialResult.Outvoted() -> outvoted.incrementAndGet();
            case TrialResult.Inconclusive(var reason) -> {
                inconclusive.incrementAndGet();
                lastInconclusiveReason = worker + ": " + reason;
            }
        }
    }

    /** Returns the number of checks in which a witness agreed with the worker. */
    public long agreed() {
        return agreed.get();
    }

    /** Returns the number of checks that the worker failed. */
    public long outvoted() {
        return outvoted.get();
    }

    public long inconclusive() {
        return inconclusive.get();
    }

    /** Returns why the last inconclusive check was inconclusive; empty if there was none. */
    public String lastInconclusiveReason() {
        return lastInconclusiveReason;
    }
}
