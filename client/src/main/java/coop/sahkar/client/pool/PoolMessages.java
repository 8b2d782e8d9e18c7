package coop.sahkar.client.pool;

import coop.sahkar.client.AnswerFormat;
import coop.sahkar.client.Answering;
import coop.sahkar.client.ChatMessage;
import coop.sahkar.client.Completion;
import coop.sahkar.client.GenerationOptions;
import coop.sahkar.client.InferenceRequest;
import coop.sahkar.client.InferenceRequest.Input;
import coop.sahkar.client.ModelInfo;
import coop.sahkar.client.Progress;
import coop.sahkar.client.Progress.Phase;
import coop.sahkar.client.SchemaOutline;
import coop.sahkar.client.Tool;
import coop.sahkar.client.ToolCall;
import coop.sahkar.client.ToolChoice;
import coop.sahkar.client.json.Json;
import coop.sahkar.client.provider.AnswerEvent;
import coop.sahkar.client.provider.Call;
import coop.sahkar.client.provider.Failure;
import coop.sahkar.client.provider.FailureKind;
import coop.sahkar.proto.Problem;
import coop.sahkar.proto.ReasoningSwitch;
import coop.sahkar.proto.SpokenStatus;
import coop.sahkar.proto.v1.Chat;
import coop.sahkar.proto.v1.Finished;
import coop.sahkar.proto.v1.GenerateRequest;
import coop.sahkar.proto.v1.Heartbeat;
import coop.sahkar.proto.v1.ModelStatus;
import coop.sahkar.proto.v1.Prefilled;
import coop.sahkar.proto.v1.Started;
import io.grpc.Status;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Optional;
import org.jspecify.annotations.Nullable;

/**
 * Converts between the client's types and protobuf messages; types shared with the server are
 * converted by {@link coop.sahkar.proto.Wire}.
 */
final class PoolMessages {
    private PoolMessages() {}

    static GenerateRequest toMessage(Call call) {
        GenerationOptions options = call.request().options();
        GenerateRequest.Builder message =
                input(call.request(), call.model(), call.delivered())
                        .setMaxTokens(call.maxTokens())
                        .setPrediction(options.prediction())
                        .setWithoutDrafts(!options.drafts())
                        .addAllStop(options.stop())
                        .addAllRequiredTools(requiredTools(call.request()));
        PoolSampling.addTo(message, options, call.seed());
        if (call.request().format() instanceof AnswerFormat.JsonObject) {
            message.setJsonObject(true);
        } else if (call.request().format() instanceof AnswerFormat.JsonSchema format) {
            message.setJsonSchema(format.schema());
        }
        boolean constrained =
                message.getFormCase() != GenerateRequest.FormCase.FORM_NOT_SET
                        || message.getRequiredToolsCount() > 0
                        || !message.getSampling().getGrammar().isEmpty();
        return message.setReasoningBeforeGrammar(constrained).build();
    }

    /**
     * Starts a request with the model and its chat or prompt input.
     *
     * @param delivered text already delivered to the caller; appended to a raw prompt
     */
    static GenerateRequest.Builder input(InferenceRequest request, String model, String delivered) {
        GenerateRequest.Builder message =
                GenerateRequest.newBuilder()
                        .setModel(model)
                        .addAllServedBy(request.options().servedBy());
        return SchemaOutline.addTo(request).input() instanceof Input.Conversation conversation
                ? message.setChat(chat(conversation.messages(), request))
                : message.setPrompt(((Input.Prompt) request.input()).text() + delivered);
    }

    static List<Tool> offeredTools(InferenceRequest request) {
        return request.options().toolChoice().mode() == ToolChoice.Mode.NONE
                ? List.of()
                : request.tools();
    }

    private static List<String> requiredTools(InferenceRequest request) {
        ToolChoice choice = request.options().toolChoice();
        return request.tools().stream()
                .map(Tool::name)
                .filter(name ->
                        choice.mode() == ToolChoice.Mode.REQUIRED
                                && (choice.name().isEmpty() || choice.name().equals(name)))
                .toList();
    }

