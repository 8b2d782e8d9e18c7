package coop.sahkar.client;

import coop.sahkar.client.provider.AnswerEvent;
import coop.sahkar.client.provider.Call;
import coop.sahkar.client.provider.Failure;
import coop.sahkar.client.provider.FailureKind;
import coop.sahkar.client.provider.Patience;
import coop.sahkar.client.routing.Need;
import coop.sahkar.client.routing.Policy;
import java.time.Duration;
import java.util.Iterator;
import java.util.NoSuchElementException;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/**
 * A streamed completion. Pull pieces until there are none left, then call {@link #completion()}.
 * One thread reads; any thread may {@link #cancel()}. Closing the stream before its end cancels the
 * generation at the provider. So does an exception from one of its listeners, which the reading
 * thread receives unchanged.
 */
public final class TokenStream implements Iterator<TextPiece>, AutoCloseable {
    static final Failure CANCELLED =
            Failure.of(FailureKind.CANCELLED, "The generation was cancelled.");

    private static final Failure OUTAGE = Failure.of(FailureKind.OVERLOAD, "A worker is missing.");

    private final InferenceRequest request;
    private final long seed;
    private final Dispatcher dispatcher;
    private final RetryLoop loop;
    private final CompletionAccumulator accumulator = new CompletionAccumulator();
    private @Nullable Attempt attempt;
    private OptionalInt reasoningTokens = OptionalInt.empty();
    private Optional<String> engine = Optional.empty();
    private boolean advancing;
    private @Nullable TextPiece next;
    private @Nullable Completion completion;
    private Consumer<String> reasoningListener = text -> {};
    private Consumer<String> answerListener = text -> {};
    private Consumer<Progress> progressListener = progress -> {};
    private Optional<Progress> lastProgress = Optional.empty();

    TokenStream(InferenceRequest request, long seed, Dispatcher dispatcher, Policy policy) {
        requireChosenTool(request);
        requireOneConstraint(request);
        this.request = request;
        this.seed = seed;
        this.dispatcher = dispatcher;
        Need need = Need.of(request);
        this.loop =
                RetryLoop.open(
                        dispatcher,
                        policy,
                        need,
                        dispatcher.candidates(need),
                        RetryLoop.deadline(request.options().timeout(), dispatcher.time()));
        loop.tryAttempt().ifPresent(this::ask);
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

    /**
     * Reads the rest of the stream, if any, and returns how many of the completion tokens are
     * reasoning; empty if the provider does not report that.
     *
     * @throws InferenceException if the generation fails
     */
    public OptionalInt reasoningTokens() {
        completion();
        return reasoningTokens;
    }

    /**
     * Reads the rest of the stream, if any, and returns the product of the external engine that
     * took part in a pool's response, such as "Ollama".
     *
     * @throws InferenceException if the generation fails
     * @see Answering#ownWeights()
     */
    public Optional<String> engine() {
        completion();
        return engine;
    }

    /** Returns the text received so far, even after a failure. */
    public String textSoFar() {
        return accumulator.text().toString();
    }

    /** Cancels the generation; the reading thread gets {@link InferenceException.Cancelled}. */
    public void cancel() {
        loop.abort(CANCELLED);
    }

    @Override
    public void close() {
        cancel();
    }

    /**
     * Cancels the generation because the application's code threw on the reading thread.
     *
     * @return the stream's failure, which is an earlier one if the stream has already ended
     */
    InferenceException failBecauseOf(Throwable thrown) {
        return loop.fail(
                Failure.of(
                        FailureKind.CANCELLED,
                        "The generation was cancelled, because a callback threw " + thrown,
                        thrown));
    }

    /**
     * Blocks the reading thread until the condition holds, which is checked after each {@link
     * #signal}.
     *
     * @throws InferenceException if the stream is cancelled or times out first
     */
    void await(BooleanSupplier condition) {
        loop.checkNotAborted();
        while (!condition.getAsBoolean()) {
            loop.park(Patience.FOREVER);
        }
    }

    void signal() {
        loop.unpark();
    }

    private void advance() {
        if (advancing) {
            throw new IllegalStateException("a stream's listener must not read that stream");
        }
        advancing = true;
        try {
            loop.checkRunning();
            Attempt current = attempt;
            if (current == null) {
                ask(loop.awaitAttempt());
            } else {
                onUpdate(current, current.take(pollTimeout(current)));
            }
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw loop.fail(RetryLoop.INTERRUPTED);
        } catch (Throwable thrown) {
            failBecauseOf(thrown);
            throw thrown;
        } finally {
            advancing = false;
        }
    }

    private void ask(Attempt begun) {
        int requestedMax = request.options().maxTokens();
        int maxTokens = requestedMax == 0 ? 0 : Math.max(1, requestedMax - accumulator.tokens());
        attempt = begun;
        begun.ask(
                new Call(
                        request,
                        begun.candidate().offer().model(),
                        accumulator.text().toString(),
                        maxTokens,
                        seed,
                        loop.timeLeft()),
                () -> loop.hasAlternative(begun, OUTAGE));
    }

    private void notifyListeners(Attempt.Update update) {
        if (!update.progress().equals(lastProgress)) {
            lastProgress = update.progress();
            lastProgress.ifPresent(progressListener);
        }
        accumulator.add(update.reasoning(), update.answer());
        if (!update.reasoning().isEmpty()) {
            reasoningListener.accept(update.reasoning());
        }
        if (!update.answer().isEmpty()) {
            answerListener.accept(update.answer());
        }
    }

    private void onUpdate(Attempt current, Attempt.Update update) {
        loop.checkNotAborted();
        notifyListeners(update);
        AnswerEvent event = update.event();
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
            onFinished(current, finished);
        } else if (event instanceof AnswerEvent.Failed failed) {
            onFailure(current, failed.failure());
        } else {
            onPollTimeout(current);
        }
    }

    private void onPiece(Attempt current, TextPiece piece) {
        current.onText(piece.text());
        accumulator.add(piece);
        if (!piece.text().isEmpty()) {
            loop.onDelivery();
        }
        next = piece;
    }

    private void onFinished(Attempt current, AnswerEvent.Finished finished) {
        Completion result = accumulator.toCompletion(current, finished, loop.history());
        reasoningTokens = current.reasoningTokens();
        engine = current.engine();
        loop.complete();
        loop.checkNotAborted();
        completion = result;
        current.succeed(finished.usage().orElseGet(current::estimateUsage));
    }

    private void onPollTimeout(Attempt current) {
        loop.checkRunning();
        if (current.remainingTimeout().toNanos() <= 0) {
            current.cancelResponse();
            String name = current.candidate().profile().name();
            onFailure(
                    current,
                    Failure.of(
                            FailureKind.TIMEOUT,
                            current.hasOutput()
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
                                        lastProgress.map(last -> " (" + last + ")").orElse("")));
        if (loop.hasAlternative(current, stalled)) {
            current.cancelResponse();
            onFailure(current, stalled);
        }
    }

    private void onFailure(Attempt current, Failure cause) {
        attempt = null;
        accumulator.endPart(current);
        accumulator.onAttemptFailed();
        loop.onFailure(current, cause);
    }

    private Duration pollTimeout(Attempt current) {
        Duration timeout = loop.untilDeadline(current.timeUntilCheck());
        return timeout.isNegative() ? Duration.ZERO : timeout;
    }
}
