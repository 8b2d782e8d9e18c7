package coop.sahkar.client;

import coop.sahkar.client.provider.AnswerEvent;
import coop.sahkar.client.provider.Call;
import coop.sahkar.client.provider.Failure;
import coop.sahkar.client.provider.FailureKind;
import coop.sahkar.client.provider.TimedQueue;
import coop.sahkar.client.routing.Candidate;
import coop.sahkar.client.routing.Course;
import coop.sahkar.client.routing.Need;
import coop.sahkar.client.routing.Policy;
import coop.sahkar.client.routing.Step;
import coop.sahkar.proto.time.Time;
import java.time.Duration;
import java.util.Iterator;
import java.util.List;
import java.util.NoSuchElementException;
import java.util.Optional;
import org.jspecify.annotations.Nullable;

/**
 * An answer as it comes. Pull pieces until there are none, then ask for the {@link #completion()}.
 * One thread reads; any thread may {@link #cancel()}. Closing a stream that is not at its end
 * cancels the work at the provider.
 */
public final class TokenStream implements Iterator<TextPiece>, AutoCloseable {
    private final InferenceRequest request;
    private final long seed;
    private final Need need;
    private final List<Candidate> candidates;
    private final Dispatcher dispatcher;
    private final Policy policy;
    private final long deadlineNanos;
    private final Time time;

    /** Ends a backoff when the stream is cancelled. */
    private final TimedQueue<Boolean> wakeUp;

    private final CompletionAccumulator soFar = new CompletionAccumulator();
    private volatile boolean cancelled;
    private Course course = Course.NEW;
    private volatile @Nullable Attempt attempt;
    private @Nullable TextPiece next;
    private @Nullable Completion completion;
    private @Nullable InferenceException failure;

    TokenStream(InferenceRequest request, long seed, Dispatcher dispatcher, Policy policy) {
        this.request = request;
        this.seed = seed;
        this.need = Need.of(request);
        this.dispatcher = dispatcher;
        this.candidates = dispatcher.candidates(need);
        this.policy = policy;
        this.time = dispatcher.time();
        this.wakeUp = new TimedQueue<>(1, time);
        this.deadlineNanos =
                time.nanoTime()
                        + request.options()
                                .timeout()
                                .orElse(coop.sahkar.client.provider.Patience.FOREVER)
                                .toNanos();
        if (dispatcher.next(need, candidates, course, policy) instanceof Step.Ask first) {
            ask(first.candidate());
        }
    }

    /**
     * Waits for the next piece.
     *
     * @return whether there is one; false at the end of the answer
     * @throws InferenceException if the answer cannot be completed
     */
    @Override
    public boolean hasNext() {
        while (next == null && completion == null) {
            advance();
        }
        return next != null;
    }

    @Override
    public TextPiece next() {
        if (!hasNext() || next == null) {
            throw new NoSuchElementException("the answer is complete");
        }
        TextPiece piece = next;
        next = null;
        return piece;
    }

    /** Who answers; empty until the first piece, or the end, has come. */
    public Optional<Answering> answering() {
        return soFar.answering();
    }

    /**
     * Reads on to the end, if it is not reached yet.
     *
     * @return the complete answer
     * @throws InferenceException if it cannot be completed
     */
    public Completion completion() {
        while (completion == null) {
            next = null;
            advance();
        }
        return completion;
    }

    /** The text so far, also after a failure. */
    public String textSoFar() {
        return soFar.text().toString();
    }

    /** Ends the work; the reader gets {@link InferenceException.Cancelled}. */
    public void cancel() {
        cancelled = true;
        wakeUp.offer(true);
        Attempt running = attempt;
        if (running != null) {
            running.answer().cancel();
        }
    }

    @Override
    public void close() {
        if (completion == null && failure == null) {
            cancel();
            end(FailureKind.CANCELLED);
        }
    }

    private void advance() {
        if (failure != null) {
            throw failure;
        }
        try {
            Attempt running = attempt;
            if (running == null) {
                begin();
            } else {
                on(running, running.answer().take(longest(running)));
            }
        } catch (InterruptedException e) {
            cancel();
            Thread.currentThread().interrupt();
            throw fail(Failure.of(FailureKind.CANCELLED, "The reading thread was interrupted."));
        }
    }

