package coop.sahkar.coordinator.gateway.completion;

import coop.sahkar.coordinator.gateway.core.InvalidRequestException;
import coop.sahkar.coordinator.gateway.core.JsonFields;
import coop.sahkar.proto.v1.TextBatch;
import java.util.OptionalLong;
import java.util.stream.IntStream;

/**
 * How a request to embed or rerank wants long inputs truncated.
 *
 * @param truncate whether to truncate an input that is too long, instead of failing
 * @param maxInputTokens vLLM's {@code truncate_prompt_tokens}; 0 for the model's context
 * @param maxTextTokens Cohere's {@code max_tokens_per_doc}; 0 for no limit
 */
public record InputLimits(boolean truncate, int maxInputTokens, int maxTextTokens) {
    /**
     * Reads the fields; either limit implies {@code truncate}.
     *
     * @throws InvalidRequestException if one is out of range
     */
    public static InputLimits read(JsonFields fields, boolean truncateByDefault) {
        OptionalLong input = fields.integer("truncate_prompt_tokens", -1, Integer.MAX_VALUE);
        OptionalLong text = fields.integer("max_tokens_per_doc", 0, Integer.MAX_VALUE);
        if (input.equals(OptionalLong.of(0))) {
            throw new InvalidRequestException(
                    "truncate_prompt_tokens",
                    "truncate_prompt_tokens must be positive, or -1 for the model's context.");
        }
        return new InputLimits(
                fields.flag("truncate", truncateByDefault)
                        || input.isPresent()
                        || text.orElse(0) > 0,
                (int) Math.max(0, input.orElse(0)),
                (int) text.orElse(0));
    }

    /** The smaller of the two limits; {@link Integer#MAX_VALUE} if there is none. */
    public int maxTokens() {
        return IntStream.of(maxInputTokens, maxTextTokens)
                .filter(limit -> limit > 0)
                .min()
                .orElse(Integer.MAX_VALUE);
    }

    /** Starts a batch for an encoder, which truncates its inputs itself. */
    public TextBatch.Builder newBatch() {
        return TextBatch.newBuilder()
                .setTruncate(truncate)
                .setMaxInputTokens(maxInputTokens)
                .setMaxTextTokens(maxTextTokens);
    }
}
