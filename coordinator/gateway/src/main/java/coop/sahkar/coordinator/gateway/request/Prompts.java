package coop.sahkar.coordinator.gateway.request;

import coop.sahkar.coordinator.gateway.core.GatewayLimits;
import coop.sahkar.coordinator.gateway.core.InvalidRequestException;
import coop.sahkar.coordinator.gateway.core.Json;
import coop.sahkar.coordinator.gateway.core.JsonFields;
import coop.sahkar.coordinator.gateway.generation.GenerationListener;
import coop.sahkar.proto.v1.GenerateRequest;
import coop.sahkar.proto.v1.TokenList;
import java.util.ArrayList;
import java.util.List;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import tools.jackson.databind.JsonNode;

/**
 * The additional prompts and the prompt options of a {@code /v1/completions} request.
 *
 * @param others the generation requests for the prompts after the first
 * @param echo whether prompts are returned before their completions
 * @param echoes how to echo each prompt; empty until resolved
 * @param promptOnly whether the caller wants only the prompt's data and no completion
 * @param fillInMiddle the fill-in-the-middle fields; null for a plain completion
 * @param addBos whether a text prompt starts with the BOS token, if the model has one
 */
public record Prompts(
        List<GenerateRequest> others,
        boolean echo,
        List<Echo> echoes,
        boolean promptOnly,
        @Nullable FillInMiddle fillInMiddle,
        boolean addBos) {
    /** llama-server's field for the text of a prompt that may come with images. */
    private static final String PROMPT_STRING_FIELD = "prompt_string";

    static final Prompts NONE = new Prompts(List.of(), false, List.of(), false, null, true);

    /**
     * Parses a string, an array of token ids, or an array of either.
     *
     * @return one setter per prompt that puts it into a request; at least one
     */
    static List<Consumer<GenerateRequest.Builder>> read(@Nullable JsonNode prompt) {
        if (prompt == null) {
            throw new InvalidRequestException(
                    "prompt", "prompt is missing; give some text to complete.");
        }
        if (!prompt.isArray() || (!prompt.isEmpty() && prompt.get(0).isNumber())) {
            return List.of(readOne(prompt, "prompt"));
        }
        if (prompt.isEmpty() || prompt.size() > GatewayLimits.MAX_INPUTS) {
            throw new InvalidRequestException(
                    "prompt",
                    "prompt must hold 1 to %d prompts.".formatted(GatewayLimits.MAX_INPUTS));
        }
        List<Consumer<GenerateRequest.Builder>> setters = new ArrayList<>();
        for (int i = 0; i < prompt.size(); i++) {
            setters.add(readOne(prompt.get(i), "prompt"));
        }
        return setters;
    }

    private static Consumer<GenerateRequest.Builder> readOne(JsonNode prompt, String path) {
        if (!prompt.isArray()) {
            if (prompt.hasNonNull("multimodal_data")
                    && !prompt.get("multimodal_data").equals(Json.array())) {
                throw new InvalidRequestException(
                        path + ".multimodal_data",
                        path + ".multimodal_data is not supported; send images in a chat.");
            }
            boolean wrapped = prompt.has(PROMPT_STRING_FIELD);
            String text = JsonFields.text(wrapped ? prompt.get(PROMPT_STRING_FIELD) : prompt, path);
            return request -> request.setPrompt(text);
        }
        TokenList.Builder tokens = TokenList.newBuilder();
        for (JsonNode token : prompt) {
            if (!token.isIntegralNumber() || !token.canConvertToInt() || token.intValue() < 0) {
                throw new InvalidRequestException(
                        path, path + " must be a string or an array of token ids.");
            }
            tokens.addTokens(token.intValue());
        }
        return request -> request.setTokens(tokens);
    }

    /**
     * Builds the requests for the prompts after the first.
     *
     * @param request the settings shared by all prompts
     */
    static Prompts of(
            List<Consumer<GenerateRequest.Builder>> setters,
            GenerateRequest.Builder request,
            JsonFields fields) {
        List<GenerateRequest> others = new ArrayList<>();
        for (int i = 1; i < setters.size(); i++) {
            GenerateRequest.Builder other = request.clone();
            setters.get(i).accept(other);
            others.add(other.build());
        }
        String bosField =
                fields.flag("add_special_tokens", true) ? "add_bos_token" : "add_special_tokens";
        boolean addBos = fields.flag(bosField, true);
        boolean hasText =
                request.hasPrompt() || others.stream().anyMatch(GenerateRequest::hasPrompt);
        if (!addBos && hasText && fields.flag("echo") && request.getSampling().getChances() > 0) {
            throw new InvalidRequestException(
                    bosField,
                    bosField
                            + " cannot be false with echo and logprobs; send the prompt as token ids.");
        }
        return new Prompts(
                others,
                fields.flag("echo"),
                List.of(),
                isPromptOnly(fields),
                FillInMiddle.read(fields),
                addBos);
    }

    /** A caller that only scores a text sends {@code max_tokens: 0}. */
    private static boolean isPromptOnly(JsonFields fields) {
        JsonNode maxTokens = fields.get(fields.firstPresent(OpenAiRequest.MAX_TOKENS));
        return maxTokens != null && maxTokens.isIntegralNumber() && maxTokens.asLong(1) == 0;
    }

    Prompts withOthers(List<GenerateRequest> newOthers) {
        return new Prompts(newOthers, echo, echoes, promptOnly, fillInMiddle, addBos);
    }

    /** Returns a copy whose prompts are echoed before their completions. */
    Prompts withEchoes(List<GenerateRequest> newOthers, List<Echo> newEchoes) {
        return new Prompts(newOthers, true, newEchoes, promptOnly, null, addBos);
    }

    /** Wraps a choice's listener to apply {@code echo} and {@code max_tokens: 0}. */
    GenerationListener wrapListener(int choice, GenerationListener listener) {
        Echo choiceEcho = echoes.isEmpty() ? null : echoes.get(Math.min(choice, echoes.size() - 1));
        GenerationListener wrapped = choiceEcho == null ? listener : choiceEcho.wrap(listener);
        boolean forced = choiceEcho != null && choiceEcho.forcedTokens() > 0;
        return promptOnly && !forced ? new PromptOnlyListener(wrapped) : wrapped;
    }
}
