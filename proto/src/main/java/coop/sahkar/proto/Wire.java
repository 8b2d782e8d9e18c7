package coop.sahkar.proto;

import coop.sahkar.proto.v1.HiddenCodecMessage;
import coop.sahkar.proto.v1.Mention;
import coop.sahkar.proto.v1.ProblemCode;
import coop.sahkar.proto.v1.RouteStageMessage;
import coop.sahkar.proto.v1.SpanMessage;
import java.util.List;
import java.util.Optional;

/**
 * Converts small values between domain types and protobuf messages. An out-of-range value throws
 * {@link IllegalArgumentException}, which the adapter for the enclosing message turns into a
 * rejection.
 */
@Internal
public final class Wire {
    /** The gRPC metadata that carries a reason, percent-encoded. */
    public static final String REASON_HEADER = "sahkar-reason";

    /**
     * The field of the refusal that a worker receives when another process attaches with its id.
     */
    public static final String DUPLICATE_WORKER_FIELD = "worker_id";

    /** The field of the refusal that ends a stream because the same process has opened another. */
    public static final String SUPERSEDED_STREAM_FIELD = "stream";

    private Wire() {}

    public static SpanMessage toWire(Span span) {
        return SpanMessage.newBuilder().setFirst(span.first()).setEnd(span.end()).build();
    }

    public static Span fromWire(SpanMessage span) {
        return new Span(span.getFirst(), span.getEnd());
    }

    public static RouteStageMessage toWire(RouteStage stage) {
        return RouteStageMessage.newBuilder()
                .setWorkerId(stage.workerId())
                .setEndpoint(stage.endpoint())
                .setSpan(toWire(stage.span()))
                .build();
    }

    public static RouteStage fromWire(RouteStageMessage stage) {
        requireLength(stage.getWorkerId(), 1, Limits.MAX_WORKER_ID, "a worker's id");
        requireLength(stage.getEndpoint(), 0, Limits.MAX_ENDPOINT, "a worker's endpoint");
        return new RouteStage(stage.getWorkerId(), stage.getEndpoint(), fromWire(stage.getSpan()));
    }

    public static HiddenCodecMessage toWire(HiddenCodec codec) {
        return switch (codec) {
            case F32 -> HiddenCodecMessage.HIDDEN_CODEC_F32;
            case F16 -> HiddenCodecMessage.HIDDEN_CODEC_F16;
            case Q8 -> HiddenCodecMessage.HIDDEN_CODEC_Q8;
        };
    }

    /** Converts from the wire; empty for an unknown codec. */
    public static Optional<HiddenCodec> fromWire(HiddenCodecMessage codec) {
        return switch (codec) {
            case HIDDEN_CODEC_F32 -> Optional.of(HiddenCodec.F32);
            case HIDDEN_CODEC_F16 -> Optional.of(HiddenCodec.F16);
            case HIDDEN_CODEC_Q8 -> Optional.of(HiddenCodec.Q8);
            case HIDDEN_CODEC_UNSPECIFIED, UNRECOGNIZED -> Optional.empty();
        };
    }

    public static coop.sahkar.proto.v1.Problem toWire(Problem problem) {
        return coop.sahkar.proto.v1.Problem.newBuilder()
                .setCode(toWire(problem.kind()))
                .setMessage(problem.message())
                .setField(problem.field())
                .setRetryAfterMillis(problem.retryAfterMillis())
                .addAllMentions(mentions(problem.marked()))
                .build();
    }

    public static List<Mention> mentions(MarkedText text) {
        return text.mentions().stream()
                .map(mention ->
                        Mention.newBuilder()
                                .setStart(mention.start())
                                .setEnd(mention.end())
                                .setWorkerId(mention.workerId())
                                .setSubstitute(mention.substitute())
                                .build())
                .toList();
    }

    public static MarkedText fromWire(String text, List<Mention> mentions) {
        return new MarkedText(
                text,
                mentions.stream()
                        .map(mention ->
                                new Problem.Mention(
                                        mention.getStart(),
                                        mention.getEnd(),
                                        mention.getWorkerId(),
                                        mention.getSubstitute()))
                        .toList());
    }

