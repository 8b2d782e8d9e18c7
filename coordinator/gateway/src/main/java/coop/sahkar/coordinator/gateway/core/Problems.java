package coop.sahkar.coordinator.gateway.core;

import coop.sahkar.proto.ComputeFaults;
import coop.sahkar.proto.MarkedText;
import coop.sahkar.proto.Problem;
import coop.sahkar.proto.SpokenStatus;
import coop.sahkar.proto.Wire;
import coop.sahkar.proto.v1.GenerationEvent;
import coop.sahkar.proto.v1.GenerationFailed;
import io.grpc.Status;
import java.util.Locale;
import java.util.regex.Pattern;

/** Creates the gateway's {@link Problem}s, and converts from gRPC statuses and to wire events. */
public final class Problems {
    private static final int LARGE_REQUEST_RETRY_MILLIS = 5_000;

    private Problems() {}

    /** Returns the final event of a failed generation. */
    public static GenerationEvent failedEvent(Problem problem, String workerId) {
        return GenerationEvent.newBuilder()
                .setFailed(
                        GenerationFailed.newBuilder()
                                .setProblem(Wire.toWire(problem))
                                .setWorkerId(workerId))
                .build();
    }

    /** Returns the failure's label for metrics and traces, such as {@code worker_lost}. */
    public static String label(GenerationFailed failed) {
        String code = failed.getProblem().getCode().name();
        return code.replace("PROBLEM_CODE_", "").toLowerCase(Locale.ROOT);
    }

    /**
     * Translates a head's error for the caller. A worker that rejects the ticket, does not know its
     * assigned model or speaks another protocol counts as lost, and not as the caller's error. A
     * compute fault keeps its cause.
     */
    public static Problem fromHead(Problem reported, String worker) {

        if (ComputeFaults.matches(reported)) {
            return ComputeFaults.of(
                    MarkedText.from(
                            worker, reported.message(), "Worker %s could not compute the model."));
        }
        return switch (reported.kind()) {
            case UNAUTHORIZED, PROTOCOL, NOT_LEADER, MODEL_NOT_FOUND, CANCELLED, RATE_LIMITED ->
                    workerLost(
                            MarkedText.from(
                                    worker,
                                    "Worker %s did not serve the request: %s"
                                            .formatted(worker, reported.message()),
                                    "Worker %s did not serve the request. Try again."));
            case INVALID_REQUEST,
                    CONTEXT_LENGTH_EXCEEDED,
                    OVERLOADED,
                    MODEL_INCOMPLETE,
                    WORKER_LOST,
                    DEADLINE_EXCEEDED,
                    INTERNAL ->
                    reportedBy(worker, reported);
        };
    }

    /**
     * Marks a worker's own message, which any release may have written and may hold any name or
     * address. Visitors get it only if it is about their request.
     */
    public static Problem reportedBy(String worker, Problem reported) {
        String message = reported.message();
        return reported.reworded(
                switch (reported.kind()) {
                    case INVALID_REQUEST, CONTEXT_LENGTH_EXCEEDED -> markName(message, worker);
                    case OVERLOADED, RATE_LIMITED ->
                            MarkedText.from(worker, message, "Worker %s is full; try again later.");
                    case DEADLINE_EXCEEDED ->
                            MarkedText.from(worker, message, deadlineExceeded().message());
                    case MODEL_NOT_FOUND,
                            MODEL_INCOMPLETE,
                            WORKER_LOST,
                            CANCELLED,
                            UNAUTHORIZED,
                            PROTOCOL,
                            NOT_LEADER ->
                            MarkedText.from(
                                    worker,
                                    message,
                                    "Worker %s was lost or could not serve the request. Try again.");
                    case INTERNAL ->
                            MarkedText.from(
                                    worker,
                                    message,
                                    "Worker %s failed to compute the response. A member's request gets the cause.");
                });
    }

    /** A stage that is too small for a session names itself. */
    private static MarkedText markName(String message, String worker) {
        String[] parts = message.split(Pattern.quote("worker " + worker + " "), 2);
        return parts.length == 1
                ? MarkedText.of(message)
                : MarkedText.format(
                        "%sworker %s %s", parts[0], MarkedText.worker(worker), parts[1]);
    }

