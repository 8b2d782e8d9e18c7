package coop.sahkar.client;

import java.time.Duration;
import java.util.List;

/**
 * A finished completion.
 *
 * @param text the full text; from a pool it starts with the model's reasoning, unless the request
 *     has a response format, a required tool or a grammar
 * @param finishReason why generation ended
 * @param usage the token usage
 * @param timings the time to first token and the decode time
 * @param answering the model and route that served it; the last one if several providers
 *     contributed
 * @param toolCalls the tool calls that the model requests
 * @param parts which provider produced which text range; more than one after a mid-stream failover
 * @param tried the failed attempts that came before, in order
 * @param reasoning the model's reasoning, without its tags; empty if it has none
 * @param answer the text without the reasoning
 * @param logprobs the generated tokens' log probabilities, if the request asks for them
 */
public record Completion(
        String text,
        FinishReason finishReason,
        Usage usage,
        Timings timings,
        Answering answering,
        List<ToolCall> toolCalls,
        List<Part> parts,
        List<Tried> tried,
        String reasoning,
        String answer,
        List<TokenLogprob> logprobs) {
    public Completion {
        logprobs = List.copyOf(logprobs);
        toolCalls = List.copyOf(toolCalls);
        parts = List.copyOf(parts);
        tried = List.copyOf(tried);
    }

    /** Why generation ended. */
    public enum FinishReason {
        /** The model produced an end-of-generation token or a stop sequence. */
        STOP,
        /** The token limit or the end of the context was reached. */
        LENGTH,
        /** The model is waiting for tool results. */
        TOOL_CALLS,
        /** The provider's content filter ended generation. */
        FILTERED
    }

    /**
     * Token usage.
     *
     * @param promptTokens tokens in the prompt
     * @param completionTokens tokens generated, including the end-of-generation token
     * @param cachedTokens prompt tokens served from the provider's prefix cache; 0 if not reported
     * @param estimated whether the counts are estimated from text length because a provider did not
     *     report them
     */
    public record Usage(
            int promptTokens, int completionTokens, int cachedTokens, boolean estimated) {
        /** Creates provider-reported usage with no cached tokens. */
        public Usage(int promptTokens, int completionTokens) {
            this(promptTokens, completionTokens, 0, false);
        }

        public int totalTokens() {
            return promptTokens + completionTokens;
        }
    }

    /**
     * Timings as measured by the pool's head worker, or by the client if the provider reports none.
     *
     * @param firstToken the time to first token
     * @param decode the time from the first to the last token
     */
    public record Timings(Duration firstToken, Duration decode) {}

    /** Returns whether a second provider continued the text after the first one failed. */
    public boolean continued() {
        return parts.size() > 1;
    }

    /** Returns the decode rate, excluding the first token; 0 if only one token was generated. */
    public double tokensPerSecond() {
        double seconds = timings.decode().toNanos() / 1e9;
        return usage.completionTokens() > 1 && seconds > 0
                ? (usage.completionTokens() - 1) / seconds
                : 0;
    }
}
