package coop.sahkar.client.routing;

import coop.sahkar.client.AnswerFormat;
import coop.sahkar.client.InferenceRequest;
import coop.sahkar.client.InferenceRequest.Input;
import coop.sahkar.client.provider.Feature;
import java.util.EnumSet;
import java.util.Set;
import java.util.SortedSet;

/**
 * What a request requires of a provider.
 *
 * @param model the requested model name
 * @param features the required features
 * @param parameters the options that the provider must support
 * @param promptTokens the estimated number of prompt tokens
 * @param answerTokens the request's {@code max_tokens}; 0 if not set
 */
public record Need(
        String model,
        Set<Feature> features,
        SortedSet<String> parameters,
        int promptTokens,
        int answerTokens) {
    /**
     * Discounts the token estimate, so that a provider is skipped only if the prompt certainly does
     * not fit.
     */
    private static final double ESTIMATE_LOWER_BOUND = 0.6;

    /** The completion length assumed for rate limiting when {@code max_tokens} is not set. */
    private static final int DEFAULT_COMPLETION_TOKENS = 512;

    /** Derives the requirements of a request. */
    public static Need of(InferenceRequest request) {
        EnumSet<Feature> features = EnumSet.noneOf(Feature.class);
        if (request.input() instanceof Input.Conversation conversation) {
            features.add(Feature.CHAT);
            if (conversation.messages().stream().anyMatch(m -> !m.images().isEmpty())) {
                features.add(Feature.VISION);
            }
            if (conversation.messages().stream().anyMatch(Need::usesTools)) {
                features.add(Feature.TOOLS);
            }
        } else {
            features.add(Feature.PROMPT);
        }
        if (!request.tools().isEmpty()) {
            features.add(Feature.TOOLS);
        }
        if (request.format() instanceof AnswerFormat.JsonObject) {
            features.add(Feature.JSON_OBJECT);
        } else if (request.format() instanceof AnswerFormat.JsonSchema) {
            features.add(Feature.JSON_SCHEMA);
        }
        return new Need(
                request.model(),
                features,
                request.options().parameters(),
                TokenEstimate.of(request),
                request.options().maxTokens());
    }

    private static boolean usesTools(coop.sahkar.client.ChatMessage message) {
        return !message.toolCalls().isEmpty() || !message.toolCallId().isEmpty();
    }

    /** Returns a lower bound for the context length that the request needs. */
    int minContextTokens() {
        return (int) (promptTokens * ESTIMATE_LOWER_BOUND) + Math.max(1, answerTokens);
    }

    /** Returns the expected prompt and completion tokens, for rate limiting. */
    public long likelyTokens() {
        return (long) promptTokens + likelyAnswerTokens();
    }

    /** Returns the expected completion tokens. */
    public int likelyAnswerTokens() {
        return answerTokens == 0 ? DEFAULT_COMPLETION_TOKENS : answerTokens;
    }
}
