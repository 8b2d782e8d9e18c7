package coop.sahkar.coordinator.gateway.core;

import coop.sahkar.coordinator.state.ModelTask;
import coop.sahkar.proto.DefaultParameter;
import coop.sahkar.proto.Limits;
import coop.sahkar.proto.LogitBias;
import coop.sahkar.proto.Problem;
import coop.sahkar.proto.ReasoningBudgets;
import coop.sahkar.proto.SamplerType.Parameter;
import coop.sahkar.proto.SamplingRanges;
import coop.sahkar.proto.grammar.Grammar;
import coop.sahkar.proto.v1.Chat;
import coop.sahkar.proto.v1.ChatCall;
import coop.sahkar.proto.v1.ChatImage;
import coop.sahkar.proto.v1.ChatMessage;
import coop.sahkar.proto.v1.ChatTool;
import coop.sahkar.proto.v1.GenerateRequest;
import coop.sahkar.proto.v1.SamplingMessage;
import coop.sahkar.proto.v1.TextBatch;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * Validates generation requests from any API, applies defaults and estimates their size. All
 * methods are pure. Errors use the field names of the HTTP API.
 */
public final class RequestRules {
    /** A generous limit on the length of a model id, including its digest. */
    static final int MAX_MODEL_CHARS = 256;

    /** Positions that most chat templates add at most; {@code SessionSizer} handles the rest. */
    private static final int TEMPLATE_POSITIONS = 256;

    /** The longest system prompt of a chat template that counts as usage. */
    private static final int MAX_TEMPLATE_TOKENS = 4096;

    /** A generous estimate of the positions that the chat template adds per message. */
    private static final int MESSAGE_POSITIONS = 32;

    /** A generous estimate of the positions that the chat template adds for tool instructions. */
    private static final int TOOLS_POSITIONS = 1024;

    /** A generous estimate of the positions that the chat template adds per tool. */
    private static final int TOOL_POSITIONS = 64;

    /** Typical for English text in most vocabularies. */
    private static final int TYPICAL_BYTES_PER_TOKEN = 4;

    /**
     * Positions that most projectors make of an image at most; {@code SessionSizer} handles the
     * rest.
     */
    private static final int IMAGE_POSITIONS = 2 * Limits.MAX_IMAGE_ROWS;

    /** An image is estimated at one token per 32 × 32 pixels, as Qwen3-VL encodes it. */
    private static final int PIXELS_PER_TOKEN = 1024;

    /** Some projectors make this many rows of any image, however small. */
    private static final int MIN_IMAGE_TOKENS = 256;

    private static final Set<String> ROLES = Set.of("system", "user", "assistant", "tool");

    private RequestRules() {}

    /** Returns the first problem with a request, or null if it is valid. */
    public static @Nullable Problem check(GenerateRequest request) {
        if (request.getModel().isEmpty() || request.getModel().length() > MAX_MODEL_CHARS) {
            return Problem.inField("model", "Name a model; GET /v1/models lists them.");
        }
        if (request.getMaxTokens() < 0 || request.getMaxTokens() > Limits.MAX_POSITIONS) {
            return Problem.inField(
                    "max_tokens", "max_tokens must be 1 to %d.".formatted(Limits.MAX_POSITIONS));
        }
        Problem input = checkInput(request);
        if (input != null) {
            return input;
        }
        Problem prediction = checkSize("prediction", utf8Bytes(request.getPrediction()));
        if (prediction != null) {
            return prediction;
        }
        Problem budget = ReasoningBudgets.check(request.getReasoningBudget()).orElse(null);
        if (budget != null) {
            return budget;
        }
        Problem stop = checkStop(request.getStopList());
        if (stop != null) {
            return stop;
        }
        Problem sampling = checkSampling(request.getSampling());
        return sampling != null ? sampling : checkGrammar(request);
    }

    /**
     * Clamps {@code max_tokens} to the context length, because many clients ask for 32,000 tokens
     * regardless of the model. A completion that still runs out of context ends with "length".
     *
     * @param contextLength the model's context length; 0 if unknown
     */
    public static GenerateRequest clampToContext(GenerateRequest request, int contextLength) {
        return contextLength == 0 || request.getMaxTokens() <= contextLength
                ? request
                : request.toBuilder().setMaxTokens(contextLength).build();
    }

