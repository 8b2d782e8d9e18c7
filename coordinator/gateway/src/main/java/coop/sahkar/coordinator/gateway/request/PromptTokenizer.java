package coop.sahkar.coordinator.gateway.request;

import coop.sahkar.coordinator.accounts.Caller;
import coop.sahkar.coordinator.gateway.core.InvalidRequestException;
import coop.sahkar.coordinator.gateway.generation.TokenizerClient;
import coop.sahkar.proto.Wire;
import coop.sahkar.proto.v1.GenerateRequest;
import coop.sahkar.proto.v1.TokenList;
import coop.sahkar.proto.v1.TokenizeRequest;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.stream.Stream;

/** Turns text prompts that must lack the BOS token into token ids, to which a head adds nothing. */
public final class PromptTokenizer {
    private final TokenizerClient tokenizer;

    public PromptTokenizer(TokenizerClient tokenizer) {
        this.tokenizer = tokenizer;
    }

    public static boolean isNeeded(OpenAiRequest request) {
        return !request.prompts().addBos() && prompts(request).anyMatch(GenerateRequest::hasPrompt);
    }

    /** Fails with {@link InvalidRequestException} if no head can tokenize. */
    public CompletableFuture<OpenAiRequest> apply(OpenAiRequest request, Caller caller) {
        List<CompletableFuture<GenerateRequest>> tokenized =
                prompts(request).map(prompt -> tokenize(prompt, caller)).toList();
        return TokenizerClient.allOf(tokenized).thenApply(request::replacePrompts);
    }

    private static Stream<GenerateRequest> prompts(OpenAiRequest request) {
        return Stream.concat(Stream.of(request.generate()), request.prompts().others().stream());
    }

    private CompletableFuture<GenerateRequest> tokenize(GenerateRequest prompt, Caller caller) {
        if (!prompt.hasPrompt()) {
            return CompletableFuture.completedFuture(prompt);
        }
        TokenizeRequest.Builder text =
                TokenizeRequest.newBuilder().setText(prompt.getPrompt()).setParseSpecial(true);
        return tokenizer
                .tokenize(prompt.getModel(), caller, text)
                .thenApply(reply -> {
                    if (reply.hasProblem()) {
                        throw new InvalidRequestException(Wire.fromWire(reply.getProblem()));
                    }
                    TokenList.Builder tokens =
                            TokenList.newBuilder().addAllTokens(reply.getTokensList());
                    return prompt.toBuilder().setTokens(tokens).build();
                });
    }
}
