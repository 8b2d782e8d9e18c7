package coop.sahkar.client.pool;

import coop.sahkar.client.Progress;
import coop.sahkar.client.TextPiece;
import coop.sahkar.client.ToolCall;
import coop.sahkar.client.pool.CoordinatorCall.Signal;
import coop.sahkar.client.provider.Answer;
import coop.sahkar.client.provider.AnswerEvent;
import coop.sahkar.client.provider.Call;
import coop.sahkar.client.provider.Failure;
import coop.sahkar.client.provider.FailureKind;
import coop.sahkar.proto.Capabilities;
import coop.sahkar.proto.Problem;
import coop.sahkar.proto.time.Time;
import coop.sahkar.proto.v1.Delta;
import coop.sahkar.proto.v1.FinishReason;
import coop.sahkar.proto.v1.Finished;
import coop.sahkar.proto.v1.GenerateRequest;
import coop.sahkar.proto.v1.GenerationEvent;
import coop.sahkar.proto.v1.Started;
import io.grpc.Deadline;
import io.grpc.Status;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Iterator;
import java.util.List;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;

/**
 * A pool's response, from the first coordinator that accepts the request. If that coordinator is
 * lost mid-stream, the generation resumes through another one, after the text already received.
 */
final class PoolResponse implements Answer {
    /** How long to look for another coordinator after losing one mid-stream. */
    private static final long RESUME_TIMEOUT_NANOS = TimeUnit.SECONDS.toNanos(30);

    /** The delay before retrying the coordinators after all of them have failed. */
    private static final long RETRY_DELAY_NANOS = TimeUnit.MILLISECONDS.toNanos(100);

    /** An unreachable pool that took longer than this to fail gets no immediate retry. */
    private static final long QUICK_FAILURE_NANOS = TimeUnit.SECONDS.toNanos(2);

    private final GenerateRequest request;
    private final @Nullable Deadline deadline;
    private final ResumeState progress = new ResumeState();
    private Iterator<CoordinatorChannel> coordinators;
    private final CoordinatorRing ring;
    private final Time time;
    private final OutputSplitter output;
    private final StallTimer stall;
    private final long startNanos;
    private @Nullable AnswerEvent pendingEnd;

    /** The error from the last coordinator that rejected the request. */
    private @Nullable Problem lastProblem;

    private final List<String> unreachable = new ArrayList<>();
    private volatile CoordinatorCall current;
    private volatile boolean cancelled;
    private boolean receivedEvent;
    private long lostAtNanos;
    private boolean resuming;
    private OptionalInt reasoningTokens = OptionalInt.empty();
    private int promptTokens;
    private Optional<String> engine = Optional.empty();
    private Started start = Started.getDefaultInstance();
    private Optional<Progress> latestProgress = Optional.empty();

    PoolResponse(Call call, boolean hasFallback, CoordinatorRing ring, Time time) {
        this.request =
                PoolMessages.toMessage(call).toBuilder()
                        .setHeartbeats(true)
                        .setHasFallback(hasFallback)
                        .build();
        this.deadline =
                call.timeLeft()
                        .map(left -> Deadline.after(left.toMillis(), TimeUnit.MILLISECONDS))
                        .orElse(null);
        this.ring = ring;
        this.time = time;
        this.stall = new StallTimer(call.timeLeft(), time);
        this.startNanos = time.nanoTime();
        this.output =
                new OutputSplitter(
                        PoolMessages.offeredTools(call.request()),
                        request.getReasoningBeforeGrammar());
        this.coordinators = ring.inOrder().iterator();
        this.current = CoordinatorCall.start(coordinators.next(), request, deadline, time);
    }

    @Override
    public AnswerEvent take(Duration timeout) throws InterruptedException {
        if (pendingEnd != null) {
            return pendingEnd;
        }
        Signal signal = current.take(timeout);
        if (signal == null) {
            return new AnswerEvent.Silence();
        }
        return signal instanceof Signal.Event received
                ? take(received.event())
                : onCallEnd(((Signal.End) signal).status());
    }

