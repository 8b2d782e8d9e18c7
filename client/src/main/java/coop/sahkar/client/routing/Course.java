package coop.sahkar.client.routing;

import coop.sahkar.client.provider.Failure;
import coop.sahkar.client.provider.FailureKind;
import coop.sahkar.proto.Problem;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;

/**
 * The attempt history of one request.
 *
 * @param missed the failed attempts, in order
 * @param delivered whether the caller has already received text
 * @param waitedMillis the total time spent waiting for providers
 */
public record Course(List<Miss> missed, boolean delivered, long waitedMillis) {
    /** The history before the first attempt. */
    public static final Course NEW = new Course(List.of(), false, 0);

    /**
     * A failed attempt.
     *
     * @param candidate the provider and model
     * @param failure why it failed
     * @param againAtMillis when this request may be retried with the same candidate
     */
    public record Miss(Candidate candidate, Failure failure, long againAtMillis) {
        /** True if the provider works, and has said when it has capacity for the caller again. */
        boolean isLimit() {
            return failure.retryAfter().filter(delay -> !delay.isZero()).isPresent()
                    && (failure.kind() == FailureKind.RATE
                            || failure.problem().equals(Optional.of(Problem.Kind.OVERLOADED)));
        }
    }

    /** True if a pool has tried all its routes, so that only a worker's return can help. */
    static boolean isOutage(Failure failure) {
        return failure.problem()
                .filter(kind ->
                        kind != Problem.Kind.OVERLOADED && kind != Problem.Kind.RATE_LIMITED)
                .isPresent();
    }

    public Course {
        missed = List.copyOf(missed);
    }

    /**
     * Returns a copy with one more failed attempt.
     *
     * @param jitter a random value in [0, 1) that jitters the backoff
     */
    public Course missed(
            Candidate candidate, Failure failure, Policy policy, long nowMillis, double jitter) {
        int previousFailures = failureCount(candidate.pair());
        long backoff =
                (long)
                        ((policy.backoff().toMillis() << Math.min(previousFailures, 10))
                                * (0.5 + jitter));
        long stated = failure.retryAfter().map(r -> r.toMillis()).orElse(backoff);
        long retryAtMillis = nowMillis + (isOutage(failure) ? Math.max(stated, backoff) : stated);
        List<Miss> updated = new ArrayList<>(missed);
        updated.add(new Miss(candidate, failure, retryAtMillis));
        return new Course(updated, delivered, waitedMillis);
    }

    /** Returns a copy that records that the caller has received text. */
    public Course withDelivery() {
        return delivered ? this : new Course(missed, true, waitedMillis);
    }

    /** Returns a copy with additional waiting time. */
    public Course waited(long millis) {
        return new Course(missed, delivered, waitedMillis + millis);
    }

    /** Returns the last failed attempt. */
    public Optional<Miss> last() {
        return missed.isEmpty() ? Optional.empty() : Optional.of(missed.get(missed.size() - 1));
    }

    Optional<Miss> last(Candidate.Pair pair) {
        return missed.stream()
                .filter(m -> m.candidate.pair().equals(pair))
                .reduce((earlier, later) -> later);
    }

    int attemptCount(Candidate.Pair pair) {
        return (int) missed.stream().filter(m -> m.candidate.pair().equals(pair)).count();
    }

    /** Counts the failed attempts that use up retries. */
    int failureCount(Candidate.Pair pair) {
        return (int)
                missed.stream()
                        .filter(m -> m.candidate.pair().equals(pair) && !m.isLimit())
                        .count();
    }

    /** Returns the longest context length that this request has exceeded; 0 if none. */
    int longestExceededContext() {
        return missed.stream()
                .filter(m -> m.failure.kind() == FailureKind.CONTEXT)
                .mapToInt(m -> Math.max(1, m.candidate.offer().contextTokens()))
                .max()
                .orElse(0);
    }
}
