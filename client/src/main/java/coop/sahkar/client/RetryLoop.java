package coop.sahkar.client;

import coop.sahkar.client.provider.Failure;
import coop.sahkar.client.provider.FailureKind;
import coop.sahkar.client.provider.Patience;
import coop.sahkar.client.provider.TimedQueue;
import coop.sahkar.client.routing.Candidate;
import coop.sahkar.client.routing.Course;
import coop.sahkar.client.routing.Need;
import coop.sahkar.client.routing.Policy;
import coop.sahkar.client.routing.Step;
import coop.sahkar.proto.time.Time;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import org.jspecify.annotations.Nullable;

/**
 * The attempts of one request under a policy, and the request's outcome.
 *
 * <p>A request is running until {@link #complete} or {@link #abort}, whichever comes first; both
 * states are final. One thread, the reader, drives the request. Any thread may abort it, which
 * cancels the current attempt and releases its quota even if the reader is blocked or gone.
 */
final class RetryLoop {
    static final Failure INTERRUPTED =
            Failure.of(FailureKind.CANCELLED, "The calling thread was interrupted.");

    private final Dispatcher dispatcher;
    private final Policy policy;
    private final Need need;
    private final List<Candidate> candidates;
    private final Time time;
    private final Optional<Long> deadlineNanos;
    private final TimedQueue<Boolean> wakeUp;
    private Course history = Course.NEW;
    private @Nullable InferenceException exception;
    private volatile @Nullable Attempt attempt;
    private volatile @Nullable Failure failure; // written under the lock of this
    private boolean completed; // guarded by this

    private RetryLoop(
            Dispatcher dispatcher,
            Policy policy,
            Need need,
            List<Candidate> candidates,
            Optional<Long> deadlineNanos) {
        this.dispatcher = dispatcher;
        this.policy = policy;
        this.need = need;
        this.candidates = candidates;
        this.time = dispatcher.time();
        this.deadlineNanos = deadlineNanos;
        this.wakeUp = new TimedQueue<>(1, time);
    }

    /**
     * Creates a running request, which closing the client aborts.
     *
     * @param deadlineNanos from {@link #deadline}
     */
    static RetryLoop open(
            Dispatcher dispatcher,
            Policy policy,
            Need need,
            List<Candidate> candidates,
            Optional<Long> deadlineNanos) {
        RetryLoop loop = new RetryLoop(dispatcher, policy, need, candidates, deadlineNanos);
        dispatcher.register(loop);
        return loop;
    }

    /** Returns the time on this clock at which a timeout that starts now expires. */
    static Optional<Long> deadline(Optional<Duration> timeout, Time time) {
        return timeout.filter(limit -> limit.compareTo(Patience.FOREVER) < 0)
                .map(limit -> time.nanoTime() + limit.toNanos());
    }

    Course history() {
        return history;
    }

    /** Returns the time until the deadline, zero once it has passed; empty without a deadline. */
    Optional<Duration> timeLeft() {
        return deadlineNanos.map(end -> Duration.ofNanos(Math.max(0, end - time.nanoTime())));
    }

    /** Shortens a wait so that it ends at the deadline. */
    Duration untilDeadline(Duration wait) {
        return timeLeft().filter(left -> left.compareTo(wait) < 0).orElse(wait);
    }

    /** Begins an attempt if a provider is available now. Never waits or throws. */
    Optional<Attempt> tryAttempt() {
        return failure == null && nextStep() instanceof Step.Ask ask
                ? Optional.of(begin(ask.candidate()))
                : Optional.empty();
    }

    /**
     * Begins the next attempt, after any backoff.
     *
     * @throws InferenceException if the policy allows no further attempt, or the request has ended
     */
    Attempt awaitAttempt() {
        while (true) {
            checkRunning();
            Step step = nextStep();
            if (step instanceof Step.Ask ask) {
                return begin(ask.candidate());
            } else if (step instanceof Step.Wait wait) {
                backOff(Duration.ofMillis(wait.millis()));
            } else {
                throw fail(FailureSummary.failure(need, history, ((Step.GiveUp) step).skipped()));
            }
        }
    }

    /** Returns whether another provider would get the request at once if this attempt failed. */
    boolean hasAlternative(Attempt current, Failure cause) {
        return dispatcher.hasAlternative(
                need, candidates, current.candidate(), cause, history, policy);
    }

    private Step nextStep() {
        return dispatcher.nextStep(need, candidates, history, policy);
    }

    private Attempt begin(Candidate candidate) {
        Attempt begun = new Attempt(candidate, need, dispatcher);
        attempt = begun;
        Failure cause = failure;
        if (cause != null) {
            begun.abort(cause.kind());
        }
        return begun;
    }

    private void backOff(Duration delay) {
        long endNanos = time.nanoTime() + delay.toNanos();
        dispatcher.listener().waiting(delay);
        history = history.waited(delay.toMillis());
        while (endNanos - time.nanoTime() > 0) {
            park(Duration.ofNanos(endNanos - time.nanoTime()));
        }
    }

    /**
     * Waits for {@link #unpark}, at most for this long.
     *
     * @throws InferenceException if the request has ended
     */
    void park(Duration timeout) {
        checkRunning();
        try {
            wakeUp.poll(untilDeadline(timeout));
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
        checkRunning();
    }

    void unpark() {
        wakeUp.offer(true);
    }

    /** Records that the caller has received text. */
    void onDelivery() {
        history = history.withDelivery();
    }

    /**
     * Ends a failed attempt.
     *
     * @throws InferenceException if the failure is final, or the request has ended
     */
    void onFailure(Attempt failed, Failure cause) {
        checkNotAborted(); // a failure that the abort caused is not the provider's fault
        boolean midStream = failed.hasText() && !cause.isFinal();
        Failure classified = midStream ? cause.as(FailureKind.MID_STREAM) : cause;
        failed.fail(classified.kind());
        history = dispatcher.onFailure(failed.candidate(), classified, history, policy);
        if (cause.isFinal()) {
            throw fail(cause);
        }
    }

    /** Throws if the request was aborted, its deadline has passed or the reader is interrupted. */
    void checkRunning() {
        if (Thread.currentThread().isInterrupted()) {
            abort(INTERRUPTED);
        } else if (timeLeft().filter(Duration::isZero).isPresent()) {
            abort(Failure.of(FailureKind.DEADLINE, "The request timed out."));
        }
        checkNotAborted();
    }

    void checkNotAborted() {
        Failure cause = failure;
        if (cause != null) {
            throw fail(cause);
        }
    }

    /** Ends the request as a success, unless it was aborted before. */
    void complete() {
        synchronized (this) {
            completed = failure == null;
        }
        dispatcher.unregister(this);
    }

    /** Ends the request with this failure, unless it has ended before. Thread-safe. */
    void abort(Failure cause) {
        Failure first;
        synchronized (this) {
            if (completed) {
                return;
            }
            first = failure == null ? cause : failure;
            failure = first;
        }
        dispatcher.unregister(this);
        unpark();
        Attempt current = attempt;
        if (current != null) {
            current.abort(first.kind());
        }
    }

    /** Aborts the request, and returns the exception for the failure that came first. */
    InferenceException fail(Failure cause) {
        abort(cause);
        if (exception == null) {
            Failure first = failure;
            exception =
                    InferenceException.of(
                            first == null ? cause : first, CompletionAccumulator.tried(history));
        }
        return exception;
    }
}
