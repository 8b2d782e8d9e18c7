package coop.sahkar.coordinator.gateway.request;

import coop.sahkar.coordinator.accounts.Caller;
import coop.sahkar.coordinator.gateway.core.InvalidRequestException;
import coop.sahkar.coordinator.gateway.generation.TokenizerClient;
import coop.sahkar.proto.Wire;
import coop.sahkar.proto.v1.GenerateRequest;
import coop.sahkar.proto.v1.TokenList;
import coop.sahkar.proto.v1.TokenizeRequest;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;

/**
 * Builds fill-in-the-middle (FIM) prompts with the special tokens that the model was trained on. It
 * detects them by having a head tokenize the known markers: only the model's own become single
 * tokens.
 */
public final class InfillPrompter {
    /**
     * The FIM markers of a model family.
     *
     * @param prefix precedes the prefix
     * @param suffix precedes the suffix
     * @param middle precedes the completion; empty if the model expects the suffix first and the
     *     prefix last
     */
    private record Markers(String prefix, String suffix, String middle) {
        String text() {
            return prefix + suffix + middle;
        }

        int count() {
            return middle.isEmpty() ? 2 : 3;
        }
    }

    private static final List<Markers> KNOWN_MARKERS =
            List.of(
                    new Markers("<|fim_prefix|>", "<|fim_suffix|>", "<|fim_middle|>"),
                    new Markers("<fim_prefix>", "<fim_suffix>", "<fim_middle>"),
                    new Markers("<fim-prefix>", "<fim-suffix>", "<fim-middle>"),
                    new Markers("<｜fim▁begin｜>", "<｜fim▁hole｜>", "<｜fim▁end｜>"),
                    new Markers("<|code_prefix|>", "<|code_suffix|>", "<|code_middle|>"),
                    new Markers("▁<PRE>", "▁<SUF>", "▁<MID>"),
                    new Markers("[PREFIX]", "[SUFFIX]", ""));

    private final TokenizerClient tokenizer;

    /** Cached by model id, which covers the vocabulary; empty for models without FIM tokens. */
    private final Map<String, Optional<InfillTokens>> tokensByModel = new ConcurrentHashMap<>();

    public InfillPrompter(TokenizerClient tokenizer) {
        this.tokenizer = tokenizer;
    }

    /** A model's FIM tokens, and its beginning-of-sequence (BOS) token if it has one. */
    private record InfillTokens(Markers markers, List<Integer> bos, List<Integer> tokens) {}

    /**
     * Replaces each prompt with its FIM token sequence; fails with {@link InvalidRequestException}
     * if the model does not support FIM.
     */
    public CompletableFuture<OpenAiRequest> apply(
            OpenAiRequest request, FillInMiddle fillInMiddle, Caller caller) {
        String model = request.generate().getModel();
        return infillTokensOf(model, caller)
                .thenCompose(infillTokens -> {
                    List<CompletableFuture<GenerateRequest>> prompts = new ArrayList<>();
                    for (int i = 0; i <= request.prompts().others().size(); i++) {
                        prompts.add(apply(request.generate(i), fillInMiddle, caller, infillTokens));
                    }
                    return TokenizerClient.allOf(prompts);
                })
                .thenApply(request::withInfillPrompts);
    }

    /** False if the model has no FIM tokens, or cannot be asked. The first call may load it. */
    CompletableFuture<Boolean> isSupported(String modelId, Caller caller) {
        return infillTokensOf(modelId, caller).handle((_, failure) -> failure == null);
    }

    private CompletableFuture<InfillTokens> infillTokensOf(String model, Caller caller) {
        Optional<InfillTokens> cached = tokensByModel.get(model);
        return (cached == null ? detect(model, caller) : CompletableFuture.completedFuture(cached))
                .thenApply(infillTokens ->
                        infillTokens.orElseThrow(() ->
                                new InvalidRequestException(
                                        FillInMiddle.SUFFIX_FIELD,
                                        "%s was not trained for fill-in-the-middle; leave out the suffix, or"
                                                        .formatted(model)
                                                + " use a code model that supports it.")));
    }