    private void begin() throws InterruptedException {
        if (cancelled) {
            throw fail(Failure.of(FailureKind.CANCELLED, "The generation was cancelled."));
        }
        if (timeLeft().isZero()) {
            throw fail(tooLate());
        }
        Step step = dispatcher.next(need, candidates, course, policy);
        if (step instanceof Step.Ask next) {
            ask(next.candidate());
        } else if (step instanceof Step.Wait rest) {
            pause(Duration.ofMillis(rest.millis()));
        } else {
            throw fail(FailureSummary.failure(need, course, ((Step.GiveUp) step).skipped()));
        }
    }

    private void pause(Duration delay) throws InterruptedException {
        long endNanos = time.nanoTime() + Math.min(delay.toNanos(), timeLeft().toNanos());
        dispatcher.listener().waiting(delay);
        course = course.waited(delay.toMillis());
        if (wakeUp.poll(Duration.ofNanos(endNanos - time.nanoTime())) != null) {
            throw fail(Failure.of(FailureKind.CANCELLED, "The generation was cancelled."));
        }
    }

    private void ask(Candidate candidate) {
        Optional<Duration> left = request.options().timeout().map(all -> timeLeft());
        int granted = request.options().maxTokens();
        int most = granted == 0 ? 0 : Math.max(1, granted - soFar.tokens());
        Call call =
                new Call(
                        request,
                        candidate.offer().model(),
                        soFar.text().toString(),
                        most,
                        seed,
                        left);
        Attempt started =
                new Attempt(
                        candidate,
                        dispatcher.provider(candidate).ask(call),
                        need,
                        dispatcher,
                        soFar.text().length());
        attempt = started;
        if (cancelled) {
            started.answer().cancel();
        }
    }

    private void on(Attempt running, AnswerEvent event) {
        if (event instanceof AnswerEvent.Piece next) {
            piece(running, next.piece());
        } else if (event instanceof AnswerEvent.Started started) {
            running.alive();
            soFar.answering(started.answering());
        } else if (event instanceof AnswerEvent.Alive) {
            running.alive();
        } else if (event instanceof AnswerEvent.Exhausted used) {
            dispatcher.exhausted(running.candidate(), used.rest());
        } else if (event instanceof AnswerEvent.Finished done) {
            completion = soFar.completed(running, done, course);
            running.end(Optional.empty(), done.usage().orElse(running.estimate(soFar.text())));
        } else if (event instanceof AnswerEvent.Failed failed) {
            failed(running, failed.failure());
        } else {
            silent(running);
        }
    }

    private void piece(Attempt running, TextPiece piece) {
        running.text();
        soFar.add(piece);
        if (!piece.text().isEmpty()) {
            course = course.withDelivery();
        }
        next = piece;
    }

    private void silent(Attempt running) {
        if (timeLeft().isZero()) {
            running.answer().cancel();
            end(FailureKind.DEADLINE);
            throw fail(tooLate());
        }
        if (running.patienceLeft().toNanos() <= 0) {
            running.answer().cancel();
            String name = running.candidate().profile().name();
            failed(
                    running,
                    Failure.of(
                            FailureKind.TIMEOUT,
                            running.hasText()
                                    ? "%s fell silent in the middle of its answer.".formatted(name)
                                    : "%s did not begin to answer in time.".formatted(name)));
        }
    }

    private void failed(Attempt running, Failure why) {
        boolean half = running.hasText() && !why.isFinal();
        Failure failed = half ? why.as(FailureKind.MID_STREAM) : why;
        end(failed.kind());
        attempt = null;
        soFar.partEnded(running);
        course = dispatcher.failed(running.candidate(), failed, course, policy);
        if (why.isFinal()) {
            throw fail(why);
        }
    }

    private void end(FailureKind kind) {
        Attempt running = attempt;
        if (running != null) {
            running.end(Optional.of(kind), running.estimate(soFar.text()));
        }
    }

    private InferenceException fail(Failure why) {
        InferenceException made = InferenceException.of(why, CompletionAccumulator.tried(course));
        failure = made;
        return made;
    }

    private Duration longest(Attempt running) {
        Duration patience = running.patienceLeft();
        Duration left = timeLeft();
        Duration less = patience.compareTo(left) < 0 ? patience : left;
        return less.isNegative() ? Duration.ZERO : less;
    }

    /** Zero when it is over. */
    private Duration timeLeft() {
        return Duration.ofNanos(Math.max(0, deadlineNanos - time.nanoTime()));
    }

    private static Failure tooLate() {
        return Failure.of(FailureKind.DEADLINE, "The time allowed for the answer has passed.");
    }
}