    @Override
    public void cancel() {
        cancelled = true;
        current.cancel();
    }

    @Override
    public OptionalInt reasoningTokens() {
        return reasoningTokens;
    }

    @Override
    public Optional<String> engine() {
        return engine;
    }

    @Override
    public String takeReasoning() {
        return output.takeReasoning();
    }

    @Override
    public String takeAnswer(String text) {
        return output.takeAnswer();
    }

    @Override
    public Optional<Progress> progress() {
        return latestProgress;
    }

    @Override
    public Duration timeUntilStalled(Duration limit) {
        return stall.remaining(limit);
    }

    private AnswerEvent take(GenerationEvent event) {
        if (event.getEventCase() == GenerationEvent.EventCase.FAILED) {
            return onProblem(coop.sahkar.proto.Wire.fromWire(event.getFailed().getProblem()));
        }
        if (event.hasPrefilled()) {
            latestProgress = PoolMessages.progress(event.getPrefilled(), promptTokens);
        }
        if (event.getPrefilled().hasHeartbeat()) {
            if (latestProgress.isPresent()) {
                stall.onReport(latestProgress.get());
            } else if (receivedEvent) {
                stall.onComputing();
            }
            return new AnswerEvent.Alive(); // may precede the start, and commits to no coordinator
        }
        stall.onComputing();
        boolean first = !receivedEvent;
        if (first || resuming) {
            receivedEvent = true;
            resuming = false;
            ring.prefer(current.coordinator());
        }
        progress.onEvent(event);
        return switch (event.getEventCase()) {
            case STARTED -> {
                ring.addDiscovered(event.getStarted().getCoordinatorsList());
                output.onStarted(event.getStarted());
                promptTokens = event.getStarted().getPromptTokens();
                latestProgress = Optional.of(new Progress(Progress.Phase.PREFILL, 0, promptTokens));
                start = first ? event.getStarted() : start;
                AnswerEvent changed =
                        onRoute(event.getStarted().getEngine(), event.getStarted().getOwnWeights());
                yield first ? new AnswerEvent.Started(PoolMessages.answering(start)) : changed;
            }
            case REROUTED ->
                    onRoute(event.getRerouted().getEngine(), event.getRerouted().getOwnWeights());
            case DELTA -> onDelta(event.getDelta());
            case FINISHED -> onFinished(event.getFinished());
            case PREFILLED, LEAVING, FAILED, EVENT_NOT_SET -> new AnswerEvent.Alive();
        };
    }

    /** Announces the start again if a donor's own copy takes over from the published file. */
    private AnswerEvent onRoute(String product, boolean ownWeights) {
        engine = product.isEmpty() ? engine : Optional.of(product);
        if (!ownWeights || start.getOwnWeights()) {
            return new AnswerEvent.Alive();
        }
        start = start.toBuilder().setOwnWeights(true).build();
        return new AnswerEvent.Started(PoolMessages.answering(start));
    }

    private AnswerEvent onDelta(Delta delta) {
        return new AnswerEvent.Piece(
                new TextPiece(
                        output.read(delta.getText()),
                        delta.getPosition(),
                        delta.getTokensCount(),
                        PoolSampling.logprobs(delta)));
    }

    /** Text held back as a possible start of a tool call is emitted before the end event. */
    private AnswerEvent onFinished(Finished finished) {
        if (finished.hasReasoningTokens()) {
            reasoningTokens = OptionalInt.of(finished.getReasoningTokens());
        }
        String remainingText = output.flush();
        List<ToolCall> calls = output.toolCalls();
        if (request.getRequiredToolsCount() > 0
                && calls.isEmpty()
                && finished.getReason() == FinishReason.FINISH_REASON_STOP
                && finished.getStop().isEmpty()) {
            return new AnswerEvent.Failed(
                    Failure.of(
                            FailureKind.BROKEN,
                            "The model called no tool, because the pool's release ignores toolChoice; ask its operator to upgrade."));
        }
        AnswerEvent end = PoolMessages.finished(finished, calls);
        if (remainingText.isEmpty()) {
            return end;
        }
        pendingEnd = end;
        return new AnswerEvent.Piece(new TextPiece(remainingText, -1, 0));
    }

