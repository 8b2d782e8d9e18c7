package coop.sahkar.coordinator.gateway.generation;

import coop.sahkar.coordinator.gateway.core.RequestRules;
import coop.sahkar.proto.v1.Chat;
import coop.sahkar.proto.v1.ChatMessage;
import coop.sahkar.proto.v1.GenerateRequest;
import coop.sahkar.proto.v1.TokenizeRequest;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;

/**
 * Decides how many positions to reserve for a request. Thread-safe.
 *
 * <p>Only the head has the chat template, so the first reservation is an estimate from the
 * request's bytes. It is too small when the template adds a long system prompt of its own. The
 * request then starts over with its exact token count, and the template is measured so that later
 * estimates include it.
 */
final class SessionSizer {
    /** Models whose template size is cached; the cache is cleared when it is full. */
    private static final int MAX_MODELS = 1024;

    /** Fixed, so that no client can inflate the reservations of other clients. */
    private static final Chat PROBE =
            Chat.newBuilder()
                    .addMessages(ChatMessage.newBuilder().setRole("user").setContent("?"))
                    .build();

    private final TokenizerClient heads;
    private final Map<String, Integer> templateTokens = new ConcurrentHashMap<>();

    SessionSizer(TokenizerClient heads) {
        this.heads = heads;
    }

    /** Positions for prompt and completion, estimated without asking a head. */
    int estimate(GenerateRequest request) {
        int template = request.hasChat() ? templateTokens.getOrDefault(key(request), 0) : 0;
        return RequestRules.positionsToReserve(request) + template;
    }

    /** A head's count applies only to the requests that it may serve. */
    private static String key(GenerateRequest request) {
        return request.getModel() + request.getServedByList();
    }

    /** Exact positions for a chat and its completion; the whole context if no head can count. */
    CompletableFuture<Integer> measure(GenerateRequest request, int context) {
        String model = request.getModel();
        return heads.tokenize(
                        heads.selectRoute(model, request.getServedByList(), request.getChat()),
                        TokenizeRequest.newBuilder().setChat(PROBE))
                .thenCompose(probe -> {
                    if (!probe.hasProblem()) {
                        if (templateTokens.size() >= MAX_MODELS) {
                            templateTokens.clear();
                        }
                        templateTokens.put(key(request), probe.getTokensCount());
                    }
                    return heads.tokenize(
                            heads.selectRoute(model, request.getServedByList(), request.getChat()),
                            TokenizeRequest.newBuilder().setChat(request.getChat()));
                })
                .thenApply(reply ->
                        reply.hasProblem()
                                ? context
                                : Math.min(
                                        context,
                                        reply.getTokensCount()
                                                + RequestRules.completionPositions(request)));
    }
}