    /** Translates the status of a head call that ended without a final event. */
    public static Problem fromStatus(Status status, String workerId) {
        MarkedText worker = MarkedText.worker(workerId);
        return switch (status.getCode()) {
            case RESOURCE_EXHAUSTED ->
                    new Problem(
                            Problem.Kind.OVERLOADED,
                            MarkedText.format("Worker %s is full.", worker),
                            "",
                            0);
            case DEADLINE_EXCEEDED -> deadlineExceeded();
            case UNAVAILABLE -> workerLost(workerId, "was lost or cannot be reached");
            case OK -> workerLost(workerId, "ended the generation prematurely");
            case CANCELLED,
                    UNKNOWN,
                    INVALID_ARGUMENT,
                    NOT_FOUND,
                    ALREADY_EXISTS,
                    PERMISSION_DENIED,
                    FAILED_PRECONDITION,
                    ABORTED,
                    OUT_OF_RANGE,
                    UNIMPLEMENTED,
                    INTERNAL,
                    DATA_LOSS,
                    UNAUTHENTICATED ->
                    workerLost(
                            workerId,
                            "aborted the call (%s)"
                                    .formatted(SpokenStatus.of(status.getCode().toStatus())));
        };
    }

    public static Problem coordinatorStopping() {
        return new Problem(
                Problem.Kind.NOT_LEADER,
                "This coordinator is stopping; ask another one, or try again soon.",
                "",
                1_000);
    }

    /** A request for usage could not be forwarded to the leader. */
    public static Problem notLeader() {
        return new Problem(
                Problem.Kind.NOT_LEADER,
                "The leader tracks usage, but cannot be reached; try again soon, or check 'sahkar coordinator status'.",
                "",
                1_000);
    }

    public static Problem tooManyLargeRequests() {
        return new Problem(
                Problem.Kind.OVERLOADED,
                "The coordinator is busy with other large requests; try again in %d s."
                        .formatted(ceilSeconds(LARGE_REQUEST_RETRY_MILLIS)),
                "",
                LARGE_REQUEST_RETRY_MILLIS);
    }

    public static Problem queueFull(int retryMillis) {
        return new Problem(
                Problem.Kind.OVERLOADED,
                "All workers are busy, and the queue, or your part of it, is full; try again in %d s."
                        .formatted(ceilSeconds(retryMillis)),
                "",
                retryMillis);
    }

    public static Problem queueTimeout(int waitedMillis, int retryMillis) {
        return new Problem(
                Problem.Kind.OVERLOADED,
                "All workers were busy for %d s; try again in %d s."
                        .formatted(ceilSeconds(waitedMillis), ceilSeconds(retryMillis)),
                "",
                retryMillis);
    }

    /** Returns the problem with a retry delay of at least {@code retryMillis}. */
    public static Problem withMinRetryDelay(Problem problem, int retryMillis) {
        return new Problem(
                problem.kind(),
                problem.marked(),
                problem.field(),
                Math.max(retryMillis, problem.retryAfterMillis()));
    }

    private static int ceilSeconds(int millis) {
        return (int) ((millis + 999L) / 1_000);
    }

    public static Problem slowClient(int millis) {
        return Problem.of(
                Problem.Kind.CANCELLED,
                "The client read nothing for %d s.".formatted(millis / 1000));
    }

    /** An internal error of the gateway. */
    public static Problem gatewayFailed() {
        return Problem.of(
                Problem.Kind.INTERNAL, "The gateway failed; see its log for details. Try again.");
    }

    public static Problem workerLost(String message) {
        return Problem.of(Problem.Kind.WORKER_LOST, message);
    }

    public static Problem workerLost(MarkedText message) {
        return new Problem(Problem.Kind.WORKER_LOST, message, "", 0);
    }

    /** A lost worker, with the end of the sentence that starts with its name. */
    public static Problem workerLost(String workerId, String predicate) {
        return workerLost(
                MarkedText.format("Worker %s %s.", MarkedText.worker(workerId), predicate));
    }

    public static Problem deadlineExceeded() {
        return Problem.of(
                Problem.Kind.DEADLINE_EXCEEDED,
                "The request's deadline passed before it was done.");
    }
}
