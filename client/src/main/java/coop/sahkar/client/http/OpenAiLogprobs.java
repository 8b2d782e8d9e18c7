package coop.sahkar.client.http;

import coop.sahkar.client.TokenLogprob;
import coop.sahkar.client.json.Json;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.stream.IntStream;
import org.jspecify.annotations.Nullable;

/** Parses a choice's {@code logprobs}, in the format of chat completions or of completions. */
final class OpenAiLogprobs {
    private OpenAiLogprobs() {}

    static List<TokenLogprob> parse(Json logprobs) {
        if (logprobs.get("content").isPresent()) {
            return entries(logprobs.get("content"));
        }
        List<Json> tokens = logprobs.get("tokens").elements();
        return IntStream.range(0, tokens.size())
                .mapToObj(i ->
                        new TokenLogprob(
                                tokens.get(i).text(),
                                logprob(logprobs.get("token_logprobs").get(i).value()),
                                byToken(logprobs.get("top_logprobs").get(i))))
                .toList();
    }

    private static List<TokenLogprob> entries(Json array) {
        return array.elements().stream()
                .map(entry ->
                        new TokenLogprob(
                                entry.get("token").text(),
                                logprob(entry.get("logprob").value()),
                                entries(entry.get("top_logprobs"))))
                .toList();
    }

    private static List<TokenLogprob> byToken(Json object) {
        if (!(object.value() instanceof Map<?, ?> top)) {
            return List.of();
        }
        return top.entrySet().stream()
                .map(entry ->
                        new TokenLogprob(
                                String.valueOf(entry.getKey()),
                                logprob(entry.getValue()),
                                List.of()))
                .sorted(Comparator.comparingDouble(TokenLogprob::logprob).reversed())
                .toList();
    }

    /** JSON has no number for the logarithm of 0. */
    private static float logprob(@Nullable Object value) {
        return value instanceof Number number ? number.floatValue() : Float.NEGATIVE_INFINITY;
    }
}
