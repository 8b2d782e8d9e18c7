package coop.sahkar.coordinator.gateway;

import coop.sahkar.proto.CallRules;
import coop.sahkar.proto.Limits;
import coop.sahkar.proto.Problem;
import coop.sahkar.proto.v1.Chat;
import coop.sahkar.proto.v1.GenerateRequest;
import coop.sahkar.proto.v1.Resume;
import java.util.ArrayList;
import java.util.List;
import java.util.OptionalLong;
import java.util.function.Consumer;
import java.util.function.Predicate;
import java.util.function.UnaryOperator;
import org.jspecify.annotations.Nullable;
import tools.jackson.databind.JsonNode;

/**
 * A request to {@code /v1/chat/completions} or {@code /v1/completions}, read and checked. Unknown
 * fields are ignored, known ones that cannot be honoured are refused by name.
 *
 * @param generate what to generate
 * @param chat whether it is a chat
 * @param stream whether the answer is a stream of events
 * @param includeUsage whether the stream ends with the token counts
 * @param choices how many answers are wanted
 * @param calls what is taken for a call of a function in the answers; null if nothing is
 * @param adjusted names of parameters that have less effect than asked for, or none
 * @param prompts what else is to be gone on from, and whether prompts are told once more
 * @param progress whether the stream tells how much of the prompt is read
 */
