package coop.sahkar.coordinator.gateway.completion;

import coop.sahkar.coordinator.gateway.core.Json;
import coop.sahkar.proto.v1.Finished;
import tools.jackson.databind.node.ObjectNode;

/** Builds llama-server's {@code timings} object for a completion. */
public final class Timings {
    private static final double MICROS_PER_MILLI = 1_000;
    private static final double MILLIS_PER_SECOND = 1_000;

    private Timings() {}

    public static ObjectNode of(Finished finished) {
        int promptTokens = finished.getPromptTokens() - finished.getReusedTokens();
        ObjectNode timings = Json.object().put("cache_n", finished.getReusedTokens());
        timings.put("prompt_n", promptTokens);
        put(timings, "prompt", promptTokens, finished.getFirstTokenMicros() / MICROS_PER_MILLI);
        int completionTokens = finished.getCompletionTokens();
        timings.put("predicted_n", completionTokens);
        // The first token comes from prefill.
        put(
                timings,
                "predicted",
                Math.max(0, completionTokens - 1),
                finished.getDecodeMicros() / MICROS_PER_MILLI);
        return timings;
    }

    private static void put(ObjectNode timings, String phase, int tokens, double millis) {
        timings.put(phase + "_ms", millis);
        timings.put(phase + "_per_token_ms", tokens == 0 ? 0 : millis / tokens);
        timings.put(phase + "_per_second", millis == 0 ? 0 : tokens * MILLIS_PER_SECOND / millis);
    }
}
