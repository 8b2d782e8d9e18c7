package coop.sahkar.client;

import coop.sahkar.client.pool.PoolProvider;
import coop.sahkar.client.provider.Answer;
import coop.sahkar.client.provider.AnswerEvent;
import coop.sahkar.client.provider.Call;
import coop.sahkar.client.provider.Failure;
import coop.sahkar.client.provider.FailureKind;
import coop.sahkar.client.provider.Patience;
import coop.sahkar.client.provider.Provider;
import coop.sahkar.client.routing.Candidate;
import coop.sahkar.client.routing.Need;
import coop.sahkar.client.routing.TokenEstimate;
import coop.sahkar.proto.time.Time;
import java.time.Duration;
import java.util.Objects;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.BooleanSupplier;
import org.jspecify.annotations.Nullable;

/**
 * One attempt to serve a request with one provider; tracks its timeouts, timings and usage. An
 * exception from the provider becomes a failure of the attempt. Any thread may {@link #abort} it.
 */
final class Attempt {
    /** How often a stalled attempt checks whether another provider has become ready. */
    private static final Duration STALL_CHECK_INTERVAL = Duration.ofMillis(250);

    /** The default first-text timeout for a model that hides its reasoning. */
    private static final Duration SILENT_REASONING_TIMEOUT = Duration.ofMinutes(10);

    /** An event, and the progress, reasoning and answer that arrived with it. */
    record Update(AnswerEvent event, Optional<Progress> progress, String reasoning, String answer) {
        private static Update failed(Failure failure) {
            return new Update(new AnswerEvent.Failed(failure), Optional.empty(), "", "");
        }
    }

    private final Candidate candidate;
    private final Need need;
    private final Dispatcher dispatcher;
    private final Time time;
    private final Patience timeouts;
    private final long startMillis;
    private final long startNanos;
    private final StringBuilder text = new StringBuilder(); // guarded by this
    private final AtomicBoolean responseCancelled = new AtomicBoolean();
    private Duration firstTextTimeout;
    private boolean generating;
    private long lastActivityNanos;
    private long nextStallCheckNanos;
    private volatile Optional<Duration> timeToFirstText = Optional.empty();
    private volatile @Nullable Answer response;
    private volatile boolean aborted;
    private boolean ended; // guarded by this

    /** Why there is no response. */
    private Failure notSent = TokenStream.CANCELLED;

    Attempt(Candidate candidate, Need need, Dispatcher dispatcher) {
        this.candidate = candidate;
        this.need = need;
        this.dispatcher = dispatcher;
        this.time = dispatcher.time();
        this.timeouts = candidate.profile().patience().stretched(time);
        this.firstTextTimeout = timeouts.first();
        this.startMillis = time.monotonicMillis();
        this.startNanos = time.nanoTime();
        this.lastActivityNanos = startNanos;
        this.nextStallCheckNanos = startNanos;
        dispatcher.listener().asked(candidate.pair().provider(), candidate.pair().model());
    }

    Candidate candidate() {
        return candidate;
    }

    /** Sends the request, unless the attempt was aborted. */
    void ask(Call call, BooleanSupplier hasFallback) {
        if (aborted) {
            return;
        }
        try {
            Provider provider = dispatcher.provider(candidate);
            Answer answer =
                    provider instanceof PoolProvider pool
                            ? pool.ask(call, hasFallback.getAsBoolean())
                            : Objects.requireNonNull(provider.ask(call), "answer");
            response = answer;
            if (answer.mayReasonSilently()
                    && candidate.profile().patience().equals(Patience.DEFAULT)) {
                firstTextTimeout = SILENT_REASONING_TIMEOUT.multipliedBy(time.stretch(1));
            }
        } catch (Throwable thrown) {
            notSent = failureOf(thrown);
        }
        if (aborted) {
            cancelResponse();
        }
    }

