package coop.sahkar.coordinator.gateway;

import static java.util.concurrent.CompletableFuture.completedFuture;

import coop.sahkar.coordinator.accounts.Caller;
import coop.sahkar.coordinator.routing.RouteResult;
import coop.sahkar.proto.Limits;
import coop.sahkar.proto.Problem;
import coop.sahkar.proto.Wire;
import coop.sahkar.proto.v1.GenerateRequest;
import coop.sahkar.proto.v1.TokenList;
import coop.sahkar.proto.v1.TokenizeReply;
import coop.sahkar.proto.v1.TokenizeRequest;
import java.util.List;
import java.util.concurrent.CompletableFuture;

/**
 * Truncates a request to the model's context, by bisecting over the {@link Truncation} strategies
 * while a head counts the tokens. A request that no strategy makes fit is left as it is, and the
 * head refuses it.
 */
final class ContextTruncator {
    /** A truncated prompt leaves one in this many positions for the completion. */
    private static final int ANSWER_SHARE = 4;

    /** A prompt that fits by its bytes, with this much to spare for a template, is not counted. */
    private static final int MAX_TEMPLATE_TOKENS = 4096;

    /** The begin-of-text token and the three fill-in-middle markers, and slack for the seam. */
    private static final int FILL_IN_TOKENS = 8;

    /** A text of this many characters is within {@link Limits#MAX_TOKENIZE_BYTES}. */
    private static final int MAX_TOKENIZE_CHARS = Limits.MAX_TOKENIZE_BYTES / 3;

    private static final int TOO_LONG = Integer.MAX_VALUE;

    private final GenerationRunner runner;
    private final TokenizerClient heads;

    ContextTruncator(GenerationRunner runner) {
        this.runner = runner;
        this.heads = new TokenizerClient(runner);
    }

    /**
     * The request, truncated if it is too long. If no head can count tokens, a request that
     * probably fits is returned, and any other fails with a {@link InvalidRequestException} that
     * says why.
     */
    CompletableFuture<OpenAiRequest> request(OpenAiRequest request, Caller caller) {
        GenerateRequest generate = request.generate();
        int context = runner.contextLength(heads.modelId(generate.getModel()), caller);
        if (context == 0
                || (request.prompts().gap() == null
                        && RequestRules.promptBound(generate) + MAX_TEMPLATE_TOKENS < context)) {
            return completedFuture(request);
        }
        // In a full pool, one that fits by its bytes waits later, where its stream gets
        // keep-alives.
        CompletableFuture<RouteResult> routed =
                RequestRules.promptBound(generate) < context
                        ? completedFuture(heads.draw(generate.getModel()))
                        : heads.awaitRoute(generate.getModel(), caller.account());
        return routed.thenCompose(route -> new Search(route, request, context).run())
                .exceptionally(thrown -> {
                    Problem problem = InvalidRequestException.of(thrown);
                    if (RequestRules.likelyPrompt(generate) < context) {
                        return request;
                    }
                    throw new InvalidRequestException(problem);
                });
    }

    /** Finds the least truncated form of one request that fits. */
    private final class Search {
        private final RouteResult route;
        private final OpenAiRequest original;
        private final int context;

        Search(RouteResult route, OpenAiRequest original, int context) {
            this.route = route;
            this.original = original;
            this.context = context;
        }

        CompletableFuture<OpenAiRequest> run() {
            return count(original)
                    .thenCompose(tokens ->
                            tokens < context
                                    ? completedFuture(original)
                                    : firstSufficient(Truncation.strategies(original, context)));
        }

        private CompletableFuture<OpenAiRequest> firstSufficient(
                List<Truncation.Strategy> strategies) {
            if (strategies.isEmpty()) {
                return completedFuture(original);
            }
            Truncation.Strategy strategy = strategies.getFirst();
            return count(strategy.shortened().apply(strategy.maxLevel()))
                    .thenCompose(shortest ->
                            shortest < context
                                    ? bisect(strategy, 0, strategy.maxLevel(), target(shortest))
                                    : firstSufficient(strategies.subList(1, strategies.size())));
        }