    /** Returns a problem if the model does not compute what the request asks for, or null. */
    public static @Nullable Problem checkTask(GenerateRequest request, ModelTask task) {
        ModelTask requested =
                request.getBatch().getQuery().isEmpty() ? ModelTask.EMBEDDING : ModelTask.RERANKING;
        if (task == (request.hasBatch() ? requested : ModelTask.GENERATION)) {
            return null;
        }
        String advice =
                switch (task) {
                    case GENERATION -> "is not an encoder model; send it messages or a prompt.";
                    case EMBEDDING ->
                            "is an embedding model and serves only /v1/embeddings; use another model.";
                    case RERANKING ->
                            "is a reranker and serves only /v1/rerank; use another model.";
                };
        return Problem.inField("model", request.getModel().replaceFirst("@.*", "") + " " + advice);
    }

    /** The part of {@link #check} that bounds the work of reading the input. */
    public static @Nullable Problem checkInput(GenerateRequest request) {
        return switch (request.getInputCase()) {
            case CHAT -> checkChat(request.getChat());
            case PROMPT -> checkPrompt(request.getPrompt());
            case TOKENS -> checkTokens(request.getTokens().getTokensCount());
            case BATCH -> checkSize("input", batchBytes(request.getBatch()));
            case INPUT_NOT_SET -> Problem.inField("messages", "Give messages or a prompt.");
        };
    }

    private static @Nullable Problem checkPrompt(String prompt) {
        return prompt.isEmpty()
                ? Problem.inField("prompt", "The prompt is empty; give some text to complete.")
                : checkSize("prompt", utf8Bytes(prompt));
    }

    private static @Nullable Problem checkTokens(int count) {
        return count > 0 && count <= Limits.MAX_POSITIONS
                ? null
                : Problem.inField(
                        "prompt",
                        "prompt must have 1 to %d tokens.".formatted(Limits.MAX_POSITIONS));
    }

    private static @Nullable Problem checkChat(Chat chat) {
        if (chat.getMessagesCount() < 1 || chat.getMessagesCount() > Limits.MAX_CHAT_MESSAGES) {
            return Problem.inField(
                    "messages",
                    "messages must hold 1 to %d items.".formatted(Limits.MAX_CHAT_MESSAGES));
        }
        long bytes = 0;
        for (int i = 0; i < chat.getMessagesCount(); i++) {
            ChatMessage message = chat.getMessages(i);
            if (!ROLES.contains(message.getRole())) {
                return Problem.inField(
                        "messages[%d].role".formatted(i),
                        "messages[%d].role must be system, user, assistant or tool.".formatted(i));
            }
            bytes += messageBytes(message);
        }
        Problem sizeProblem = checkSize("messages", bytes);
        return sizeProblem != null ? sizeProblem : checkTools(chat);
    }

    private static @Nullable Problem checkTools(Chat chat) {
        return chat.getToolsCount() <= Limits.MAX_TOOLS && toolBytes(chat) <= Limits.MAX_TOOLS_BYTES
                ? null
                : Problem.inField(
                        "tools",
                        "tools may hold at most %d tools with %d bytes in total."
                                .formatted(Limits.MAX_TOOLS, Limits.MAX_TOOLS_BYTES));
    }

    private static long toolBytes(Chat chat) {
        long bytes = 0;
        for (ChatTool tool : chat.getToolsList()) {
            bytes += tool.getSerializedSize();
        }
        return bytes;
    }

    private static long messageBytes(ChatMessage message) {
        long bytes =
                utf8Bytes(message.getContent())
                        + utf8Bytes(message.getCallId())
                        + utf8Bytes(message.getThought());
        for (ChatCall call : message.getCallsList()) {
            bytes += call.getSerializedSize();
        }
        return bytes;
    }

    private static @Nullable Problem checkSize(String field, long bytes) {
        return bytes <= Limits.MAX_PROMPT_BYTES
                ? null
                : Problem.inField(
                        field,
                        "The size of %s is %d bytes; at most %d are allowed."
                                .formatted(field, bytes, Limits.MAX_PROMPT_BYTES));
    }

