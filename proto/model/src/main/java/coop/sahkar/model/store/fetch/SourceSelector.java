package coop.sahkar.model.store.fetch;

import coop.sahkar.model.store.piece.FetchPolicy;
import coop.sahkar.model.store.piece.Piece;
import coop.sahkar.model.store.piece.Source;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.concurrent.TimeUnit;

/**
 * Selects the source for the next piece. The local store comes first, then untried sources, then
 * the fastest source that is not backing off. A source's speed is divided among its concurrent
 * reads. A failing source backs off exponentially and is eventually abandoned; one that sent
 * corrupt data is abandoned immediately.
 *
 * <p>Does no I/O and reads no clock: callers pass the time. Thread-safe.
 */
final class SourceSelector {
    private static final double EWMA_WEIGHT = 0.5;

    /**
     * A read that delivers this many bytes resets the source's failure count, even if it then
     * fails.
     */
    private static final long PROGRESS_BYTES = 8 << 20;

    private static final double UNTRIED_SCORE = Double.MAX_VALUE / 2;

    private final int timeoutFactor;
    private final List<SourceState> states = new ArrayList<>();
    private final FetchPolicy policy;

    /** The next step for fetching a piece. */
    sealed interface Choice {
        /** Read from this source, then call {@link #onReadEnded}. */
        record Use(Source source) implements Choice {}

        /** All candidates are backing off; wait until the given time. */
        record Wait(long untilNanos) implements Choice {}

        /** No source is left; the message gives the reason for each. */
        record Exhausted(String message) implements Choice {}
    }

    private static final class SourceState {
        final Source source;
        final Set<String> missingPieces = new HashSet<>();
        double bytesPerSecond;
        int activeReads;
        int consecutiveFailures;
        long retryAtNanos;
        boolean backingOff;
        boolean abandoned;
        String lastFailure = "";

        SourceState(Source source) {
            this.source = source;
        }

        boolean isBackingOff(long nowNanos) {
            return backingOff && nowNanos - retryAtNanos < 0;
        }

        double score(double bestRate) {
            if (source.isLocal()) {
                return Double.MAX_VALUE;
            }
            if (bytesPerSecond == 0) {
                return activeReads == 0 ? UNTRIED_SCORE : bestRate / (activeReads + 1);
            }
            return bytesPerSecond / (activeReads + 1);
        }
    }

    SourceSelector(List<? extends Source> sources, FetchPolicy policy, int timeoutFactor) {
        this.timeoutFactor = timeoutFactor;
        sources.forEach(source -> states.add(new SourceState(source)));
        this.policy = policy;
    }

    synchronized Choice choose(Piece piece, long nowNanos) {
        List<SourceState> candidates =
                states.stream()
                        .filter(state ->
                                !state.abandoned && !state.missingPieces.contains(piece.name()))
                        .toList();
        if (candidates.isEmpty()) {
            return new Choice.Exhausted(describeFailures(piece));
        }
        double bestRate =
                candidates.stream().mapToDouble(state -> state.bytesPerSecond).max().orElse(0);
        SourceState chosen = null;
        for (SourceState state : candidates) {
            if (!state.isBackingOff(nowNanos)
                    && (chosen == null || state.score(bestRate) > chosen.score(bestRate))) {
                chosen = state;
            }
        }
        if (chosen == null) {
            long soonest =
                    candidates.stream()
                            .mapToLong(state -> state.retryAtNanos - nowNanos)
                            .min()
                            .orElse(0);
            return new Choice.Wait(nowNanos + soonest);
        }
        chosen.activeReads++;
        return new Choice.Use(chosen.source);
    }

    /** Records the end of a read started by {@link #choose}, whether or not it succeeded. */
    synchronized void onReadEnded(Source source, long bytes, long nanos) {
        SourceState state = stateOf(source);
        state.activeReads--;
        if (bytes > 0) {
            if (bytes >= PROGRESS_BYTES) {
                state.consecutiveFailures = 0;
            }
            double seconds = Math.max(1, nanos) / (double) TimeUnit.SECONDS.toNanos(1);
            double sample = bytes / seconds * (state.activeReads + 1);
            state.bytesPerSecond =
                    state.bytesPerSecond == 0
                            ? sample
                            : EWMA_WEIGHT * sample + (1 - EWMA_WEIGHT) * state.bytesPerSecond;
        }
    }

    /** Records that a read completed a valid piece. */
    synchronized void onSuccess(Source source) {
        SourceState state = stateOf(source);
        state.consecutiveFailures = 0;
        state.backingOff = false;
    }

    /**
     * Records a transient failure. Failures during one backoff period count as one.
     *
     * @param retryAfter the minimum delay that the source requested
     */
    synchronized void onFailure(Source source, String message, Duration retryAfter, long nowNanos) {
        SourceState state = stateOf(source);
        state.lastFailure = message;
        if (state.isBackingOff(nowNanos)) {
            return;
        }
        state.consecutiveFailures++;
        state.abandoned |= state.consecutiveFailures >= policy.maxFailuresPerSource();
        state.backingOff = true;
        long backoffNanos =
                TimeUnit.MILLISECONDS.toNanos(policy.backoffMillis(state.consecutiveFailures));
        state.retryAtNanos = nowNanos + Math.max(backoffNanos, retryAfter.toNanos());
    }

    /** Permanently excludes a source for this model. */
    synchronized void abandon(Source source, String message) {
        SourceState state = stateOf(source);
        state.abandoned = true;
        state.lastFailure = message;
    }

    synchronized void onMissingPiece(Source source, Piece piece) {
        stateOf(source).missingPieces.add(piece.name());
    }

    /**
     * Returns true if a read in progress should switch to a faster source.
     *
     * @param bytes the bytes read so far
     * @param nanos the elapsed time of the read
     */
    synchronized boolean isTooSlow(
            Source source, Piece piece, long bytes, long nanos, long nowNanos) {
        if (nanos < timeoutFactor * TimeUnit.MILLISECONDS.toNanos(policy.speedCheckAfterMillis())) {
            return false;
        }
        double rate = bytes / (nanos / (double) TimeUnit.SECONDS.toNanos(1));
        return states.stream()
                .filter(state ->
                        !state.source.equals(source)
                                && !state.abandoned
                                && !state.isBackingOff(nowNanos))
                .filter(state -> !state.missingPieces.contains(piece.name()))
                .anyMatch(state ->
                        state.bytesPerSecond / (state.activeReads + 1)
                                > rate * FetchPolicy.TOO_SLOW_FACTOR);
    }

    private SourceState stateOf(Source source) {
        return states.stream()
                .filter(state -> state.source.equals(source))
                .findFirst()
                .orElseThrow();
    }

    private String describeFailures(Piece piece) {
        List<String> reasons = new ArrayList<>();
        for (SourceState state : states) {
            if (!state.source.address().isEmpty()) {
                String reason =
                        state.abandoned
                                ? state.lastFailure
                                : "it does not hold " + piece.description();
                reasons.add(state.source.address() + ": " + reason);
            }
        }
        return reasons.isEmpty() ? "no source is known for the model" : String.join("; ", reasons);
    }
}