    private AnswerEvent onProblem(Problem problem) {
        // The rejecting coordinator has not started generating, so another may be tried; one that
        // has just started may not know all workers yet.
        boolean tryAnother =
                problem.kind() == Problem.Kind.NOT_LEADER
                        || problem.kind() == Problem.Kind.MODEL_INCOMPLETE;
        if (tryAnother && !receivedEvent) {
            lastProblem = problem;
            if (tryNextCoordinator()) {
                return new AnswerEvent.Alive();
            }
        }
        if (problem.kind() == Problem.Kind.NOT_LEADER && tryResume()) {
            return new AnswerEvent.Alive();
        }
        Failure failure = PoolMessages.failure(problem);
        boolean imagesRefused =
                failure.kind() == FailureKind.BAD_REQUEST
                        && Capabilities.hasImages(request.getChat());
        return new AnswerEvent.Failed(imagesRefused ? failure.ownLimit() : failure);
    }

    private AnswerEvent onCallEnd(Status status) {
        String address = current.coordinator().address().toString();
        if (status.getCode() == Status.Code.UNAVAILABLE && !receivedEvent && !cancelled) {
            unreachable.add(address);
            return tryNextCoordinator()
                    ? new AnswerEvent.Alive()
                    : new AnswerEvent.Failed(allCoordinatorsFailed(status));
        }
        if (isConnectionLoss(status) && tryResume()) {
            return new AnswerEvent.Alive();
        }
        if (!status.isOk()) {
            return new AnswerEvent.Failed(PoolMessages.failure(status, address));
        }
        Problem problem =
                Problem.of(
                        Problem.Kind.PROTOCOL,
                        "The coordinator at %s ended the response without a final event."
                                .formatted(address));
        return new AnswerEvent.Failed(PoolMessages.failure(problem));
    }

    /** Prefers a coordinator's own error, which is more informative than a connection failure. */
    private Failure allCoordinatorsFailed(Status status) {
        boolean quick = time.nanoTime() - startNanos <= time.stretch(QUICK_FAILURE_NANOS);
        return lastProblem == null
                ? CoordinatorRing.unreachable(unreachable, status).again(quick)
                : PoolMessages.failure(lastProblem);
    }

    /**
     * A coordinator that shuts down reports UNAVAILABLE or, in mid-call, one of the other codes.
     */
    private static boolean isConnectionLoss(Status status) {
        return switch (status.getCode()) {
            case UNAVAILABLE, INTERNAL, CANCELLED, UNKNOWN -> true;
            default -> false;
        };
    }

    /**
     * Resumes through another coordinator, cycling through all of them until the resume timeout.
     */
    private boolean tryResume() {
        if (!progress.isResumable() || cancelled) {
            return false;
        }
        long now = time.nanoTime();
        if (!resuming) {
            resuming = true;
            lostAtNanos = now;
            coordinators = failoverOrder();
        } else if (now - lostAtNanos > time.stretch(RESUME_TIMEOUT_NANOS)) {
            return false;
        } else if (!coordinators.hasNext()) {
            time.park(RETRY_DELAY_NANOS, TimeUnit.NANOSECONDS);
            coordinators = ring.inOrder().iterator();
        }
        current =
                CoordinatorCall.start(
                        coordinators.next(), progress.resumeRequest(request), deadline, time);
        if (cancelled) {
            current.cancel();
        }
        return true;
    }

    /** Returns all coordinators, with the lost one last. */
    private Iterator<CoordinatorChannel> failoverOrder() {
        List<CoordinatorChannel> order = new ArrayList<>(ring.inOrder());
        if (order.remove(current.coordinator())) {
            order.add(current.coordinator());
        }
        return order.iterator();
    }

    private boolean tryNextCoordinator() {
        if (!coordinators.hasNext()) {
            return false;
        }
        current = CoordinatorCall.start(coordinators.next(), request, deadline, time);
        if (cancelled) {
            current.cancel();
        }
        return true;
    }
}
