package coop.sahkar.coordinator.cost;

/**
 * The token counts of one request and its response.
 *
 * @param cachedTokens the start of the prompt, which is not computed again
 * @param promptTokens the rest of the prompt
 */
public record Turn(int cachedTokens, int promptTokens, int responseTokens) {

    /** Returns one generated token at this context depth. */
    public static Turn tokenAt(int depth) {
        return new Turn(depth, 0, 1);
    }

    int promptDepth() {
        return cachedTokens + promptTokens / 2;
    }

    int responseDepth() {
        return cachedTokens + promptTokens + responseTokens / 2;
    }
}
