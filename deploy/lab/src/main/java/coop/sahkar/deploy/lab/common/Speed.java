package coop.sahkar.deploy.lab.common;

import coop.sahkar.client.Completion;

/**
 * The speed of one generation.
 *
 * @param prefill prompt tokens per second, from the start to the first token
 * @param decode generated tokens per second, from the first token to the last
 */
public record Speed(double prefill, double decode) {
    public static Speed of(Completion completion) {
        return of(
                completion.usage().promptTokens(),
                completion.timings().firstToken().toNanos(),
                completion.usage().completionTokens(),
                completion.timings().decode().toNanos());
    }

    /**
     * Computes the speed from timings.
     *
     * @param promptTokens the prompt length
     * @param firstTokenNanos the time to the first token
     * @param tokens the number of generated tokens
     * @param decodeNanos the time from the first to the last token
     */
    static Speed of(int promptTokens, long firstTokenNanos, int tokens, long decodeNanos) {
        return new Speed(
                promptTokens * 1e9 / firstTokenNanos,
                tokens > 1 ? (tokens - 1) * 1e9 / decodeNanos : Double.NaN);
    }
}