    private CompletableFuture<Optional<InfillTokens>> detect(String model, Caller caller) {
        return TokenizerClient.allOf(
                        KNOWN_MARKERS.stream()
                                .map(markers -> tokenize(model, caller, markers.text(), true))
                                .toList())
                .thenApply(tokenized -> {
                    Optional<InfillTokens> infillTokens = firstSingleTokenMatch(tokenized);
                    tokensByModel.put(model, infillTokens);
                    return infillTokens;
                });
    }

    /** Returns the first family whose markers are each a single token. */
    private static Optional<InfillTokens> firstSingleTokenMatch(List<List<Integer>> tokenized) {
        for (int i = 0; i < tokenized.size(); i++) {
            List<Integer> tokens = tokenized.get(i);
            int bosCount = tokens.size() - KNOWN_MARKERS.get(i).count();
            if (bosCount == 0 || bosCount == 1) {
                return Optional.of(
                        new InfillTokens(
                                KNOWN_MARKERS.get(i),
                                tokens.subList(0, bosCount),
                                tokens.subList(bosCount, tokens.size())));
            }
        }
        return Optional.empty();
    }

    private CompletableFuture<GenerateRequest> apply(
            GenerateRequest request,
            FillInMiddle fillInMiddle,
            Caller caller,
            InfillTokens infillTokens) {
        if (request.hasTokens()) {
            throw new InvalidRequestException(
                    "prompt", "prompt must be a string when a suffix is given.");
        }
        String model = request.getModel();
        StringBuilder files = new StringBuilder();
        for (FillInMiddle.ContextFile file : fillInMiddle.files()) {
            files.append("--- %s ---\n%s\n\n".formatted(file.name(), file.text()));
        }
        return TokenizerClient.allOf(
                        List.of(
                                tokenize(model, caller, files.toString(), false),
                                tokenize(model, caller, request.getPrompt(), false),
                                tokenize(model, caller, fillInMiddle.suffix(), false),
                                tokenize(model, caller, fillInMiddle.completionPrefix(), false)))
                .thenApply(tokenized -> {
                    List<Integer> markers = infillTokens.tokens();
                    TokenList.Builder prompts =
                            TokenList.newBuilder().addAllTokens(infillTokens.bos());
                    prompts.addAllTokens(tokenized.getFirst());
                    if (infillTokens.markers().middle().isEmpty()) {
                        prompts.addTokens(markers.get(1)).addAllTokens(tokenized.get(2));
                        prompts.addTokens(markers.get(0)).addAllTokens(tokenized.get(1));
                    } else {
                        prompts.addTokens(markers.get(0)).addAllTokens(tokenized.get(1));
                        prompts.addTokens(markers.get(1)).addAllTokens(tokenized.get(2));
                        prompts.addTokens(markers.get(2));
                    }
                    prompts.addAllTokens(tokenized.get(3));
                    return request.toBuilder().setTokens(prompts).build();
                });
    }

    /** Tokenizes a text; if {@code special}, also parses special tokens and adds BOS. */
    private CompletableFuture<List<Integer>> tokenize(
            String model, Caller caller, String text, boolean special) {
        if (text.isEmpty()) {
            return CompletableFuture.completedFuture(List.of());
        }
        TokenizeRequest.Builder request =
                TokenizeRequest.newBuilder()
                        .setText(text)
                        .setAddSpecial(special)
                        .setParseSpecial(special);
        return tokenizer
                .tokenize(model, caller, request)
                .thenApply(reply -> {
                    if (reply.hasProblem()) {
                        throw new InvalidRequestException(Wire.fromWire(reply.getProblem()));
                    }
                    return reply.getTokensList();
                });
    }
}
