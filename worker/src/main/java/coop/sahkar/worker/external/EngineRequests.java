package coop.sahkar.worker.external;

import coop.sahkar.proto.CallSyntax;
import coop.sahkar.proto.Limits;
import coop.sahkar.proto.Problem;
import coop.sahkar.proto.v1.GenerateRequest;
import coop.sahkar.worker.external.api.CompletionRequest;
import coop.sahkar.worker.headservice.PreparedRequest;
import coop.sahkar.worker.llama.sampling.ReasoningTracker;
import coop.sahkar.worker.prompt.ChatDetokenizers;
import coop.sahkar.worker.prompt.RejectedRequestException;
import coop.sahkar.worker.stage.Sampling;
import java.util.Optional;
import java.util.stream.IntStream;

/** Decides whether an engine can serve a request exactly as it was asked. */
final class EngineRequests {
    private EngineRequests() {}

    /**
     * Returns the sampling with which the engine serves a request. It lacks the grammar of optional
     * tool calls if the engine takes none; the calls are then only parsed.
     *
     * @throws RejectedRequestException with the name of what the engine lacks
     */
    static Sampling accept(
            GenerateRequest asked, PreparedRequest request, OpenModel model, String product)
            throws RejectedRequestException {
        Sampling sampling = request.sampling();
        int[] tokens =
                IntStream.concat(IntStream.of(request.prompt()), IntStream.of(request.committed()))
                        .toArray();
        if (IntStream.of(tokens).anyMatch(id -> id < 0 || id >= model.vocabulary().size())) {
            throw new RejectedRequestException(
                    Problem.inField("prompt", "The prompt has a token that the model lacks."));
        }
        CompletionRequest completion =
                model.request(tokens, request.maxTokens(), sampling, asked.getGrammarSchema());
        if (!model.completer().takesTokens()
                && !model.codec().keepsMarkers(tokens, completion.text())) {
            throw rejected("messages", product, "would read text in the prompt as a control token");
        }
        boolean hasTools = asked.getChat().getToolsCount() > 0;
        if (asked.hasChat()
                && !model.completer().returnsControlTokens()
                && ChatDetokenizers.readsControlTokens(
                        model.template(), model.vocabulary(), hasTools)) {
            throw rejected(
                    hasTools ? "tools" : "messages",
                    product,
                    "may drop the control tokens that delimit this model's reasoning or tool calls");
        }
        if (request.committed().length > 0 && hasBegunGrammar(request, tokens, model)) {
            throw rejected("response_format", product, "cannot resume a constrained response");
        }
        if (CallSyntax.allowsText(sampling.grammar())
                && model.completer().unsupported(completion).isPresent()) {
            sampling = sampling.toBuilder().grammar("").build();
            completion =
                    new CompletionRequest(
                            tokens, completion.text(), request.maxTokens(), sampling, "");
        }
        Optional<String> lacking = lackedByAll(sampling);
        lacking = lacking.isPresent() ? lacking : model.completer().unsupported(completion);
        if (lacking.isPresent()) {
            String field =
                    hasTools && lacking.get().equals("grammar") ? "tool_choice" : lacking.get();
            throw rejected(
                    field, product, "cannot serve this request because of \"%s\"".formatted(field));
        }
        return sampling;
    }

    /** True if the grammar allows no free text. */
    static boolean isStrict(Sampling sampling) {
        return !sampling.grammar().isEmpty() && !CallSyntax.allowsText(sampling.grammar());
    }

    /**
     * Follows the reasoning, if the worker must end it or start the grammar after it. A grammar
     * that covers the whole output allows no reasoning.
     */
    static Optional<ReasoningTracker> tracker(
            Sampling sampling, int promptTokens, OpenModel model) {
        return limit(sampling)
                .map(limit ->
                        new ReasoningTracker(
                                limit, promptTokens, model.vocabulary()::pieceWithSpecial));
    }

    private static Optional<Sampling.ReasoningLimit> limit(Sampling sampling) {
        return Optional.ofNullable(sampling.reasoningLimit())
                .filter(limit ->
                        isStrict(sampling)
                                ? limit.deferredGrammar() != null
                                : limit.tokens() < Limits.MAX_POSITIONS);
    }

    /** An engine applies a grammar from its first token, so it cannot continue within one. */
    private static boolean hasBegunGrammar(PreparedRequest request, int[] tokens, OpenModel model) {
        Optional<ReasoningTracker> tracker =
                tracker(request.sampling(), request.prompt().length, model);
        tracker.ifPresent(found -> found.advanceTo(tokens.length, tokens));
        return isStrict(request.sampling())
                && tracker.map(found ->
                                !found.awaitsStrictGrammar()
                                        && found.grammarPosition() < tokens.length)
                        .orElse(true);
    }

    private static Optional<String> lackedByAll(Sampling sampling) {
        Sampling.ReasoningLimit limit = sampling.reasoningLimit();
        if (sampling.embedding()) {
            return Optional.of("embeddings");
        } else if (!sampling.forced().tokens().isEmpty()) {
            return Optional.of("echo");
        } else if (sampling.logprobs() > 0 && limit(sampling).isPresent()) {
            return Optional.of("logprobs"); // the worker's own tokens have none
        }
        boolean reasonsInGrammar =
                limit != null
                        && limit(sampling).isEmpty()
                        && isStrict(sampling)
                        && (limit.openAt() > 0 || sampling.grammar().contains(limit.startTag()));
        return reasonsInGrammar ? Optional.of("reasoning_budget") : Optional.empty();
    }

    static RejectedRequestException rejected(String field, String product, String reason) {
        return new RejectedRequestException(
                Problem.inField(
                        field,
                        "A donor's %s serves this model, and it %s. Change the request, or use a model that workers serve as layers."
                                .formatted(product, reason)));
    }
}
