package coop.sahkar.coordinator.audit;

import java.util.concurrent.atomic.AtomicLong;

/** How many trials came to what, since the coordinator started. Thread-safe. */
public final class AuditCounts {
    private final AtomicLong agreed = new AtomicLong();
    private final AtomicLong outvoted = new AtomicLong();
    private final AtomicLong open = new AtomicLong();
    private volatile String lastOpen = "";

    void heard(String worker, TrialResult finding) {
        switch (finding) {
            case TrialResult.Agreed() -> agreed.incrementAndGet();
            case TrialResult.Outvoted() -> outvoted.incrementAndGet();
            case TrialResult.OthersSuspected(var others) -> {
                open.incrementAndGet();
                lastOpen =
                        "%s gave another answer than two chains that agreed"
                                .formatted(String.join(", ", others));
            }
            case TrialResult.Inconclusive(var why) -> {
                open.incrementAndGet();
                lastOpen = worker + ": " + why;
            }
        }
    }

    /** Trials in which another chain said the same. */
    public long agreed() {
        return agreed.get();
    }

    /** Trials that the worker lost. */
    public long outvoted() {
        return outvoted.get();
    }

    /** Trials that came to nothing. */
    public long open() {
        return open.get();
    }

    /** Why the last of them came to nothing; empty if there was none. */
    public String lastOpen() {
        return lastOpen;
    }
}
