package coop.sahkar.client.pool;

import coop.sahkar.client.TextPiece;
import coop.sahkar.client.pool.CoordinatorCall.Signal;
import coop.sahkar.client.provider.Answer;
import coop.sahkar.client.provider.AnswerEvent;
import coop.sahkar.client.provider.Call;
import coop.sahkar.client.provider.Failure;
import coop.sahkar.proto.Problem;
import coop.sahkar.proto.time.Time;
import coop.sahkar.proto.v1.Delta;
import coop.sahkar.proto.v1.Finished;
import coop.sahkar.proto.v1.GenerateRequest;
import coop.sahkar.proto.v1.GenerationEvent;
import io.grpc.Deadline;
import io.grpc.Status;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Iterator;
import java.util.List;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;

/**
 * An answer of the pool, from the first coordinator that takes the request. When that one is lost
 * in the middle the answer goes on through another, behind what has come here.
 */
final class PoolResponse implements Answer {
    /** How long another coordinator is looked for in the middle of an answer. */
    private static final long RESUME_NANOS = TimeUnit.SECONDS.toNanos(30);

    /** Pause before those are asked once more that could not be reached. */
    private static final long AGAIN_NANOS = TimeUnit.MILLISECONDS.toNanos(100);

    private final GenerateRequest request;
    private final @Nullable Deadline deadline;
    private final ResumeState progress = new ResumeState();
    private Iterator<CoordinatorChannel> coordinators;
    private final CoordinatorRing ring;
    private final Time time;
    private final ToolCallExtractor calls;
    private @Nullable AnswerEvent last;

    /** Why the coordinator that answered last cannot do it. */
    private @Nullable Problem told;

    private final List<String> unreachable = new ArrayList<>();
    private volatile CoordinatorCall current;
    private volatile boolean cancelled;
    private boolean heard;
    private long lostNanos;
    private boolean lost;

    PoolResponse(Call call, CoordinatorRing ring, Time time) {
        this.request = PoolMessages.toMessage(call);
        this.deadline =
                call.timeLeft()
                        .map(left -> Deadline.after(left.toMillis(), TimeUnit.MILLISECONDS))
                        .orElse(null);
        this.ring = ring;
        this.time = time;
        this.calls = new ToolCallExtractor(call.request().tools());
        this.coordinators = ring.inOrder().iterator();
        this.current = CoordinatorCall.start(coordinators.next(), request, deadline, time);
    }

    @Override
    public AnswerEvent take(Duration longest) throws InterruptedException {
        if (last != null) {
            return last;
        }
        Signal signal = current.take(longest);
        if (signal == null) {
            return new AnswerEvent.Silence();
        }
        return signal instanceof Signal.Event came
                ? take(came.event())
                : end(((Signal.End) signal).status());
    }

    @Override
    public void cancel() {
        cancelled = true;
        current.cancel();
    }

    private AnswerEvent take(GenerationEvent event) {
        if (event.getEventCase() == GenerationEvent.EventCase.FAILED) {
            return problem(coop.sahkar.proto.Wire.fromWire(event.getFailed().getProblem()));
        }
        boolean first = !heard;
        if (first || lost) {
            heard = true;
            lost = false;
            ring.prefer(current.coordinator());
        }
        progress.heard(event);
        return switch (event.getEventCase()) {
            case STARTED -> {
                ring.learn(event.getStarted().getCoordinatorsList());
                calls.started(event.getStarted());
                yield first
                        ? new AnswerEvent.Started(PoolMessages.answering(event.getStarted()))
                        : new AnswerEvent.Alive();
            }
            case DELTA -> piece(event.getDelta());
            case FINISHED -> finished(event.getFinished());
            case PREFILLED, REROUTED, LEAVING, FAILED, EVENT_NOT_SET -> new AnswerEvent.Alive();
        };
    }

    private AnswerEvent piece(Delta delta) {
        return new AnswerEvent.Piece(
                new TextPiece(
                        calls.read(delta.getText()), delta.getPosition(), delta.getTokensCount()));
    }

    /** Text that could have begun a call, and is none after all, comes before the end. */
    private AnswerEvent finished(Finished finished) {
        String rest = calls.end();
        AnswerEvent end = PoolMessages.finished(finished, calls.complete());
        if (rest.isEmpty()) {
            return end;
        }
        last = end;
        return new AnswerEvent.Piece(new TextPiece(rest, -1, 0));
    }

    private AnswerEvent problem(Problem problem) {
        // A coordinator that cannot do it has done nothing yet: another may, and one that has just
        // started may know less of the workers.
        boolean elsewhere =
                problem.kind() == Problem.Kind.NOT_LEADER
                        || problem.kind() == Problem.Kind.MODEL_INCOMPLETE;
        if (elsewhere && !heard) {
            told = problem;
            if (moveOn()) {
                return new AnswerEvent.Alive();
            }
        }
        if (problem.kind() == Problem.Kind.NOT_LEADER && goesOn()) {
            return new AnswerEvent.Alive();
        }
        return new AnswerEvent.Failed(PoolMessages.failure(problem));
    }

    private AnswerEvent end(Status status) {
        String where = current.coordinator().address().toString();
        if (status.getCode() == Status.Code.UNAVAILABLE && !heard && !cancelled) {
            unreachable.add(where);
            return moveOn() ? new AnswerEvent.Alive() : new AnswerEvent.Failed(nobody(status));
        }
        if (brokenOff(status) && goesOn()) {
            return new AnswerEvent.Alive();
        }
        Problem problem =
                status.isOk()
                        ? Problem.of(
                                Problem.Kind.PROTOCOL,
                                "The coordinator at %s ended the answer without saying how."
                                        .formatted(where))
                        : PoolMessages.problem(status, where);
        return new AnswerEvent.Failed(PoolMessages.failure(problem));
    }

    /** What one of them said tells more than that others could not be reached. */
    private Failure nobody(Status status) {
        return told == null
                ? CoordinatorRing.unreachable(unreachable, status)
                : PoolMessages.failure(told);
    }

    /** A coordinator that ends says UNAVAILABLE, or, caught in the middle, one of the others. */
    private static boolean brokenOff(Status status) {
        return switch (status.getCode()) {
            case UNAVAILABLE, INTERNAL, CANCELLED, UNKNOWN -> true;
            default -> false;
        };
    }

    /**
     * Goes on through another coordinator, each once and all of them again and again for a while.
     */
    private boolean goesOn() {
        if (!progress.resumable() || cancelled) {
            return false;
        }
        long now = time.nanoTime();
        if (!lost) {
            lost = true;
            lostNanos = now;
            coordinators = others();
        } else if (now - lostNanos > time.stretch(RESUME_NANOS)) {
            return false;
        } else if (!coordinators.hasNext()) {
            time.park(AGAIN_NANOS, TimeUnit.NANOSECONDS);
            coordinators = ring.inOrder().iterator();
        }
        current =
                CoordinatorCall.start(coordinators.next(), progress.goOn(request), deadline, time);
        if (cancelled) {
            current.cancel();
        }
        return true;
    }

    /** All, the one that was lost last. */
    private Iterator<CoordinatorChannel> others() {
        List<CoordinatorChannel> order = new ArrayList<>(ring.inOrder());
        if (order.remove(current.coordinator())) {
            order.add(current.coordinator());
        }
        return order.iterator();
    }

    private boolean moveOn() {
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
