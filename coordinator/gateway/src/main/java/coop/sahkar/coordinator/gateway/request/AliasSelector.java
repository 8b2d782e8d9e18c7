package coop.sahkar.coordinator.gateway.request;

import static java.util.concurrent.CompletableFuture.completedFuture;

import coop.sahkar.coordinator.accounts.Caller;
import coop.sahkar.coordinator.gateway.core.ModelResolver;
import coop.sahkar.coordinator.gateway.core.RequestRules;
import coop.sahkar.coordinator.gateway.generation.GenerationRunner;
import coop.sahkar.coordinator.gateway.generation.TokenizerClient;
import coop.sahkar.coordinator.routing.RouteResult;
import coop.sahkar.coordinator.state.ModelTask;
import coop.sahkar.proto.Capabilities;
import coop.sahkar.proto.ModelDefaults;
import coop.sahkar.proto.Wire;
import coop.sahkar.proto.v1.ChatMessage;
import coop.sahkar.proto.v1.GenerateRequest;
import coop.sahkar.proto.v1.ModelDefaultsStatus;
import coop.sahkar.proto.v1.ModelStatus;
import coop.sahkar.proto.v1.TokenizeRequest;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.function.Function;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;

/**
 * Selects the model for a request to an alias of several models: the first that can serve that
 * request, with those that can run now before the others. Every request then gets its model's
 * defaults. Thread-safe.
 *
 * <p>Only a head has the chat template and the tokenizer, so a loaded model's head is asked to
 * count the prompt. A load takes minutes, so for any other model the length is estimated: by a
 * loaded model of the alias, or else from the bytes.
 */
public final class AliasSelector {
    private final GenerationRunner runner;
    private final ModelResolver models;
    private final TokenizerClient tokenizer;
    private final InfillPrompter infill;

    public AliasSelector(GenerationRunner runner, InfillPrompter infill) {
        this.runner = runner;
        this.models = runner.models();
        this.tokenizer = new TokenizerClient(runner);
        this.infill = infill;
    }

    /**
     * Returns the request with the selected model's name and defaults.
     *
     * @param dialect the API's own defaults, which rank below the model's
     */
    public CompletableFuture<OpenAiRequest> select(
            OpenAiRequest request, Caller caller, ModelDefaults dialect) {
        List<GenerateRequest> prompts = new ArrayList<>(List.of(request.generate()));
        prompts.addAll(request.prompts().others());
        GenerateRequest longest =
                Collections.max(prompts, Comparator.comparingLong(RequestRules::maxPromptTokens));
        return selectName(longest, request.prompts().fillInMiddle(), caller)
                .thenApply(name -> applyDefaults(request.withModel(name), dialect));
    }

    private OpenAiRequest applyDefaults(OpenAiRequest selected, ModelDefaults dialect) {
        return selected.mapPrompts(defaults(selected.generate(), dialect)::apply);
    }

    /**
     * Returns a gRPC request with the selected model's name and defaults.
     *
     * @throws InvalidRequestException see {@link ModelResolver#resolveFixed}
     */
    public CompletableFuture<GenerateRequest> select(GenerateRequest request, Caller caller) {
        return selectName(request, null, caller)
                .thenApply(name -> request.toBuilder().setModel(name).build())
                .thenApply(selected -> defaults(selected, ModelDefaults.NONE).apply(selected));
    }

    /** A resumed generation keeps the defaults that it began with. */
    private SamplingDefaults defaults(GenerateRequest request, ModelDefaults dialect) {
        ModelDefaultsStatus status =
                runner.pool().defaults(models.resolveId(request.getModel()).orElse(""));
        ModelDefaults model =
                request.hasResume()
                        ? ModelDefaults.parse(request.getResume().getPoint().getDefaults())
                        : ModelDefaults.of(status.getValuesMap());
        return new SamplingDefaults(model, dialect, status);
    }