    private static Chat chat(List<ChatMessage> messages, InferenceRequest request) {
        Chat.Builder chat = Chat.newBuilder();
        String effort = request.options().reasoningEffort();
        if (!effort.isEmpty()) {
            chat.putTemplateValues(ReasoningSwitch.EFFORT, Json.write(effort));
        }
        ReasoningSwitch.resolve(chat);
        for (ChatMessage source : messages) {
            var message =
                    chat.addMessagesBuilder()
                            .setRole(source.role().wireName())
                            .setContent(source.content())
                            .setThought(reasoning(source))
                            .setCallId(source.toolCallId());
            source.images().forEach(url -> message.addImages(PoolImages.fromUrl(url)));
            for (ToolCall call : source.toolCalls()) {
                message.addCallsBuilder()
                        .setId(call.id())
                        .setName(call.name())
                        .setArguments(call.arguments());
            }
        }
        for (Tool tool : offeredTools(request)) {
            chat.addToolsBuilder()
                    .setName(tool.name())
                    .setDescription(tool.description())
                    .setParameters(tool.parameters());
        }
        return PoolImages.checkSize(chat.build());
    }

    /** The reasoning in a message's calls, unless its content is a text that still has it. */
    private static String reasoning(ChatMessage message) {
        return message.toolCalls().stream()
                .map(ToolCall::signature)
                .filter(signature -> signature.startsWith(OutputSplitter.SIGNATURE_PREFIX))
                .map(signature -> signature.substring(OutputSplitter.SIGNATURE_PREFIX.length()))
                .filter(reasoning -> !message.content().contains(reasoning))
                .findFirst()
                .orElse("");
    }

    static Answering answering(Started started) {
        return new Answering(
                started.getRequestId(),
                started.getOwnWeights()
                        ? started.getModelId().replaceFirst("@.*", "")
                        : started.getModelId(),
                started.getPromptTokens(),
                started.getRouteList().stream().map(coop.sahkar.proto.Wire::fromWire).toList());
    }

    /** Converts a progress event; empty if it is only a keep-alive. */
    static Optional<Progress> progress(Prefilled event, int promptTokens) {
        if (!event.hasHeartbeat()) {
            return Optional.of(new Progress(Phase.PREFILL, event.getPositions(), promptTokens));
        }
        Heartbeat beat = event.getHeartbeat();
        if (beat.hasLoadPercent()) {
            return Optional.of(new Progress(Phase.LOADING, beat.getLoadPercent(), 100));
        }
        if (beat.getQueuePosition() > 0) {
            return Optional.of(new Progress(Phase.QUEUED, beat.getQueuePosition(), 0));
        }
        if (beat.getTarget() > 0) {
            return Optional.of(new Progress(Phase.PREFILL, beat.getPosition(), beat.getTarget()));
        }
        // Before the start, there is nothing to recover.
        return beat.getReason().isEmpty() || promptTokens == 0
                ? Optional.empty()
                : Optional.of(new Progress(Phase.RECOVERING, 0, 0));
    }

    /**
     * Converts the final event of a generation.
     *
     * @param calls the tool calls parsed from the output
     */
    static AnswerEvent.Finished finished(Finished finished, List<ToolCall> calls) {
        Completion.FinishReason reason =
                switch (finished.getReason()) {
                    case FINISH_REASON_LENGTH -> Completion.FinishReason.LENGTH;
                    case FINISH_REASON_STOP, FINISH_REASON_UNSPECIFIED, UNRECOGNIZED ->
                            calls.isEmpty()
                                    ? Completion.FinishReason.STOP
                                    : Completion.FinishReason.TOOL_CALLS;
                };
        Completion.Usage usage =
                new Completion.Usage(
                        finished.getPromptTokens(),
                        finished.getCompletionTokens(),
                        finished.getReusedTokens(),
                        false);
        Completion.Timings timings =
                new Completion.Timings(
                        micros(finished.getFirstTokenMicros()), micros(finished.getDecodeMicros()));
        return new AnswerEvent.Finished(reason, Optional.of(usage), Optional.of(timings), calls);
    }

    /** Converts a pool error into a failure for the router. */
    static Failure failure(Problem problem) {
        return failure(problem, null);
    }

    /**
     * Converts the gRPC status of a call that did reach a coordinator, and keeps it as the cause.
     */
    static Failure failure(Status status, String coordinator) {
        Failure failure = failure(problem(status, coordinator), status.asRuntimeException());
        // gRPC reports a message that is too large with the same code as an overload.
        return String.valueOf(status.getDescription()).contains("exceeds maximum")
                ? failure.again(false)
                : failure;
    }