        /** Where the completion cannot have its share, it gets half of what is left. */
        private int target(int shortest) {
            int usual = context - context / ANSWER_SHARE;
            return shortest <= usual ? usual : (shortest + context) / 2;
        }

        /** Level {@code high} is known to meet the target. */
        private CompletableFuture<OpenAiRequest> bisect(
                Truncation.Strategy strategy, int low, int high, int target) {
            if (low == high) {
                return completedFuture(strategy.shortened().apply(high));
            }
            int middle = (low + high) / 2;
            return count(strategy.shortened().apply(middle))
                    .thenCompose(tokens ->
                            tokens <= target
                                    ? bisect(strategy, low, middle, target)
                                    : bisect(strategy, middle + 1, high, target));
        }

        /** An input beyond the limits of the head or of its template counts as too long. */
        private CompletableFuture<Integer> count(OpenAiRequest request) {
            GenerateRequest generate = request.generate();
            FillInMiddle gap = request.prompts().gap();
            TokenizeRequest.Builder question =
                    generate.hasChat()
                            ? TokenizeRequest.newBuilder().setChat(generate.getChat())
                            : TokenizeRequest.newBuilder()
                                    .setText(
                                            generate.getPrompt()
                                                    + (gap == null ? "" : gap.behind()))
                                    .setAddSpecial(true)
                                    .setParseSpecial(gap == null);
            if (question.build().getSerializedSize() > Limits.MAX_TOKENIZE_BYTES
                    || generate.getChat().getMessagesCount() > Limits.MAX_CHAT_MESSAGES) {
                return completedFuture(TOO_LONG);
            }
            return heads.tokenize(route, question)
                    .thenApply(reply -> {
                        if (!reply.hasProblem()) {
                            return reply.getTokensCount() + (gap == null ? 0 : FILL_IN_TOKENS);
                        }
                        Problem problem = Wire.fromWire(reply.getProblem());
                        if (problem.kind() != Problem.Kind.INVALID_REQUEST) {
                            throw new InvalidRequestException(problem);
                        }
                        return TOO_LONG;
                    });
        }
    }

    /** Texts to embed with one model, each cut at the end to the tokens that fit. */
    CompletableFuture<List<GenerateRequest>> texts(List<GenerateRequest> texts, Caller caller) {
        String model = heads.modelId(texts.getFirst().getModel());
        int context = runner.contextLength(model, caller);
        if (context == 0 || texts.stream().allMatch(text -> surelyFits(text, context))) {
            return completedFuture(texts);
        }
        return heads.awaitRoute(model, caller.account())
                .thenCompose(route ->
                        TokenizerClient.all(
                                texts.stream().map(text -> text(route, text, context)).toList()));
    }

    private static boolean surelyFits(GenerateRequest text, int context) {
        return RequestRules.promptBound(text) + 2 <= context;
    }

    private CompletableFuture<GenerateRequest> text(
            RouteResult route, GenerateRequest request, int context) {
        if (surelyFits(request, context)) {
            return completedFuture(request);
        }
        String start = Truncation.start(request.getPrompt(), MAX_TOKENIZE_CHARS);
        return heads.tokenize(
                        route, TokenizeRequest.newBuilder().setText(start).setAddSpecial(true))
                .thenApply(reply ->
                        cut(request.toBuilder().setPrompt(start).build(), reply, context - 1));
    }

    private static GenerateRequest cut(GenerateRequest request, TokenizeReply reply, int most) {
        return reply.hasProblem() || reply.getTokensCount() <= most
                ? request
                : request.toBuilder()
                        .setTokens(
                                TokenList.newBuilder()
                                        .addAllTokens(reply.getTokensList().subList(0, most)))
                        .build();
    }
}
