package coop.sahkar.coordinator.gateway;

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
 * Writes a text with a gap the way that its model was trained to fill it in: with control tokens
 * before the gap's beginning, before its end, and where the answer goes. Which those are tells a
 * head, which cuts only their text into single tokens.
 */
final class InfillPrompter {
    /**
     * The control tokens of a family of models.
     *
     * @param before stands before the text that the gap follows
     * @param behind stands before the text that follows the gap
     * @param answer stands before the answer; empty where the text before the gap comes last
     */
    private record Markers(String before, String behind, String answer) {
        String text() {
            return before + behind + answer;
        }

        int count() {
            return answer.isEmpty() ? 2 : 3;
        }
    }

    private static final List<Markers> KNOWN =
            List.of(
                    new Markers("<|fim_prefix|>", "<|fim_suffix|>", "<|fim_middle|>"),
                    new Markers("<fim_prefix>", "<fim_suffix>", "<fim_middle>"),
                    new Markers("<fim-prefix>", "<fim-suffix>", "<fim-middle>"),
                    new Markers("<｜fim▁begin｜>", "<｜fim▁hole｜>", "<｜fim▁end｜>"),
                    new Markers("<|code_prefix|>", "<|code_suffix|>", "<|code_middle|>"),
                    new Markers("▁<PRE>", "▁<SUF>", "▁<MID>"),
                    new Markers("[PREFIX]", "[SUFFIX]", ""));

    private final TokenizerClient heads;

    /** By the ids of models, which their vocabularies are part of; empty for those without. */
    private final Map<String, Optional<InfillTokens>> found = new ConcurrentHashMap<>();

    InfillPrompter(TokenizerClient heads) {
        this.heads = heads;
    }

    /** A model's control tokens for this, and what begins a text. */
    private record InfillTokens(Markers marks, List<Integer> begin, List<Integer> tokens) {}

    /**
     * The request with each prompt in its model's tokens; completes with a {@link
     * InvalidRequestException} where the model cannot fill in.
     */
    CompletableFuture<OpenAiRequest> filled(OpenAiRequest request, FillInMiddle gap) {
        String model = request.generate().getModel();
        return known(model)
                .thenCompose(known -> {
                    List<CompletableFuture<GenerateRequest>> all = new ArrayList<>();
                    for (int i = 0; i <= request.prompts().others().size(); i++) {
                        all.add(filled(request.generate(i), gap, known));
                    }
                    return TokenizerClient.all(all);
                })
                .thenApply(request::filled);
    }

    private CompletableFuture<InfillTokens> known(String model) {
        Optional<InfillTokens> before = found.get(model);
        return (before == null ? look(model) : CompletableFuture.completedFuture(before))
                .thenApply(known ->
                        known.orElseThrow(() ->
                                new InvalidRequestException(
                                        FillInMiddle.BEHIND,
                                        "%s was not trained to fill in; leave out what stands behind the gap, or"
                                                        .formatted(model)
                                                + " ask a model for code that was.")));
    }

    private CompletableFuture<Optional<InfillTokens>> look(String model) {
        return TokenizerClient.all(
                        KNOWN.stream().map(marks -> cut(model, marks.text(), true)).toList())
                .thenApply(texts -> {
                    Optional<InfillTokens> known = single(texts);
                    found.put(model, known);
                    return known;
                });
    }

    /** The first marks that each are one token. */
    private static Optional<InfillTokens> single(List<List<Integer>> texts) {
        for (int i = 0; i < texts.size(); i++) {
            List<Integer> tokens = texts.get(i);
            int begin = tokens.size() - KNOWN.get(i).count();
            if (begin == 0 || begin == 1) {
                return Optional.of(
                        new InfillTokens(
                                KNOWN.get(i),
                                tokens.subList(0, begin),
                                tokens.subList(begin, tokens.size())));
            }
        }
        return Optional.empty();
    }

    private CompletableFuture<GenerateRequest> filled(
            GenerateRequest request, FillInMiddle gap, InfillTokens known) {
        if (request.hasTokens()) {
            throw new InvalidRequestException(
                    "prompt", "prompt must be a text where there is a suffix.");
        }
        String model = request.getModel();
        StringBuilder files = new StringBuilder();
        for (FillInMiddle.ContextFile file : gap.files()) {
            files.append("--- %s ---\n%s\n\n".formatted(file.name(), file.text()));
        }
        return TokenizerClient.all(
                        List.of(
                                cut(model, files.toString(), false),
                                cut(model, request.getPrompt(), false),
                                cut(model, gap.behind(), false),
                                cut(model, gap.begun(), false)))
                .thenApply(texts -> {
                    List<Integer> marks = known.tokens();
                    TokenList.Builder all = TokenList.newBuilder().addAllTokens(known.begin());
                    all.addAllTokens(texts.getFirst());
                    if (known.marks().answer().isEmpty()) {
                        all.addTokens(marks.get(1)).addAllTokens(texts.get(2));
                        all.addTokens(marks.get(0)).addAllTokens(texts.get(1));
                    } else {
                        all.addTokens(marks.get(0)).addAllTokens(texts.get(1));
                        all.addTokens(marks.get(1)).addAllTokens(texts.get(2));
                        all.addTokens(marks.get(2));
                    }
                    all.addAllTokens(texts.get(3));
                    return request.toBuilder().setTokens(all).build();
                });
    }

    /** A text's tokens; with markup also those that stand for its control tokens, and begin it. */
    private CompletableFuture<List<Integer>> cut(String model, String text, boolean markup) {
        if (text.isEmpty()) {
            return CompletableFuture.completedFuture(List.of());
        }
        TokenizeRequest.Builder asked =
                TokenizeRequest.newBuilder()
                        .setText(text)
                        .setAddSpecial(markup)
                        .setParseSpecial(markup);
        return heads.tokenize(model, asked)
                .thenApply(reply -> {
                    if (reply.hasProblem()) {
                        throw new InvalidRequestException(Wire.fromWire(reply.getProblem()));
                    }
                    return reply.getTokensList();
                });
    }
}
