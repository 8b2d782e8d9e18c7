package coop.sahkar.coordinator.gateway.request;

import coop.sahkar.coordinator.gateway.core.GatewayLimits;
import coop.sahkar.coordinator.gateway.core.InvalidRequestException;
import coop.sahkar.coordinator.gateway.core.JsonFields;
import coop.sahkar.coordinator.gateway.core.RequestRules;
import coop.sahkar.coordinator.gateway.generation.GenerationListener;
import coop.sahkar.coordinator.gateway.request.UnsupportedParameters.Endpoint;
import coop.sahkar.proto.CallRules;
import coop.sahkar.proto.Limits;
import coop.sahkar.proto.Problem;
import coop.sahkar.proto.SamplerType.Parameter;
import coop.sahkar.proto.v1.Chat;
import coop.sahkar.proto.v1.GenerateRequest;
import coop.sahkar.proto.v1.Resume;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.function.Consumer;
import java.util.function.Predicate;
import java.util.function.UnaryOperator;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import tools.jackson.databind.JsonNode;

/**
 * A parsed and validated request to {@code /v1/chat/completions} or {@code /v1/completions}.
 * Unknown fields are ignored; known but unsupported ones are rejected by name.
 *
 * @param generate what to generate
 * @param chat whether it is a chat completion
 * @param stream whether the response is streamed
 * @param includeUsage whether the stream ends with the token counts
 * @param choices the number of completions
 * @param callRules how to recognize tool calls in the output; null if there are no tools
 * @param textFormat what constrains a response without tools; empty for a plain prompt, or if a
 *     call is required
 * @param adjusted the parameters that are ignored or only partly honored
 * @param prompts any further prompts, and the echo and suffix settings
 * @param progress whether the stream reports prefill progress
 * @param hidesReasoning whether the response must not show the reasoning
 */
