package coop.sahkar.client;

import coop.sahkar.client.provider.Answer;
import coop.sahkar.client.provider.FailureKind;
import coop.sahkar.client.provider.Patience;
import coop.sahkar.client.routing.Candidate;
import coop.sahkar.client.routing.Need;
import coop.sahkar.client.routing.TokenEstimate;
import coop.sahkar.proto.time.Time;
import java.time.Duration;
import java.util.Optional;

/** One attempt to serve a request with one provider; tracks its timeouts, timings and usage. */
final class Attempt {
    /** How often a stalled attempt checks whether another provider has become ready. */
    private static final Duration STALL_CHECK_INTERVAL = Duration.ofMillis(250);

    private final Candidate candidate;
    private final Answer response;
    private final Need need;
    private final Dispatcher dispatcher;
    private final int firstChar;
    private final Time time;
    private final Patience timeouts;
    private final long startMillis;
    private final long startNanos;
    private long lastActivityNanos;
    private long nextStallCheckNanos;
    private Optional<Duration> timeToFirstText = Optional.empty();
    private boolean ended;

    Attempt(Candidate candidate, Answer response, Need need, Dispatcher dispatcher, int firstChar) {
        this.candidate = candidate;
        this.response = response;
        this.need = need;
        this.dispatcher = dispatcher;
        this.firstChar = firstChar;
        this.time = dispatcher.time();
        this.timeouts = candidate.profile().patience().stretched(time);
        this.startMillis = time.monotonicMillis();
        this.startNanos = time.nanoTime();
        this.lastActivityNanos = startNanos;
        this.nextStallCheckNanos = startNanos;
        dispatcher.listener().asked(candidate.pair().provider(), candidate.pair().model());
    }

    Candidate candidate() {
        return candidate;
    }

    Answer response() {
        return response;
    }

    /** Returns the index in the full completion text at which this attempt's output starts. */
    int firstChar() {
        return firstChar;
    }

    boolean hasText() {
        return timeToFirstText.isPresent();
    }

    /**
     * Returns the time until the first-text or idle timeout; zero or negative once it has expired.
     */
    Duration remainingTimeout() {
        long elapsedNanos = time.nanoTime() - (hasText() ? lastActivityNanos : startNanos);
        return (hasText() ? timeouts.silence() : timeouts.first()).minusNanos(elapsedNanos);
    }

    /** Returns whether the provider has made no progress for the client's limit. */
    boolean checkStalled() {
        nextStallCheckNanos = time.nanoTime() + STALL_CHECK_INTERVAL.toNanos();
        return response.timeUntilStalled(dispatcher.stallLimit()).toNanos() <= 0;
    }

    /** Returns how long to wait for an event before the timeouts and the stall are checked. */
    Duration timeUntilCheck() {
        Duration stall =
                Duration.ofNanos(
                        Math.max(
                                response.timeUntilStalled(dispatcher.stallLimit()).toNanos(),
                                nextStallCheckNanos - time.nanoTime()));
        Duration timeout = remainingTimeout();
        return stall.compareTo(timeout) < 0 ? stall : timeout;
    }

    void onActivity() {
        lastActivityNanos = time.nanoTime();
    }

    void onText() {
        onActivity();
        if (!hasText()) {
            Duration elapsed = elapsedSince(startNanos);
            timeToFirstText = Optional.of(elapsed);
            dispatcher.onFirstText(candidate, elapsed);
        }
    }

    /** Returns the time to first text and the time since then, as measured by the client. */
    Completion.Timings timings() {
        Duration total = elapsedSince(startNanos);
        Duration first = timeToFirstText.orElse(total);
        return new Completion.Timings(first, total.minus(first));
    }

    /** Estimates the token usage of this attempt from the text delivered so far. */
    Completion.Usage estimateUsage(CharSequence wholeText) {
        String ownText = wholeText.subSequence(firstChar, wholeText.length()).toString();
        return new Completion.Usage(need.promptTokens(), TokenEstimate.of(ownText), 0, true);
    }

    /** Reports the end of the attempt to the dispatcher and the listener. Idempotent. */
    void end(Optional<FailureKind> failure, Completion.Usage usage) {
        if (ended) {
            return;
        }
        ended = true;
        dispatcher.onAttemptEnded(candidate, need, usage, startMillis);
        dispatcher
                .listener()
                .ended(
                        new ClientListener.Attempt(
                                candidate.pair().provider(),
                                candidate.pair().model(),
                                failure,
                                timeToFirstText,
                                elapsedSince(startNanos),
                                usage));
    }

    private Duration elapsedSince(long nanos) {
        return Duration.ofNanos(time.nanoTime() - nanos);
    }
}