record OpenAiRequest(
        GenerateRequest generate,
        boolean chat,
        boolean stream,
        boolean includeUsage,
        int choices,
        @Nullable CallRules calls,
        List<String> adjusted,
        Prompts prompts,
        boolean progress) {

    private static final ToolReader.Tools NO_TOOLS =
            new ToolReader.Tools(List.of(), List.of(), true);

    /**
     * Reads and checks a request.
     *
     * @param chat which of the two endpoints it came to
     * @param requestId its name
     * @param drawnSeed a random number, the seed if the request has none
     * @throws InvalidRequestException for the first fault found
     */
    static OpenAiRequest checked(
            JsonFields fields, boolean chat, String requestId, long drawnSeed) {
        return checked(fields, chat, requestId, drawnSeed, false);
    }

    /**
     * Reads and checks a request.
     *
     * @param truncates whether {@link ContextTruncator} follows, so that the input may exceed the
     *     size limits
     */
    static OpenAiRequest checked(
            JsonFields fields, boolean chat, String requestId, long drawnSeed, boolean truncates) {
        OpenAiRequest request = read(fields, chat, requestId, drawnSeed);
        if (request.prompts().gap() == null) {
            (truncates ? request.withInput(Truncation.withoutText(request.generate())) : request)
                    .checked();
        }
        return request;
    }

    private OpenAiRequest checked() {
        for (int i = 0; i <= prompts.others().size(); i++) {
            Problem wrong = RequestRules.check(generate(i));
            if (wrong != null) {
                throw new InvalidRequestException(wrong);
            }
        }
        return this;
    }

    /**
     * What to generate for one of the answers: each has a seed of its own, the first the request's.
     * With several prompts there is one answer for each.
     */
    GenerateRequest generate(int choice) {
        if (!prompts.others().isEmpty()) {
            return choice == 0 ? generate : prompts.others().get(choice - 1);
        }
        GenerateRequest.Builder one = generate.toBuilder();
        one.getSamplingBuilder().setSeed(generate.getSampling().getSeed() + choice);
        return one.build();
    }

    private OpenAiRequest with(GenerateRequest other, List<String> names, Prompts changed) {
        return new OpenAiRequest(
                other, chat, stream, includeUsage, choices, calls, names, changed, progress);
    }

    /** The same, behind what its reader has from another coordinator. */
    OpenAiRequest goingOn(Resume resume) {
        return with(generate.toBuilder().setResume(resume).build(), adjusted, prompts);
    }

    /** The same with further parameters that have no effect. */
    OpenAiRequest adjusting(List<String> names) {
        List<String> all = new ArrayList<>(adjusted);
        all.addAll(names);
        return with(generate, all, prompts);
    }

    /** The same, of whose parameters without effect only those are told that were sent. */
    OpenAiRequest tellingOf(Predicate<String> sent) {
        return with(generate, adjusted.stream().filter(sent).distinct().toList(), prompts);
    }

    /**
     * The same for a model by its id.
     *
     * @param model empty to leave it as it is
     */
    OpenAiRequest of(String model) {
        return model.isEmpty() ? this : each(one -> one.toBuilder().setModel(model).build());
    }

    /** The same with something changed for each prompt. */
    private OpenAiRequest each(UnaryOperator<GenerateRequest> change) {
        List<GenerateRequest> others = prompts.others().stream().map(change).toList();
        return with(change.apply(generate), adjusted, prompts.with(others));
    }

    /** The same with prompts that are told before their answers. */
    OpenAiRequest telling(List<GenerateRequest> all, List<Echo> told) {
        return with(all.getFirst(), adjusted, prompts.telling(all.subList(1, all.size()), told));
    }

    /** The same with prompts that say what is to be filled in; checked now. */
    OpenAiRequest filled(List<GenerateRequest> all) {
        List<GenerateRequest> others = all.subList(1, all.size());
        return with(all.getFirst(), adjusted, new Prompts(others, false, List.of(), false, null))
                .checked();
    }

    /** Hears of one of the answers, and of its prompt where that is told, too. */
    GenerationListener hearing(int choice, GenerationListener reader) {
        return prompts.hearing(choice, reader);
    }

    /** The same with another prompt or chat. */
    OpenAiRequest withInput(GenerateRequest other) {
        return with(other, adjusted, prompts);
    }

    /** The same with another prefix and suffix to fill in between. */
    OpenAiRequest withInput(GenerateRequest other, FillInMiddle gap) {
        return with(other, adjusted, new Prompts(prompts.others(), false, List.of(), false, gap));
    }

    /** The same, with an answer no longer than the model's context. */
    OpenAiRequest fitted(int contextLength) {
        GenerateRequest fitted = RequestRules.fitted(generate, contextLength);
        return fitted.equals(generate)
                ? this
                : each(one -> RequestRules.fitted(one, contextLength))
                        .adjusting(List.of("max_tokens"));
    }

    private static OpenAiRequest read(
            JsonFields fields, boolean chat, String requestId, long drawnSeed) {
        String model = fields.text("model", "");
        List<String> hints = UnsupportedParameters.check(fields, chat);
        hints.addAll(fields.repaired());
        GenerateRequest.Builder generate =
                GenerateRequest.newBuilder().setModel(model).setRequestId(requestId);
        ToolReader.Tools tools = chat ? ToolReader.read(fields) : NO_TOOLS;
        List<Consumer<GenerateRequest.Builder>> prompts = List.of();
        if (chat) {
            HistoryRepairs repairs = new HistoryRepairs();
            Chat.Builder said = new ChatReader(repairs).read(fields.get("messages")).toBuilder();
            if (repairs.any()) {
                hints.add("messages");
            }
            if (ToolReader.isLacking(fields)) {
                hints.add("tools");
            }
            TemplateKwargs.write(fields, said);
            generate.setChat(said.addAllTools(tools.toWire()));
            generate.setPrediction(prediction(fields.inner("prediction")));
        } else {
            prompts = Prompts.read(fields.get("prompt"));
            prompts.getFirst().accept(generate);
        }
        String grammar =
                tools.grammar(ResponseFormat.of(fields, !tools.offered().isEmpty(), hints));
        if (chat && AssistantPrefill.read(fields, generate.getChat(), grammar)) {
            generate.getChatBuilder().setContinuesLast(true);
        }
        generate.setSampling(
                SamplingReader.read(fields, drawnSeed, hints).toBuilder()
                        .setChances(chances(fields, chat))
                        .setGrammar(grammar));
        generate.setMaxTokens(maxTokens(fields, chat));
        generate.setWithoutDrafts(fields.flag("without_drafts"));
        readStop(fields.get("stop"), generate);
        checkUnused(fields);
        boolean stream = fields.flag("stream");
        int choices = (int) fields.whole("n", 1, GatewayLimits.MAX_CHOICES).orElse(1);
        if (prompts.size() > 1 && choices > 1) {
            throw new InvalidRequestException("n", "n must be 1 where there are several prompts.");
        }
        return new OpenAiRequest(
                generate.build(),
                chat,
                stream,
                includeUsage(fields),
                Math.max(choices, prompts.size()),
                tools.rules(),
                hints,
                chat ? Prompts.NONE : Prompts.of(prompts, generate, fields),
                stream && fields.flag("return_progress"));
    }

    /** 0: none; n: the chosen token's and those of the n - 1 likeliest. */
    private static int chances(JsonFields fields, boolean chat) {
        if (!chat && fields.has("n_probs")) { // as llama-server has it
            long likeliest = fields.whole("n_probs", 0, Limits.MAX_TOP_CHANCES).orElse(0);
            return likeliest == 0 ? 0 : 1 + (int) likeliest;
        }
        if (!chat) {
            JsonNode count = fields.get("logprobs");
            boolean off = count == null || (count.isBoolean() && !count.booleanValue());
            return off
                    ? 0
                    : 1 + (int) fields.whole("logprobs", 0, Limits.MAX_TOP_CHANCES).orElse(0);
        }
        OptionalLong top = fields.whole("top_logprobs", 0, Limits.MAX_TOP_CHANCES);
        if (fields.flag("logprobs")) {
            return 1 + (int) top.orElse(0);
        }
        if (top.isPresent() && top.getAsLong() > 0) {
            throw new InvalidRequestException(
                    "top_logprobs", "top_logprobs needs logprobs; set logprobs to true.");
        }
        return 0;
    }

    /** What the caller thinks that the answer will be, for the most part. */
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
     * 0 for no bound, which some clients write as -1 or -2. A plain prompt may want no token: one
     * is made all the same, and not told.
     */
    private static int maxTokens(JsonFields fields, boolean chat) {
        String newer = "max_completion_tokens";
        String older = fields.has("n_predict") ? "n_predict" : "max_tokens"; // llama-server's word
        String name = fields.has(newer) ? newer : older;
        long most =
                fields.whole(name, name.equals("n_predict") ? -2 : -1, Integer.MAX_VALUE)
                        .orElse(-1);
        if (most == 0 && !chat) {
            return 1;
        }
        if (most == 0) {
            throw new InvalidRequestException(
                    name, name + " must be at least 1; -1 stands for no bound.");
        }
        return Math.clamp(most, 0, Limits.MAX_POSITIONS);
    }

    /** Forms that were left empty ask for nothing. */
    private static void readStop(@Nullable JsonNode stop, GenerateRequest.Builder generate) {
        if (stop == null) {
            return;
        }
        if (!(stop.isString() || stop.isArray()) || stop.size() > Limits.MAX_STOPS) {
            throw new InvalidRequestException(
                    "stop",
                    "stop must be a string or an array of at most %d strings."
                            .formatted(Limits.MAX_STOPS));
        }
        for (JsonNode one : stop.isString() ? List.of(stop) : stop.values()) {
            String text = JsonFields.text(one, "stop");
            if (!text.isEmpty()) {
                generate.addStop(text);
            }
        }
    }

    /** What changes nothing here, but must be of the right type all the same. */
    private static void checkUnused(JsonFields fields) {
        fields.text("user");
        fields.inner("metadata");
    }

    /** Of a whole answer they say nothing; some tools send them all the same. */
    private static boolean includeUsage(JsonFields fields) {
        JsonFields options = fields.inner("stream_options");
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