    private static Failure failure(Problem problem, @Nullable Throwable cause) {
        FailureKind kind =
                switch (problem.kind()) {
                    case INVALID_REQUEST -> FailureKind.BAD_REQUEST;
                    case MODEL_NOT_FOUND -> FailureKind.NOT_FOUND;
                    case CONTEXT_LENGTH_EXCEEDED -> FailureKind.CONTEXT;
                    case OVERLOADED, MODEL_INCOMPLETE -> FailureKind.OVERLOAD;
                    case RATE_LIMITED -> FailureKind.RATE;
                    case WORKER_LOST -> FailureKind.NETWORK;
                    case CANCELLED -> FailureKind.CANCELLED;
                    case DEADLINE_EXCEEDED -> FailureKind.DEADLINE;
                    case UNAUTHORIZED -> FailureKind.AUTH;
                    case PROTOCOL, NOT_LEADER, INTERNAL -> FailureKind.BROKEN;
                };
        Optional<Duration> retryAfter =
                problem.retryAfterMillis() == 0
                        ? Optional.empty()
                        : Optional.of(Duration.ofMillis(problem.retryAfterMillis()));
        boolean retryable = kind.passes() || problem.kind() == Problem.Kind.NOT_LEADER;
        return new Failure(
                kind,
                problem.message(),
                problem.field(),
                retryAfter,
                retryable,
                Optional.of(problem.kind()),
                cause,
                kind == FailureKind.BAD_REQUEST && Failure.isOption(problem.field()));
    }

    static ModelInfo model(ModelStatus status) {
        return new ModelInfo(
                status.getModelId(),
                status.getName(),
                status.getArchitecture(),
                status.getQuantization(),
                status.getFileBytes(),
                status.getBlockCount(),
                status.getContextLength(),
                status.getReady(),
                status.getMissingList().stream().map(coop.sahkar.proto.Wire::fromWire).toList(),
                status.getExplanation(),
                Instant.ofEpochMilli(status.getPublishedAtMillis()),
                status.getGoneAtMillis() == 0
                        ? Optional.empty()
                        : Optional.of(Instant.ofEpochMilli(status.getGoneAtMillis())),
                Optional.of(status.getDraftModel()).filter(id -> !id.isEmpty()),
                status.getVision());
    }

    private static Problem problem(Status status, String coordinator) {
        String description = status.getDescription() == null ? "" : status.getDescription();
        return switch (status.getCode()) {
            case INVALID_ARGUMENT, OUT_OF_RANGE ->
                    Problem.of(Problem.Kind.INVALID_REQUEST, description);
            case NOT_FOUND -> Problem.of(Problem.Kind.MODEL_NOT_FOUND, description);
            case RESOURCE_EXHAUSTED -> Problem.of(Problem.Kind.OVERLOADED, description);
            case DEADLINE_EXCEEDED ->
                    Problem.of(Problem.Kind.DEADLINE_EXCEEDED, "The request timed out.");
            case CANCELLED -> Problem.of(Problem.Kind.CANCELLED, "The generation was cancelled.");
            case UNAUTHENTICATED, PERMISSION_DENIED ->
                    Problem.of(Problem.Kind.UNAUTHORIZED, description);
            case UNIMPLEMENTED ->
                    Problem.of(
                            Problem.Kind.PROTOCOL,
                            "%s is not a compatible coordinator; check the address and the versions on both sides."
                                    .formatted(coordinator));
            case UNAVAILABLE ->
                    Problem.of(
                            Problem.Kind.WORKER_LOST,
                            "The connection to the coordinator at %s was lost; try again."
                                    .formatted(coordinator));
            case OK, UNKNOWN, ALREADY_EXISTS, FAILED_PRECONDITION, ABORTED, INTERNAL, DATA_LOSS ->
                    Problem.of(
                            Problem.Kind.INTERNAL,
                            "The coordinator at %s failed: %s"
                                    .formatted(coordinator, SpokenStatus.of(status)));
        };
    }

    private static Duration micros(long micros) {
        return Duration.ofNanos(micros * 1000);
    }
}
