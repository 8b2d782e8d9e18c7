package coop.sahkar.coordinator.audit;

import java.util.concurrent.atomic.AtomicLong;

/** Counts audit trials by outcome since the coordinator started. Thread-safe. */
public final class AuditCounts {
    private final AtomicLong agreed = new AtomicLong();
    private final AtomicLong outvoted = new AtomicLong();
    private final AtomicLong inconclusive = new AtomicLong();
    private volatile String lastInconclusiveReason = "";

    void record(String worker, TrialResult finding) {
        switch (finding) {
            case TrialResult.Agreed() -> agreed.incrementAndGet();
            case TrialResult.Outvoted() -> outvoted.incrementAndGet();
            case TrialResult.OthersSuspected(var others) -> {
                inconclusive.incrementAndGet();
                lastInconclusiveReason =
                        "the output of %s differed from that of two routes that agreed"
                                .formatted(String.join(", ", others));
            }
            case TrialResult.Inconclusive(var reason) -> {
                inconclusive.incrementAndGet();
                lastInconclusiveReason = worker + ": " + reason;
            }
        }
    }

    /** Returns the number of trials in which a second route produced the same output. */
    public long agreed() {
        return agreed.get();
    }

    /** Returns the number of trials that the audited worker failed. */
    public long outvoted() {
        return outvoted.get();
    }

    public long inconclusive() {
        return inconclusive.get();
    }

    /** Returns why the last inconclusive trial was inconclusive; empty if there was none. */
    public String lastInconclusiveReason() {
        return lastInconclusiveReason;
    }
}
