package coop.sahkar.coordinator.gateway.openai;

import coop.sahkar.coordinator.gateway.core.Json;
import coop.sahkar.proto.v1.TokenChance;
import coop.sahkar.proto.v1.TokenChances;
import java.util.List;
import org.jspecify.annotations.Nullable;
import tools.jackson.databind.node.ArrayNode;
import tools.jackson.databind.node.ObjectNode;

/** Formats logprobs for OpenAI's chat and text completion endpoints. */
public final class Logprobs {
    private Logprobs() {}

    /**
     * Returns the value of the {@code logprobs} field.
     *
     * @param offset the number of characters generated before these tokens
     * @return null if there are no logprobs
     */
    static @Nullable ObjectNode of(boolean chat, List<TokenChances> logprobs, int offset) {
        if (logprobs.isEmpty()) {
            return null;
        }
        return chat ? chatFormat(logprobs) : completionFormat(logprobs, offset);
    }

    /** Returns the total length of the sampled tokens' text. */
    static int textLength(List<TokenChances> logprobs) {
        return logprobs.stream().mapToInt(item -> text(item.getChances(0)).length()).sum();
    }

    private static ObjectNode chatFormat(List<TokenChances> logprobs) {
        ObjectNode json = Json.object();
        json.set("content", tokens(logprobs, false));
        json.putNull("refusal");
        return json;
    }

    /**
     * Returns one object per token.
     *
     * @param withIds whether to include token ids, as llama-server does
     */
    public static ArrayNode tokens(List<TokenChances> logprobs, boolean withIds) {
        ArrayNode tokens = Json.array();
        for (TokenChances entry : logprobs) {
            ObjectNode token = tokens.addObject();
            put(token, entry.getChances(0), withIds);
            ArrayNode top = token.putArray("top_logprobs");
            entry.getChancesList().stream()
                    .skip(1)
                    .forEach(item -> put(top.addObject(), item, withIds));
        }
        return tokens;
    }

    private static void put(ObjectNode node, TokenChance candidate, boolean withIds) {
        if (withIds) {
            node.put("id", candidate.getToken());
        }
        node.put("token", text(candidate));
        node.put("logprob", candidate.getLogProbability());
        ArrayNode bytes = node.putArray("bytes");
        candidate.getPiece().forEach(item -> bytes.add(Byte.toUnsignedInt(item)));
    }

    private static ObjectNode completionFormat(List<TokenChances> logprobs, int offset) {
        ObjectNode json = Json.object();
        ArrayNode tokens = json.putArray("tokens");
        ArrayNode tokenLogprobs = json.putArray("token_logprobs");
        ArrayNode top = json.putArray("top_logprobs");
        ArrayNode offsets = json.putArray("text_offset");
        int textOffset = offset;
        for (TokenChances entry : logprobs) {
            TokenChance sampled = entry.getChances(0);
            tokens.add(text(sampled));
            if (Float.isNaN(sampled.getLogProbability())) {
                tokenLogprobs.addNull(); // the first prompt token has no logprob
                top.addNull();
                offsets.add(textOffset);
                textOffset += text(sampled).length();
                continue;
            }
            tokenLogprobs.add(sampled.getLogProbability());
            ObjectNode topTokens = top.addObject();
            entry.getChancesList().stream()
                    .skip(1)
                    .forEach(item -> topTokens.put(text(item), item.getLogProbability()));
            offsets.add(textOffset);
            textOffset += text(sampled).length();
        }
        return json;
    }

    private static String text(TokenChance candidate) {
        return candidate.getPiece().toStringUtf8();
    }
}