    private CompletableFuture<String> selectName(
            GenerateRequest request, @Nullable FillInMiddle fillInMiddle, Caller caller) {
        String name = request.getModel();
        Predicate<ModelTask> suits = task -> RequestRules.checkTask(request, task) == null;
        if (request.hasBatch() || request.getSampling().getEmbedding()) {
            return completedFuture(models.resolveFixed(name, suits));
        }
        List<String> names = models.aliasModels(name);
        List<ModelStatus> listed = models.published(names);
        if (names.size() < 2 || listed.isEmpty()) {
            return completedFuture(name);
        }
        List<ModelStatus> candidates =
                narrow(listed, model -> suits.test(runner.pool().task(model.getModelId())));
        if (Capabilities.hasImages(request.getChat())) {
            candidates = narrow(candidates, ModelStatus::getVision);
        }
        candidates =
                candidates.stream()
                        .sorted(Comparator.comparing(model -> !ModelResolver.canRun(model)))
                        .toList();
        // If none can serve it, the longest context truncates least, or reports the real limit.
        ModelStatus longest =
                Collections.max(
                        narrow(candidates, ModelResolver::canRun),
                        Comparator.comparingInt(
                                model -> runner.contextLength(model.getModelId(), caller)));
        Optional<ModelStatus> loaded =
                candidates.stream().filter(ModelStatus::getReady).findFirst();
        CompletableFuture<ModelStatus> selected =
                candidates.size() == 1
                        ? completedFuture(longest)
                        : first(
                                candidates,
                                model ->
                                        canServe(
                                                model,
                                                model.getReady() ? model : loaded.orElse(model),
                                                request,
                                                fillInMiddle,
                                                caller),
                                longest);
        return selected.thenApply(models::shortId);
    }

    /** Keeps the matching models; all if none matches, so that one of them reports the error. */
    private static List<ModelStatus> narrow(List<ModelStatus> models, Predicate<ModelStatus> test) {
        List<ModelStatus> matching = models.stream().filter(test).toList();
        return matching.isEmpty() ? models : matching;
    }

    private static CompletableFuture<ModelStatus> first(
            List<ModelStatus> models,
            Function<ModelStatus, CompletableFuture<Boolean>> test,
            ModelStatus fallback) {
        if (models.isEmpty()) {
            return completedFuture(fallback);
        }
        return test.apply(models.getFirst())
                .thenCompose(passes ->
                        passes
                                ? completedFuture(models.getFirst())
                                : first(models.subList(1, models.size()), test, fallback));
    }

    /** The head of {@code counter}, if that is loaded, counts the prompt. */
    private CompletableFuture<Boolean> canServe(
            ModelStatus model,
            ModelStatus counter,
            GenerateRequest request,
            @Nullable FillInMiddle fillInMiddle,
            Caller caller) {
        if (fillInMiddle == null) {
            return acceptsPrompt(model, counter, request, caller);
        }
        StringBuilder text =
                new StringBuilder(request.getPrompt())
                        .append(fillInMiddle.suffix())
                        .append(fillInMiddle.completionPrefix());
        fillInMiddle.files().forEach(file -> text.append(file.text()));
        return acceptsPrompt(
                        model,
                        counter,
                        request.toBuilder().setPrompt(text.toString()).build(),
                        caller)
                .thenCompose(accepts ->
                        accepts
                                ? infill.isSupported(model.getModelId(), caller)
                                : completedFuture(false));
    }

    private CompletableFuture<Boolean> acceptsPrompt(
            ModelStatus model, ModelStatus counter, GenerateRequest request, Caller caller) {
        int context = runner.contextLength(model.getModelId(), caller);
        if (request.hasTokens()) {
            return completedFuture(request.getTokens().getTokensCount() < context);
        }
        int estimate = RequestRules.estimatePromptTokens(request);
        if (!counter.getReady()) {
            return completedFuture(estimate < context);
        }
        // Images are not decoded yet, so their tokens are estimated.
        GenerateRequest.Builder text = request.toBuilder();
        TokenizeRequest.Builder count = TokenizeRequest.newBuilder();
        if (request.hasChat()) {
            text.getChatBuilder()
                    .getMessagesBuilderList()
                    .forEach(ChatMessage.Builder::clearImages);
            count.setChat(text.getChat());
        } else {
            count.setText(request.getPrompt()).setAddSpecial(true);
        }
        int imageTokens = estimate - RequestRules.estimatePromptTokens(text.build());
        RouteResult route =
                tokenizer.selectRoute(counter.getModelId(), caller.servedBy(), request.getChat());
        return tokenizer
                .tokenize(route, count)
                .thenApply(reply -> {
                    if (!reply.hasProblem()) {
                        return reply.getTokensCount() + imageTokens < context;
                    }
                    return switch (Wire.fromWire(reply.getProblem()).kind()) {
                        case INVALID_REQUEST, CONTEXT_LENGTH_EXCEEDED, MODEL_INCOMPLETE ->
                                !model.getReady() && estimate < context;
                        default -> estimate < context;
                    };
                });
    }
}
