package coop.sahkar.client;

import coop.sahkar.client.provider.Answer;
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
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/**
 * A streamed completion. Pull pieces until there are none left, then call {@link #completion()}.
 * One thread reads; any thread may {@link #cancel()}. Closing the stream before its end cancels the
 * generation at the provider.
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

    private final CompletionAccumulator accumulator = new CompletionAccumulator();
    private volatile boolean cancelled;
    private Course history = Course.NEW;
    private volatile @Nullable Attempt attempt;
    private @Nullable TextPiece next;
    private @Nullable Completion completion;
    private @Nullable InferenceException failure;
    private Consumer<String> reasoningListener = text -> {};
    private Consumer<String> answerListener = text -> {};
    private Consumer<Progress> progressListener = progress -> {};
    private Optional<Progress> lastProgress = Optional.empty();

    TokenStream(InferenceRequest request, long seed, Dispatcher dispatcher, Policy policy) {
        requireChosenTool(request);
        requireOneConstraint(request);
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
        if (dispatcher.nextStep(need, candidates, history, policy) instanceof Step.Ask first) {
            startAttempt(first.candidate());
        }
    }

    private static void requireChosenTool(InferenceRequest request) {
        ToolChoice choice = request.options().toolChoice();
        if (choice.mode() == ToolChoice.Mode.REQUIRED
                && request.tools().stream()
                        .noneMatch(tool ->
                                choice.name().isEmpty() || choice.name().equals(tool.name()))) {
            throw InferenceException.of(
                    Failure.of(
                                    FailureKind.BAD_REQUEST,
                                    "toolChoice requires a tool that the request does not offer; add it with InferenceRequest.with.")
                            .field("tool_choice"));
        }
    }

    private static void requireOneConstraint(InferenceRequest request) {
        if (request.options().extended().parameters().containsKey("grammar")
                && !(request.tools().isEmpty() && request.format() instanceof AnswerFormat.Text)) {
            throw InferenceException.of(
                    Failure.of(
                                    FailureKind.BAD_REQUEST,
                                    "A grammar cannot be combined with tools or a response format; remove one of them.")
                            .field("grammar"));
        }
    }

    /** Passes the model's reasoning to a listener, on the thread that reads this stream. */
    public TokenStream onReasoning(Consumer<String> listener) {
        reasoningListener = listener;
        return this;
    }

    /**
     * Passes the text without the reasoning to a listener, on the thread that reads this stream.
     */
    public TokenStream onAnswer(Consumer<String> listener) {
        answerListener = listener;
        return this;
    }

    /** Tells a listener what the request waits for, on the thread that reads this stream. */
    public TokenStream onProgress(Consumer<Progress> listener) {
        progressListener = listener;
        return this;
    }

    /**
     * Waits for the next piece.
     *
     * @return false at the end of the completion
     * @throws InferenceException if the generation fails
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
            throw new NoSuchElementException("the stream has ended");
        }
        TextPiece piece = next;
        next = null;
        return piece;
    }

    /**
     * Returns the model and route that serve the request; empty until the first piece or the end
     * has arrived.
     */
    public Optional<Answering> answering() {
        return accumulator.answering();
    }

    /**
     * Reads the rest of the stream, if any.
     *
     * @return the full completion
     * @throws InferenceException if the generation fails
     */
    public Completion completion() {
        while (completion == null) {
            next = null;
            advance();
        }
        return completion;
    }

    /** Returns the text received so far, even after a failure. */
    public String textSoFar() {
        return accumulator.text().toString();
    }

    /** Cancels the generation; the reading thread gets {@link InferenceException.Cancelled}. */
    public void cancel() {
        cancelled = true;
        wakeUp.offer(true);
        Attempt current = attempt;
        if (current != null) {
            current.response().cancel();
        }
    }

    @Override
    public void close() {
        if (completion == null && failure == null) {
            cancel();
            endAttempt(FailureKind.CANCELLED);
        }
    }

    private void advance() {
        if (failure != null) {
            throw failure;
        }
        try {
            Attempt current = attempt;
            if (current == null) {
                runNextStep();
            } else {
                onEvent(current, current.response().take(pollTimeout(current)));
            }
        } catch (InterruptedException e) {
            cancel();
            Thread.currentThread().interrupt();
            throw fail(Failure.of(FailureKind.CANCELLED, "The reading thread was interrupted."));
        }
    }

    private void runNextStep() throws InterruptedException {
        if (cancelled) {
            throw fail(Failure.of(FailureKind.CANCELLED, "The generation was cancelled."));
        }
        if (timeLeft().isZero()) {
            throw fail(deadlineExceeded());
        }
        Step step = dispatcher.nextStep(need, candidates, history, policy);
        if (step instanceof Step.Ask next) {
            startAttempt(next.candidate());
        } else if (step instanceof Step.Wait waitStep) {
            backOff(Duration.ofMillis(waitStep.millis()));
        } else {
            throw fail(FailureSummary.failure(need, history, ((Step.GiveUp) step).skipped()));
        }
    }

    private void backOff(Duration delay) throws InterruptedException {
        long endNanos = time.nanoTime() + Math.min(delay.toNanos(), timeLeft().toNanos());
        dispatcher.listener().waiting(delay);
        history = history.waited(delay.toMillis());
        if (wakeUp.poll(Duration.ofNanos(endNanos - time.nanoTime())) != null) {
            throw fail(Failure.of(FailureKind.CANCELLED, "The generation was cancelled."));
        }
    }

    private void startAttempt(Candidate candidate) {
        Optional<Duration> remaining = request.options().timeout().map(timeout -> timeLeft());
        int requestedMax = request.options().maxTokens();
        int maxTokens = requestedMax == 0 ? 0 : Math.max(1, requestedMax - accumulator.tokens());
        Call call =
                new Call(
                        request,
                        candidate.offer().model(),
                        accumulator.text().toString(),
                        maxTokens,
                        seed,
                        remaining);
        Attempt started =
                new Attempt(
                        candidate,
                        dispatcher.provider(candidate).ask(call),
                        need,
                        dispatcher,
                        accumulator.text().length());
        attempt = started;
        if (cancelled) {
            started.response().cancel();
        }
    }

    private void notifyListeners(Answer response, AnswerEvent event) {
        Optional<Progress> progress = response.progress();
        if (!progress.equals(lastProgress)) {
            lastProgress = progress;
            progress.ifPresent(progressListener);
        }
        String reasoning = response.takeReasoning();
        String answer =
                response.takeAnswer(
                        event instanceof AnswerEvent.Piece piece ? piece.piece().text() : "");
        accumulator.add(reasoning, answer);
        if (!reasoning.isEmpty()) {
            reasoningListener.accept(reasoning);
        }
        if (!answer.isEmpty()) {
            answerListener.accept(answer);
        }
    }

    private void onEvent(Attempt current, AnswerEvent event) {
        notifyListeners(current.response(), event);
        if (event instanceof AnswerEvent.Piece next) {
            onPiece(current, next.piece());
        } else if (event instanceof AnswerEvent.Started started) {
            current.onActivity();
            accumulator.answering(started.answering());
        } else if (event instanceof AnswerEvent.Alive) {
            current.onActivity();
        } else if (event instanceof AnswerEvent.Exhausted exhausted) {
            dispatcher.onExhausted(current.candidate(), exhausted.rest());
        } else if (event instanceof AnswerEvent.Finished finished) {
            completion = accumulator.toCompletion(current, finished, history);
            current.end(
                    Optional.empty(),
                    finished.usage().orElse(current.estimateUsage(accumulator.text())));
        } else if (event instanceof AnswerEvent.Failed failed) {
            onFailure(current, failed.failure());
        } else {
            onPollTimeout(current);
        }
    }

    private void onPiece(Attempt current, TextPiece piece) {
        current.onText();
        accumulator.add(piece);
        if (!piece.text().isEmpty()) {
            history = history.withDelivery();
        }
        next = piece;
    }

    private void onPollTimeout(Attempt current) {
        if (timeLeft().isZero()) {
            current.response().cancel();
            endAttempt(FailureKind.DEADLINE);
            throw fail(deadlineExceeded());
        }
        if (current.remainingTimeout().toNanos() <= 0) {
            current.response().cancel();
            String name = current.candidate().profile().name();
            onFailure(
                    current,
                    Failure.of(
                            FailureKind.TIMEOUT,
                            current.hasText()
                                    ? "%s timed out in the middle of its response.".formatted(name)
                                    : "%s timed out before the first token.".formatted(name)));
        } else if (current.checkStalled()) {
            leaveIfPossible(current);
        }
    }

    /** A stalled request keeps its place at the provider unless another one is ready for it. */
    private void leaveIfPossible(Attempt current) {
        Failure stalled =
                Failure.of(
                        FailureKind.TIMEOUT,
                        "%s made no progress in time%s."
                                .formatted(
                                        current.candidate().profile().name(),
                                        current.response()
                                                .progress()
                                                .map(last -> " (" + last + ")")
                                                .orElse("")));
        if (dispatcher.hasAlternative(need, current.candidate(), stalled, history, policy)) {
            current.response().cancel();
            onFailure(current, stalled);
        }
    }

    private void onFailure(Attempt current, Failure cause) {
        boolean midStream = current.hasText() && !cause.isFinal();
        Failure classified = midStream ? cause.as(FailureKind.MID_STREAM) : cause;
        endAttempt(classified.kind());
        attempt = null;
        accumulator.endPart(current);
        accumulator.onAttemptFailed();
        history = dispatcher.onFailure(current.candidate(), classified, history, policy);
        if (cause.isFinal()) {
            throw fail(cause);
        }
    }

    private void endAttempt(FailureKind kind) {
        Attempt current = attempt;
        if (current != null) {
            current.end(Optional.of(kind), current.estimateUsage(accumulator.text()));
        }
    }

    private InferenceException fail(Failure cause) {
        InferenceException exception =
                InferenceException.of(cause, CompletionAccumulator.tried(history));
        failure = exception;
        return exception;
    }

    private Duration pollTimeout(Attempt current) {
        Duration attemptTimeout = current.timeUntilCheck();
        Duration remaining = timeLeft();
        Duration timeout = attemptTimeout.compareTo(remaining) < 0 ? attemptTimeout : remaining;
        return timeout.isNegative() ? Duration.ZERO : timeout;
    }

    /** Returns the time until the deadline; zero once it has passed. */
    private Duration timeLeft() {
        return Duration.ofNanos(Math.max(0, deadlineNanos - time.nanoTime()));
    }

    private static Failure deadlineExceeded() {
        return Failure.of(FailureKind.DEADLINE, "The request timed out.");
    }
}