    private static @Nullable Problem checkStop(List<String> stops) {
        if (stops.size() > Limits.MAX_STOPS) {
            return Problem.inField(
                    "stop", "stop may hold at most %d strings.".formatted(Limits.MAX_STOPS));
        }
        for (String stop : stops) {
            if (stop.isEmpty() || stop.length() > Limits.MAX_STOP_CHARS) {
                return Problem.inField(
                        "stop",
                        "A stop string must have 1 to %d characters."
                                .formatted(Limits.MAX_STOP_CHARS));
            }
        }
        return null;
    }

    private static @Nullable Problem checkSampling(SamplingMessage sampling) {
        int topLogprobs = sampling.getChances() == 0 ? 0 : sampling.getChances() - 1;
        return SamplingRanges.check(sampling)
                .or(() -> checkBias(sampling.getLogitBiasMap()))
                .or(() ->
                        SamplingRanges.range(
                                "top_logprobs", topLogprobs, 0, Limits.MAX_TOP_CHANCES))
                .orElse(null);
    }

    private static Optional<Problem> checkBias(Map<Integer, Float> bias) {
        if (bias.size() > Limits.MAX_LOGIT_BIAS) {
            return Optional.of(
                    Problem.inField(
                            "logit_bias",
                            "logit_bias may name at most %d tokens."
                                    .formatted(Limits.MAX_LOGIT_BIAS)));
        }
        if (bias.keySet().stream().anyMatch(token -> token < 0)) {
            return Optional.of(
                    Problem.inField("logit_bias", "logit_bias has an invalid token id."));
        }
        return bias.values().stream()
                .flatMap(value ->
                        SamplingRanges.range("logit_bias", value, LogitBias.BAN, LogitBias.MAX)
                                .stream())
                .findFirst();
    }

    private static @Nullable Problem checkGrammar(GenerateRequest request) {
        String grammar = request.getSampling().getGrammar();
        boolean hasTools = request.getChat().getToolsCount() > 0;
        return (hasTools ? Grammar.faultWithTools(grammar) : Grammar.fault(grammar))
                .map(error -> Problem.inField("response_format", "The grammar " + error + "."))
                .orElse(null);
    }

    /** Returns the size of a chat's compressed pixels. */
    public static long pixelBytes(Chat chat) {
        return images(chat).mapToLong(image -> image.getPixels().getData().size()).sum();
    }

    private static Stream<ChatImage> images(Chat chat) {
        return chat.getMessagesList().stream().flatMap(message -> message.getImagesList().stream());
    }

    /**
     * Returns the most positions that a request may use, which suffice unless its chat template is
     * unusually long. A token is at least one byte. A request without a limit gets more later.
     *
     * @param request a request that went through {@link #withDefaultMaxTokens}
     */
    public static int positionsToReserve(GenerateRequest request) {
        return (int)
                Math.min(
                        Limits.MAX_POSITIONS,
                        maxPromptTokens(request)
                                + TEMPLATE_POSITIONS
                                + completionPositions(request));
    }

    /** Returns the positions that a request's first ticket has for the completion. */
    public static int completionPositions(GenerateRequest request) {
        return request.getMaxTokens() > 0
                ? request.getMaxTokens()
                : request.getSampling().getForcedCount() + GatewayLimits.TIME_SLICE_TOKENS;
    }

    /** Returns the most prompt tokens that a head may report for a request. */
    public static int maxReportedPromptTokens(GenerateRequest request) {
        long added =
                switch (request.getInputCase()) {
                    case CHAT ->
                            MAX_TEMPLATE_TOKENS
                                    + request.getChat().getTemplateValuesMap().values().stream()
                                            .mapToLong(RequestRules::utf8Bytes)
                                            .sum();
                    case BATCH -> (long) TEMPLATE_POSITIONS * request.getBatch().getTextsCount();
                    case PROMPT, TOKENS, INPUT_NOT_SET -> TEMPLATE_POSITIONS;
                };
        return Math.clamp(maxPromptTokens(request) + added, 0, Integer.MAX_VALUE);
    }

    /** Estimates the prompt's token count; the exact count is known only after tokenization. */
    public static int estimatePromptTokens(GenerateRequest request) {
        long tokens =
                request.hasTokens()
                        ? request.getTokens().getTokensCount()
                        : maxTextTokens(request) / TYPICAL_BYTES_PER_TOKEN
                                + images(request.getChat())
                                        .mapToLong(RequestRules::estimateImageTokens)
                                        .sum();
        return (int) Math.min(Limits.MAX_POSITIONS, 1 + tokens);
    }

