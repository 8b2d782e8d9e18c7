package coop.sahkar.coordinator.gateway.request;

import coop.sahkar.coordinator.accounts.Caller;
import coop.sahkar.coordinator.gateway.core.InvalidRequestException;
import coop.sahkar.coordinator.gateway.generation.TokenizerClient;
import coop.sahkar.proto.Problem;
import coop.sahkar.proto.Wire;
import coop.sahkar.proto.v1.DetokenizeRequest;
import coop.sahkar.proto.v1.GenerateRequest;
import coop.sahkar.proto.v1.SamplingMessage;
import coop.sahkar.proto.v1.TokenList;
import coop.sahkar.proto.v1.TokenizeRequest;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.function.IntSupplier;

/** Prepares requests with {@code echo}, asking a head to tokenize or detokenize their prompts. */
public final class EchoResolver {
    private final TokenizerClient tokenizer;
    private final IntSupplier defaultMaxTokens;

    /**
     * Creates a resolver.
     *
     * @param defaultMaxTokens the completion token limit for requests that set none; 0 for no limit
     */
    public EchoResolver(TokenizerClient tokenizer, IntSupplier defaultMaxTokens) {
        this.tokenizer = tokenizer;
        this.defaultMaxTokens = defaultMaxTokens;
    }

    /** The generation for one prompt, and how to echo that prompt. */
    private record EchoedPrompt(GenerateRequest request, Echo echo) {
        /** If no completion is wanted, generation stops after the forced tokens. */
        GenerateRequest toRequest(boolean promptOnly) {
            return promptOnly && echo.forcedTokens() > 0
                    ? request.toBuilder().setMaxTokens(echo.forcedTokens()).build()
                    : request;
        }
    }

    /**
     * Returns the request with its echoes resolved; fails with {@link InvalidRequestException} if
     * no head can tokenize.
     */
    public CompletableFuture<OpenAiRequest> resolve(OpenAiRequest request, Caller caller) {
        List<CompletableFuture<EchoedPrompt>> futures = new ArrayList<>();
        for (int i = 0; i <= request.prompts().others().size(); i++) {
            futures.add(resolve(request.generate(i), caller));
        }
        boolean promptOnly = request.prompts().promptOnly();
        return TokenizerClient.allOf(futures)
                .thenApply(resolved ->
                        request.withEchoes(
                                resolved.stream()
                                        .map(prompt -> prompt.toRequest(promptOnly))
                                        .toList(),
                                resolved.stream().map(EchoedPrompt::echo).toList()));
    }

    private CompletableFuture<EchoedPrompt> resolve(GenerateRequest request, Caller caller) {
        if (request.hasTokens()) {
            List<Integer> tokens = request.getTokens().getTokensList();
            return tokenizer
                    .detokenize(
                            request.getModel(),
                            caller,
                            DetokenizeRequest.newBuilder().addTokens(tokens.getFirst()))
                    .thenApply(reply -> {
                        throwIf(reply.hasProblem(), Wire.fromWire(reply.getProblem()));
                        return withForcedPrompt(request, tokens, reply.getText());
                    });
        }
        if (request.getSampling().getChances() == 0) {
            return CompletableFuture.completedFuture(
                    new EchoedPrompt(request, new Echo(request.getPrompt(), false, 0)));
        }
        TokenizeRequest.Builder tokenizeRequest =
                TokenizeRequest.newBuilder()
                        .setText(request.getPrompt())
                        .setAddSpecial(true)
                        .setParseSpecial(true)
                        .setWithPieces(true);
        return tokenizer
                .tokenize(request.getModel(), caller, tokenizeRequest)
                .thenApply(reply -> {
                    throwIf(reply.hasProblem(), Wire.fromWire(reply.getProblem()));
                    return withForcedPrompt(
                            request, reply.getTokensList(), reply.getPieces(0).toStringUtf8());
                });
    }

    private static void throwIf(boolean failed, Problem problem) {
        if (failed) {
            throw new InvalidRequestException(problem);
        }
    }

    private EchoedPrompt withForcedPrompt(
            GenerateRequest request, List<Integer> tokens, String firstTokenText) {
        int maxTokens =
                request.getMaxTokens() == 0 ? defaultMaxTokens.getAsInt() : request.getMaxTokens();
        SamplingMessage sampling =
                request.getSampling().toBuilder()
                        .addAllForced(tokens.subList(1, tokens.size()))
                        .build();
        GenerateRequest forcedRequest =
                request.toBuilder()
                        .setTokens(TokenList.newBuilder().addTokens(tokens.getFirst()))
                        .setSampling(sampling)
                        .setMaxTokens(maxTokens == 0 ? 0 : maxTokens + tokens.size() - 1)
                        .build();
        boolean withLogprob = sampling.getChances() > 0;
        return new EchoedPrompt(
                forcedRequest, new Echo(firstTokenText, withLogprob, tokens.size() - 1));
    }
}