public record OpenAiRequest(
        GenerateRequest generate,
        boolean chat,
        boolean stream,
        boolean includeUsage,
        int choices,
        @Nullable CallRules callRules,
        Optional<TextFormat> textFormat,
        List<String> adjusted,
        Prompts prompts,
        boolean progress,
        boolean hidesReasoning) {

    /** The names of the output limit; the first one present counts. */
    static final List<String> MAX_TOKENS =
            List.of("max_completion_tokens", "n_predict", "max_tokens");

    private static final List<String> CHOICES = List.of("n_cmpl", "n");

    /**
     * Fields for which 0 has no meaning. Forms and typed clients send it when the user has set
     * nothing.
     */
    private static final List<String> UNSET_AT_ZERO =
            Stream.concat(CHOICES.stream(), Parameter.REPETITION_PENALTY.names().stream()).toList();

    private static final ToolReader.Tools NO_TOOLS =
            new ToolReader.Tools(List.of(), List.of(), true);

    /**
     * A response format as a grammar, and as the JSON schema of that grammar. Each may be empty.
     */
    public record TextFormat(String grammar, String schema) {}

    /**
     * Parses and validates a request.
     *
     * @param chat true for the chat endpoint
     * @param requestId the request's id
     * @param randomSeed the seed to use if the request has none
     * @throws InvalidRequestException for the first error found
     */
    public static OpenAiRequest validated(
            JsonFields fields, boolean chat, String requestId, long randomSeed) {
        return validated(fields, chat, requestId, randomSeed, false);
    }

    /**
     * Parses and validates a request.
     *
     * @param willTruncate whether {@link ContextTruncator} runs afterwards, so that the input may
     *     exceed the size limits
     */
    public static OpenAiRequest validated(
            JsonFields fields,
            boolean chat,
            String requestId,
            long randomSeed,
            boolean willTruncate) {
        JsonFields set = fields.omitZeros(UNSET_AT_ZERO);
        OpenAiRequest request =
                read(chat ? set.omitZeros(MAX_TOKENS) : set, chat, requestId, randomSeed);
        if (request.prompts().fillInMiddle() == null) {
            (willTruncate ? request.withInput(Truncation.withoutText(request.generate())) : request)
                    .validated();
        }
        return request;
    }

    private OpenAiRequest validated() {
        for (int i = 0; i <= prompts.others().size(); i++) {
            Problem problem = RequestRules.check(generate(i));
            if (problem != null) {
                throw new InvalidRequestException(problem);
            }
        }
        return this;
    }

    /**
     * Returns the generation request for one choice. With several prompts, each has one choice.
     * Otherwise each choice gets its own seed, starting with the request's.
     */
    public GenerateRequest generate(int choice) {
        if (!prompts.others().isEmpty()) {
            return choice == 0 ? generate : prompts.others().get(choice - 1);
        }
        GenerateRequest.Builder single = generate.toBuilder();
        single.getSamplingBuilder().setSeed(generate.getSampling().getSeed() + choice);
        return single.build();
    }

    private OpenAiRequest with(GenerateRequest other, List<String> names, Prompts changed) {
        return new OpenAiRequest(
                other,
                chat,
                stream,
                includeUsage,
                choices,
                callRules,
                textFormat,
                names,
                changed,
                progress,
                hidesReasoning);
    }

    /** Returns a copy that resumes after what the client received from another coordinator. */
    public OpenAiRequest withResume(Resume resume) {
        return with(generate.toBuilder().setResume(resume).build(), adjusted, prompts);
    }

    /** Returns a copy that offers no tools, and reports that; empty if a call is required. */
    public Optional<OpenAiRequest> withoutTools() {
        return textFormat.map(format -> {
            GenerateRequest.Builder text =
                    generate.toBuilder()
                            .setGrammarSchema(format.schema())
                            .setReasoningBeforeGrammar(!format.grammar().isEmpty());
            text.getChatBuilder().clearTools();
            text.getSamplingBuilder().setGrammar(format.grammar());
            return new OpenAiRequest(
                            text.build(),
                            chat,
                            stream,
                            includeUsage,
                            choices,
                            null,
                            textFormat,
                            adjusted,
                            prompts,
                            progress,
                            hidesReasoning)
                    .withAdjusted(callRules == null ? List.of() : List.of("tools"));
        });
    }

    /** Returns a copy that reports further parameters as adjusted. */
    public OpenAiRequest withAdjusted(List<String> names) {
        List<String> all = new ArrayList<>(adjusted);
        all.addAll(names);
        return with(generate, all, prompts);
    }

    /** Returns a copy that reports only those adjusted parameters that the client sent. */
    public OpenAiRequest filterAdjusted(Predicate<String> sent) {
        Predicate<String> parentSent = path -> sent.test(path.split("\\.", 2)[0]);
        return with(generate, adjusted.stream().filter(parentSent).distinct().toList(), prompts);
    }

    /**
     * Returns a copy with another model.
     *
     * @param model empty to keep the current name
     */
    public OpenAiRequest withModel(String model) {
        return model.isEmpty()
                ? this
                : mapPrompts(single -> single.toBuilder().setModel(model).build());
    }

    /** Returns a copy after which its model stays loaded for this long; empty for no limit. */
    public OpenAiRequest withKeepAlive(OptionalLong millis) {
        return millis.isEmpty()
                ? this
                : mapPrompts(single ->
                        single.toBuilder().setKeepAliveMillis(millis.getAsLong()).build());
    }

    /** Returns a copy with a change applied to every prompt's request. */
    public OpenAiRequest mapPrompts(UnaryOperator<GenerateRequest> change) {
        List<GenerateRequest> others = prompts.others().stream().map(change).toList();
        return with(change.apply(generate), adjusted, prompts.withOthers(others));
    }

    /** Returns a copy with other requests for all its prompts. */
    OpenAiRequest replacePrompts(List<GenerateRequest> all) {
        return with(all.getFirst(), adjusted, prompts.withOthers(all.subList(1, all.size())));
    }

    /** Returns a copy whose prompts are echoed before their completions. */
    OpenAiRequest withEchoes(List<GenerateRequest> all, List<Echo> echoes) {
        return with(
                all.getFirst(), adjusted, prompts.withEchoes(all.subList(1, all.size()), echoes));
    }

    /** Returns a validated copy with fill-in-the-middle prompts. */
    OpenAiRequest withInfillPrompts(List<GenerateRequest> all) {
        List<GenerateRequest> others = all.subList(1, all.size());
        return with(
                        all.getFirst(),
                        adjusted,
                        new Prompts(others, false, List.of(), false, null, true))
                .validated();
    }

    /** Wraps a choice's listener to apply {@code echo} and {@code max_tokens: 0}. */
    public GenerationListener wrapListener(int choice, GenerationListener listener) {
        return prompts.wrapListener(choice, listener);
    }

    /** Returns a copy with another prompt or chat. */
    public OpenAiRequest withInput(GenerateRequest other) {
        return with(other, adjusted, prompts);
    }

    /** Returns a copy with another fill-in-the-middle prefix and suffix. */
    OpenAiRequest withInput(GenerateRequest other, FillInMiddle fillInMiddle) {
        return with(
                other,
                adjusted,
                new Prompts(prompts.others(), false, List.of(), false, fillInMiddle, true));
    }

    /** Returns a copy with {@code max_tokens} clamped to the model's context. */
    public OpenAiRequest clampToContext(int contextLength) {
        GenerateRequest clamped = RequestRules.clampToContext(generate, contextLength);
        return clamped.equals(generate)
                ? this
                : mapPrompts(single -> RequestRules.clampToContext(single, contextLength))
                        .withAdjusted(List.of("max_tokens"));
    }

    private static OpenAiRequest read(
            JsonFields fields, boolean chat, String requestId, long randomSeed) {
        String model = fields.text("model", "");
        List<String> adjustedFields =
                UnsupportedParameters.check(fields, chat ? Endpoint.CHAT : Endpoint.COMPLETIONS);
        adjustedFields.addAll(fields.repaired());
        GenerateRequest.Builder generate =
                GenerateRequest.newBuilder().setModel(model).setRequestId(requestId);
        ToolReader.Tools tools = chat ? ToolReader.read(fields) : NO_TOOLS;
        List<Consumer<GenerateRequest.Builder>> prompts = List.of();
        if (chat) {
            generate.setChat(readChat(fields, adjustedFields).addAllTools(tools.toWire()));
            generate.setPrediction(prediction(fields.nested("prediction")));
        } else {
            prompts = Prompts.read(fields.get("prompt"));
            prompts.getFirst().accept(generate);
        }
        String textGrammar = ResponseFormat.of(fields, !tools.offered().isEmpty(), adjustedFields);
        String grammar = tools.grammar(textGrammar, adjustedFields);
        String schema =
                textGrammar.isEmpty()
                        ? ""
                        : ResponseFormat.schemaOf(fields, textGrammar, adjustedFields);
        if (tools.offered().isEmpty()) {
            generate.setGrammarSchema(schema);
        }
        if (chat && AssistantPrefill.read(fields, generate.getChat(), grammar)) {
            generate.getChatBuilder().setContinuesLast(true);
        }
        generate.setSampling(
                SamplingReader.read(fields, randomSeed, adjustedFields).toBuilder()
                        .setChances(logprobCount(fields, chat))
                        .setGrammar(grammar));
        generate.setReasoningBeforeGrammar(chat && !grammar.isEmpty());
        ReasoningBudgetReader.read(fields, generate, adjustedFields);
        SamplingReader.markUnset(fields, generate);
        generate.setMaxTokens(maxTokens(fields));
        generate.setWithoutDrafts(fields.flag("without_drafts"));
        readStop(fields.get("stop"), generate);
        checkIgnoredFields(fields);
        boolean stream = fields.flag("stream");
        return new OpenAiRequest(
                generate.build(),
                chat,
                stream,
                includeUsage(fields),
                choices(fields, prompts.size()),
                tools.rules(),
                Optional.of(new TextFormat(textGrammar, schema))
                        .filter(_ -> chat && tools.forced().isEmpty()),
                adjustedFields,
                chat ? Prompts.NONE : Prompts.of(prompts, generate, fields),
                stream && fields.flag("return_progress"),
                ReasoningFields.isHidden(fields));
    }

    private static Chat.Builder readChat(JsonFields fields, List<String> adjusted) {
        HistoryRepairs repairs = new HistoryRepairs();
        Chat.Builder chat = new ChatReader(repairs).read(fields.get("messages")).toBuilder();
        if (repairs.anyRepaired()) {
            adjusted.add("messages");
        }
        if (ToolReader.hasDroppedTools(fields)) {
            adjusted.add("tools");
        }
        TemplateKwargs.apply(fields, chat);
        return chat;
    }

    /** Returns the number of completions, which is one per prompt if there are several. */
    private static int choices(JsonFields fields, int promptCount) {
        String name = fields.firstPresent(CHOICES);
        int choices = (int) fields.integer(name, 1, GatewayLimits.MAX_CHOICES).orElse(1);
        if (promptCount > 1 && choices > 1) {
            throw new InvalidRequestException(
                    name, name + " must be 1 where there are several prompts.");
        }
        return Math.max(choices, promptCount);
    }

    /** Returns 0 for no logprobs, or n for the sampled token's plus the top n - 1. */
    private static int logprobCount(JsonFields fields, boolean chat) {
        if (fields.has("n_probs") && !(chat && fields.flag("logprobs"))) { // llama-server's field
            long topCount = fields.integer("n_probs", 0, Limits.MAX_TOP_CHANCES).orElse(0);
            return topCount == 0 ? 0 : 1 + (int) topCount;
        }
        if (!chat) {
            JsonNode count = fields.get("logprobs");
            boolean off = count == null || (count.isBoolean() && !count.booleanValue());
            return off
                    ? 0
                    : 1 + (int) fields.integer("logprobs", 0, Limits.MAX_TOP_CHANCES).orElse(0);
        }
        OptionalLong top = fields.integer("top_logprobs", 0, Limits.MAX_TOP_CHANCES);
        if (fields.flag("logprobs")) {
            return 1 + (int) top.orElse(0);
        }
        if (top.isPresent() && top.getAsLong() > 0) {
            throw new InvalidRequestException(
                    "top_logprobs", "top_logprobs needs logprobs; set logprobs to true.");
        }
        return 0;
    }

    /** Reads the predicted output: text that the caller expects most of the response to match. */
    private static String prediction(@Nullable JsonFields prediction) {
        if (prediction == null) {
            return "";
        }
        if (!"content".equals(prediction.text("type"))) {
            throw new InvalidRequestException(
                    "prediction.type", "prediction.type must be \"content\"; there is no other.");
        }
        return ChatReader.content(prediction.get("content"), "prediction.content");
    }

    /**
     * Returns 0 for no limit, which some clients send as -1 or -2. If a plain prompt asks for zero
     * tokens, one is generated and then suppressed.
     */
    private static int maxTokens(JsonFields fields) {
        String name = fields.firstPresent(MAX_TOKENS);
        long requested =
                fields.integer(name, name.equals("n_predict") ? -2 : -1, Integer.MAX_VALUE)
                        .orElse(-1);
        return requested == 0 ? 1 : Math.clamp(requested, 0, Limits.MAX_POSITIONS);
    }

    /** Ignores empty and null stop strings, which come from blank form fields. */
    private static void readStop(@Nullable JsonNode stop, GenerateRequest.Builder generate) {
        if (stop == null || JsonFields.isEmpty(stop)) {
            return;
        }
        if (!(stop.isString() || stop.isArray()) || stop.size() > Limits.MAX_STOPS) {
            throw new InvalidRequestException(
                    "stop",
                    "stop must be a string or an array of at most %d strings."
                            .formatted(Limits.MAX_STOPS));
        }
        for (JsonNode single : stop.isString() ? List.of(stop) : stop.values()) {
            String text = single.isNull() ? "" : JsonFields.text(single, "stop");
            if (!text.isEmpty()) {
                generate.addStop(text);
            }
        }
    }

    /** Type-checks fields that have no effect here. */
    private static void checkIgnoredFields(JsonFields fields) {
        fields.text("user");
        fields.nested("metadata");
    }

    /** Some clients send {@code stream_options} without streaming; it then has no effect. */
    private static boolean includeUsage(JsonFields fields) {
        JsonFields options = fields.nested("stream_options");
        if (options == null) {
            return false;
        }
        JsonNode include = options.get("include_usage");
        if (include != null && !include.isBoolean()) {
            throw new InvalidRequestException(
                    "stream_options.include_usage",
                    "stream_options.include_usage must be true or false.");
        }
        return include != null && include.booleanValue();
    }
}
