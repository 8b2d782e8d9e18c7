package coop.sahkar.coordinator.gateway;

import coop.sahkar.proto.v1.GenerateRequest;
import coop.sahkar.proto.v1.TokenList;
import java.util.ArrayList;
import java.util.List;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import tools.jackson.databind.JsonNode;

/**
 * The prompts of a request to {@code /v1/completions} beside its first.
 *
 * @param others what to generate for each
 * @param echo whether prompts stand before their answers
 * @param told how, for each prompt; empty until that is known
 * @param silent whether no answer is wanted, only what is known of the prompts
 * @param gap what follows the prompts, where their models are to fill in; null if nothing does
 */
record Prompts(
        List<GenerateRequest> others,
        boolean echo,
        List<Echo> told,
        boolean silent,
        @Nullable FillInMiddle gap) {
    /** The text of a prompt that may have pictures beside it, in llama-server's words. */
    private static final String WRAPPED = "prompt_string";

    static final Prompts NONE = new Prompts(List.of(), false, List.of(), false, null);

    /**
     * Reads a text, a list of token ids, or several of them.
     *
     * @return what puts each into a request; at least one
     */
    static List<Consumer<GenerateRequest.Builder>> read(@Nullable JsonNode prompt) {
        if (prompt == null) {
            throw new InvalidRequestException(
                    "prompt", "prompt is missing; give some text to go on from.");
        }
        if (!prompt.isArray() || (!prompt.isEmpty() && prompt.get(0).isNumber())) {
            return List.of(one(prompt, "prompt"));
        }
        if (prompt.isEmpty() || prompt.size() > GatewayLimits.MAX_TEXTS) {
            throw new InvalidRequestException(
                    "prompt",
                    "prompt must hold 1 to %d prompts.".formatted(GatewayLimits.MAX_TEXTS));
        }
        List<Consumer<GenerateRequest.Builder>> all = new ArrayList<>();
        for (int i = 0; i < prompt.size(); i++) {
            all.add(one(prompt.get(i), "prompt"));
        }
        return all;
    }

    private static Consumer<GenerateRequest.Builder> one(JsonNode prompt, String at) {
        if (!prompt.isArray()) {
            boolean wrapped = prompt.has(WRAPPED) && !prompt.has("multimodal_data");
            String text = JsonFields.text(wrapped ? prompt.get(WRAPPED) : prompt, at);
            return request -> request.setPrompt(text);
        }
        TokenList.Builder tokens = TokenList.newBuilder();
        for (JsonNode token : prompt) {
            if (!token.isIntegralNumber() || !token.canConvertToInt() || token.intValue() < 0) {
                throw new InvalidRequestException(
                        at, at + " must be a text or an array of token ids.");
            }
            tokens.addTokens(token.intValue());
        }
        return request -> request.setTokens(tokens);
    }

    /**
     * Those behind the first.
     *
     * @param request what is the same for all
     */
    static Prompts of(
            List<Consumer<GenerateRequest.Builder>> all,
            GenerateRequest.Builder request,
            JsonFields fields) {
        List<GenerateRequest> others = new ArrayList<>();
        for (int i = 1; i < all.size(); i++) {
            GenerateRequest.Builder other = request.clone();
            all.get(i).accept(other);
            others.add(other.build());
        }
        return new Prompts(
                others,
                fields.flag("echo"),
                List.of(),
                isSilent(fields),
                FillInMiddle.read(fields));
    }

    /** Who wants to know how likely a text is asks for no further token. */
    private static boolean isSilent(JsonFields fields) {
        JsonNode most = fields.get("max_tokens");
        return most != null && most.isIntegralNumber() && most.asLong(1) == 0;
    }

    /** The same for others, of which something was changed. */
    Prompts with(List<GenerateRequest> changed) {
        return new Prompts(changed, echo, told, silent, gap);
    }

    /** The same, told before their answers. */
    Prompts telling(List<GenerateRequest> changed, List<Echo> prompts) {
        return new Prompts(changed, true, prompts, silent, null);
    }

    /** Hears of one of the answers, and of its prompt where that is told, too. */
    GenerationListener hearing(int choice, GenerationListener reader) {
        Echo echoed = told.isEmpty() ? null : told.get(Math.min(choice, told.size() - 1));
        GenerationListener heard = echoed == null ? reader : echoed.heardBy(reader);
        boolean forced = echoed != null && echoed.forced() > 0;
        return silent && !forced ? new PromptOnlyListener(heard) : heard;
    }
}