    /** Never fails: an unknown code from a newer peer maps to {@code INTERNAL}. */
    public static Problem fromWire(coop.sahkar.proto.v1.Problem problem) {
        String field = problem.getField();
        return new Problem(
                fromWire(problem.getCode()),
                fromWire(problem.getMessage(), problem.getMentionsList()),
                field.substring(0, Math.min(field.length(), Limits.MAX_ERROR_CHARS)),
                Math.max(0, problem.getRetryAfterMillis()));
    }

    private static ProblemCode toWire(Problem.Kind kind) {
        return switch (kind) {
            case INVALID_REQUEST -> ProblemCode.PROBLEM_CODE_INVALID_REQUEST;
            case MODEL_NOT_FOUND -> ProblemCode.PROBLEM_CODE_MODEL_NOT_FOUND;
            case CONTEXT_LENGTH_EXCEEDED -> ProblemCode.PROBLEM_CODE_CONTEXT_LENGTH_EXCEEDED;
            case OVERLOADED -> ProblemCode.PROBLEM_CODE_OVERLOADED;
            case RATE_LIMITED -> ProblemCode.PROBLEM_CODE_RATE_LIMITED;
            case MODEL_INCOMPLETE -> ProblemCode.PROBLEM_CODE_MODEL_INCOMPLETE;
            case WORKER_LOST -> ProblemCode.PROBLEM_CODE_WORKER_LOST;
            case CANCELLED -> ProblemCode.PROBLEM_CODE_CANCELLED;
            case DEADLINE_EXCEEDED -> ProblemCode.PROBLEM_CODE_DEADLINE_EXCEEDED;
            case UNAUTHORIZED -> ProblemCode.PROBLEM_CODE_UNAUTHORIZED;
            case PROTOCOL -> ProblemCode.PROBLEM_CODE_PROTOCOL;
            case NOT_LEADER -> ProblemCode.PROBLEM_CODE_NOT_LEADER;
            case INTERNAL -> ProblemCode.PROBLEM_CODE_INTERNAL;
        };
    }

    private static Problem.Kind fromWire(ProblemCode code) {
        return switch (code) {
            case PROBLEM_CODE_INVALID_REQUEST -> Problem.Kind.INVALID_REQUEST;
            case PROBLEM_CODE_MODEL_NOT_FOUND -> Problem.Kind.MODEL_NOT_FOUND;
            case PROBLEM_CODE_CONTEXT_LENGTH_EXCEEDED -> Problem.Kind.CONTEXT_LENGTH_EXCEEDED;
            case PROBLEM_CODE_OVERLOADED -> Problem.Kind.OVERLOADED;
            case PROBLEM_CODE_RATE_LIMITED -> Problem.Kind.RATE_LIMITED;
            case PROBLEM_CODE_MODEL_INCOMPLETE -> Problem.Kind.MODEL_INCOMPLETE;
            case PROBLEM_CODE_WORKER_LOST -> Problem.Kind.WORKER_LOST;
            case PROBLEM_CODE_CANCELLED -> Problem.Kind.CANCELLED;
            case PROBLEM_CODE_DEADLINE_EXCEEDED -> Problem.Kind.DEADLINE_EXCEEDED;
            case PROBLEM_CODE_UNAUTHORIZED -> Problem.Kind.UNAUTHORIZED;
            case PROBLEM_CODE_PROTOCOL -> Problem.Kind.PROTOCOL;
            case PROBLEM_CODE_NOT_LEADER -> Problem.Kind.NOT_LEADER;
            case PROBLEM_CODE_INTERNAL, PROBLEM_CODE_UNSPECIFIED, UNRECOGNIZED ->
                    Problem.Kind.INTERNAL;
        };
    }

    static void requireLength(String text, int min, int max, String fieldName) {
        if (text.length() < min || text.length() > max) {
            throw new IllegalArgumentException(
                    "%s must have %s to %s characters, not %s"
                            .formatted(fieldName, min, max, text.length()));
        }
    }
}