    /**
     * Returns an upper bound on the prompt's tokens, apart from a few that a chat template adds.
     */
    public static long maxPromptTokens(GenerateRequest request) {
        return maxTextTokens(request) + IMAGE_POSITIONS * images(request.getChat()).count();
    }

    /** An image that is not decoded yet counts as large, unless it will be reduced. */
    private static long estimateImageTokens(ChatImage image) {
        if (!image.hasPixels()) {
            return image.getLowDetail() ? MIN_IMAGE_TOKENS : Limits.MAX_IMAGE_ROWS;
        }
        long pixels = (long) image.getPixels().getWidth() * image.getPixels().getHeight();
        return Math.clamp(pixels / PIXELS_PER_TOKEN, MIN_IMAGE_TOKENS, Limits.MAX_IMAGE_ROWS);
    }

    private static long maxTextTokens(GenerateRequest request) {
        return switch (request.getInputCase()) {
            case CHAT -> maxChatTokens(request.getChat());
            case TOKENS -> request.getTokens().getTokensCount();
            case BATCH -> batchBytes(request.getBatch());
            case PROMPT, INPUT_NOT_SET -> utf8Bytes(request.getPrompt());
        };
    }

    /** The query is computed again with every text. */
    private static long batchBytes(TextBatch batch) {
        long queryBytes = utf8Bytes(batch.getQuery());
        return batch.getTextsList().stream().mapToLong(text -> queryBytes + utf8Bytes(text)).sum();
    }

    /** JSON is rendered with a space after each comma and colon, so its size may double. */
    private static long maxChatTokens(Chat chat) {
        long bytes = chat.getToolsCount() == 0 ? 0 : TOOLS_POSITIONS + 2 * toolBytes(chat);
        for (ChatMessage message : chat.getMessagesList()) {
            bytes += utf8Bytes(message.getContent()) + MESSAGE_POSITIONS;
            bytes += utf8Bytes(message.getThought());
            for (ChatCall call : message.getCallsList()) {
                bytes += 2L * call.getSerializedSize() + MESSAGE_POSITIONS;
            }
        }
        return bytes + (long) TOOL_POSITIONS * chat.getToolsCount();
    }

    /** Returns the UTF-8 length of a text without encoding it. */
    private static long utf8Bytes(String text) {
        long bytes = 0;
        for (int i = 0; i < text.length(); i++) {
            char c = text.charAt(i);
            if (c < 0x80) {
                bytes += 1;
            } else if (c < 0x800 || Character.isSurrogate(c)) {
                bytes += 2;
            } else {
                bytes += 3;
            }
        }
        return bytes;
    }

    /**
     * Applies the operator's limit to a request without {@code max_tokens}.
     *
     * @param defaultMaxTokens 0 for none
     */
    public static GenerateRequest withDefaultMaxTokens(
            GenerateRequest request, int defaultMaxTokens) {
        return request.getMaxTokens() == 0
                ? request.toBuilder().setMaxTokens(defaultMaxTokens).build()
                : request;
    }

    /**
     * Fills in the sampling fields that a gRPC caller left unset: parameters that are neutral at 1
     * become 1, and a missing seed is replaced. A request without any is marked to take all of its
     * model's defaults.
     *
     * @param seed a random nonzero number
     */
    public static GenerateRequest withSamplingDefaults(GenerateRequest request, long seed) {
        SamplingMessage given = request.getSampling();
        SamplingMessage.Builder sampling = given.toBuilder();
        for (Parameter parameter : Parameter.values()) {
            if (parameter.get(given) == 0 && parameter.unsetValue() != 0) {
                parameter.set(sampling, parameter.unsetValue());
            }
        }
        if (given.getSeed() == 0) {
            sampling.setSeed(seed);
        }
        GenerateRequest.Builder completed = request.toBuilder().setSampling(sampling);
        if (!request.hasSampling()) {
            Stream.of(DefaultParameter.values())
                    .forEach(one -> completed.addUnsetSampling(one.wireName()));
        }
        return completed.build();
    }
}