    /** Waits for the provider's next event. */
    Update take(Duration timeout) throws InterruptedException {
        Answer source = response;
        if (source == null) {
            return Update.failed(notSent);
        }
        try {
            AnswerEvent event = Objects.requireNonNull(source.take(timeout), "event");
            countResends(source);
            String reasoning = source.takeReasoning();
            generating |= source.isGenerating() || !reasoning.isEmpty();
            return new Update(
                    event,
                    source.progress(),
                    reasoning,
                    source.takeAnswer(
                            event instanceof AnswerEvent.Piece piece ? piece.piece().text() : ""));
        } catch (InterruptedException e) {
            throw e;
        } catch (Throwable thrown) {
            cancelResponse();
            return Update.failed(failureOf(thrown));
        }
    }

    private void countResends(Answer source) {
        int resends = source.takeResends();
        if (resends > 0) {
            dispatcher.onResent(candidate, resends);
        }
    }

    OptionalInt reasoningTokens() {
        Answer source = response;
        return source == null ? OptionalInt.empty() : source.reasoningTokens();
    }

    Optional<String> engine() {
        Answer source = response;
        return source == null ? Optional.empty() : source.engine();
    }

    /** Converts an exception from the provider. */
    Failure failureOf(Throwable thrown) {
        return thrown instanceof InferenceException known
                ? known.failure()
                : Failure.of(
                        FailureKind.BROKEN,
                        "%s failed with %s".formatted(candidate.profile().name(), thrown),
                        thrown);
    }

    /** Cancels the generation at the provider, at most once. */
    void cancelResponse() {
        Answer source = response;
        if (source != null && responseCancelled.compareAndSet(false, true)) {
            Callbacks.run("Answer.cancel", source::cancel);
        }
    }

    /** Returns the number of characters that this attempt has delivered. */
    synchronized int textLength() {
        return text.length();
    }

    boolean hasText() {
        return timeToFirstText.isPresent();
    }

    /** Returns whether any output has arrived: text, reasoning or part of a tool call. */
    boolean hasOutput() {
        return generating || hasText();
    }

    /**
     * Returns the time until the first-text or idle timeout; zero or negative once it has expired.
     * Output other than text extends the former by the latter.
     */
    Duration remainingTimeout() {
        long now = time.nanoTime();
        Duration idle = timeouts.silence().minusNanos(now - lastActivityNanos);
        Duration first = firstTextTimeout.minusNanos(now - startNanos);
        return hasText() || (generating && idle.compareTo(first) > 0) ? idle : first;
    }

    /** Returns whether the provider has made no progress for the client's limit. */
    boolean checkStalled() {
        nextStallCheckNanos = time.nanoTime() + STALL_CHECK_INTERVAL.toNanos();
        return timeUntilStalled().toNanos() <= 0;
    }

    /** Returns how long to wait for an event before the timeouts and the stall are checked. */
    Duration timeUntilCheck() {
        Duration stall =
                Duration.ofNanos(
                        Math.max(
                                timeUntilStalled().toNanos(),
                                nextStallCheckNanos - time.nanoTime()));
        Duration timeout = remainingTimeout();
        return stall.compareTo(timeout) < 0 ? stall : timeout;
    }

    private Duration timeUntilStalled() {
        Answer source = response;
        return source == null ? Patience.FOREVER : source.timeUntilStalled(dispatcher.stallLimit());
    }

    void onActivity() {
        lastActivityNanos = time.nanoTime();
    }

    void onText(String piece) {
        synchronized (this) {
            text.append(piece);
        }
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
    synchronized Completion.Usage estimateUsage() {
        return new Completion.Usage(
                need.promptTokens(), TokenEstimate.of(text.toString()), 0, true);
    }

    void succeed(Completion.Usage usage) {
        end(Optional.empty(), usage);
    }

    void fail(FailureKind kind) {
        end(Optional.of(kind), estimateUsage());
    }

    /** Cancels the generation and fails the attempt, unless it has ended. */
    void abort(FailureKind kind) {
        synchronized (this) {
            if (ended) {
                return;
            }
            aborted = true;
        }
        cancelResponse();
        fail(kind);
    }

    /** Releases the attempt's quota and reports its end to the listener. Idempotent. */
    private void end(Optional<FailureKind> failure, Completion.Usage usage) {
        Answer source = response;
        if (source != null) {
            Callbacks.run("Answer.takeResends", () -> countResends(source));
        }
        synchronized (this) {
            if (ended) {
                return;
            }
            ended = true;
            dispatcher.onAttemptEnded(candidate, need, usage, startMillis);
        }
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
