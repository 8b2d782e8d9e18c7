package coop.sahkar.donor;

import java.time.Instant;
import java.time.InstantSource;
import java.util.EnumMap;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/** A worker's current problems and its last one, for its page and for doctor. Thread-safe. */
public final class Problems {
    /** What to do about a problem of the kind {@link Kind#RECORD}. */
    public static final String RECORD_REMEDY =
            "ask the operators why, and run 'sahkar record accept' if they had to restore a backup";

    /** What a problem concerns. There is at most one current problem of each kind. */
    public enum Kind {
        /** The worker has stopped, or cannot start. */
        STOPPED,
        CONNECTION,
        /** The line drops large packets. */
        LINE,
        SHARD,
        GPU,
        /** The external engine cannot be used. */
        ENGINE,
        /** None of the engine's models is served. The page shows that by itself. */
        ENGINE_MODELS,
        /** The pool has found wrong results. */
        QUARANTINE,
        CONTROLS,
        /** The donor allows none of the pool's models. The page shows that as its activity. */
        MODELS,
        /** An entry of the donor's lists of models matches none. The page shows that by itself. */
        UNMATCHED_MODELS,
        /** Other programs need some of the lent memory. */
        MEMORY,
        /** The day's disk writes are used up. */
        WRITES,
        SENSORS,
        /** The machine cannot be kept awake. */
        SLEEP,
        /** An automatic upgrade is impossible, or has failed. */
        UPGRADE,
        /**
         * The public record was rewritten. It is shown apart from the last problem, until the donor
         * accepts the new history.
         */
        RECORD
    }

    private static final Set<Kind> SHOWN_APART =
            Set.of(Kind.RECORD, Kind.MODELS, Kind.UNMATCHED_MODELS, Kind.ENGINE_MODELS);

    /** A problem, and when it began. */
    public record Problem(String message, Instant since) {}

    private final InstantSource clock;
    private final Consumer<String> output;
    private final Map<Kind, String> current = new EnumMap<>(Kind.class);
    private @Nullable Problem last;

    /**
     * Creates an empty list.
     *
     * @param output prints a line for the donor
     */
    public Problems(InstantSource clock, Consumer<String> output) {
        this.clock = clock;
        this.output = output;
    }

    /** Records a problem, and prints it unless it is known already. */
    public void report(Kind kind, String message) {
        if (record(kind, message)) {
            output.accept(message);
        }
    }

    /** Records a problem that the caller prints itself; returns whether it is new. */
    public synchronized boolean record(Kind kind, String message) {
        boolean isNew = !message.equals(current.put(kind, message));
        if (isNew && !SHOWN_APART.contains(kind)) {
            last = new Problem(message, clock.instant());
        }
        return isNew;
    }

    public synchronized void resolve(Kind kind) {
        current.remove(kind);
    }

    public synchronized Map<Kind, String> current() {
        return new EnumMap<>(current);
    }

    public synchronized Optional<Problem> last() {
        return Optional.ofNullable(last);
    }
}
