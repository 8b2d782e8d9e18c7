package coop.sahkar.coordinator.gateway.completion;

import com.linecorp.armeria.common.HttpResponse;
import com.linecorp.armeria.server.ServiceRequestContext;
import coop.sahkar.coordinator.accounts.Caller;
import coop.sahkar.coordinator.gateway.core.InvalidRequestException;
import coop.sahkar.coordinator.gateway.core.Sunset;
import coop.sahkar.coordinator.gateway.generation.GatewayMetrics;
import coop.sahkar.coordinator.gateway.generation.GenerationListener;
import coop.sahkar.coordinator.gateway.generation.GenerationRunner;
import coop.sahkar.coordinator.gateway.generation.TokenizerClient;
import coop.sahkar.coordinator.gateway.http.ServedByReader;
import coop.sahkar.coordinator.gateway.http.VisibilityPolicy;
import coop.sahkar.coordinator.gateway.image.ChatImages;
import coop.sahkar.coordinator.gateway.page.PageVisibility;
import coop.sahkar.coordinator.gateway.request.AliasSelector;
import coop.sahkar.coordinator.gateway.request.ContextTruncator;
import coop.sahkar.coordinator.gateway.request.FillInMiddle;
import coop.sahkar.coordinator.gateway.request.InfillPrompter;
import coop.sahkar.coordinator.gateway.request.OpenAiRequest;
import coop.sahkar.coordinator.gateway.request.PromptTokenizer;
import coop.sahkar.coordinator.limits.Workload;
import coop.sahkar.coordinator.state.WorkerRecord;
import coop.sahkar.proto.Problem;
import coop.sahkar.proto.v1.GenerateRequest;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.function.Function;
import java.util.function.IntFunction;
import java.util.function.UnaryOperator;
import org.jspecify.annotations.Nullable;

/**
 * Applies rate limits to a request, starts its generations and streams or buffers the response in
 * the format of its API.
 */
public final class CompletionDispatcher {
    private final GenerationRunner runner;
    private final RateLimiter rateLimiter;
    private final ChatImages images;
    private final GatewayMetrics metrics;
    private final boolean exposeRoutes;
    private final VisibilityPolicy viewers;
    private final InfillPrompter fillIn;
    private final PromptTokenizer promptTokenizer;
    private final AliasSelector aliases;
    private final ContextTruncator truncator;
    private final RecentResponses responses;

    public CompletionDispatcher(
            GenerationRunner runner,
            RateLimiter rateLimiter,
            ChatImages images,
            GatewayMetrics metrics,
            boolean exposeRoutes,
            VisibilityPolicy viewers) {
        this.runner = runner;
        this.rateLimiter = rateLimiter;
        this.images = images;
        this.metrics = metrics;
        this.exposeRoutes = exposeRoutes;
        this.viewers = viewers;
        this.fillIn = new InfillPrompter(new TokenizerClient(runner));
        this.promptTokenizer = new PromptTokenizer(new TokenizerClient(runner));
        this.aliases = new AliasSelector(runner, fillIn);
        this.truncator = new ContextTruncator(runner);
        this.responses = new RecentResponses(runner.pool());
    }

    public GenerationRunner runner() {
        return runner;
    }

    /** Maps worker ids to the names shown to this caller; null if routes are hidden. */
    public @Nullable UnaryOperator<String> workerNames(Caller caller) {
        PageVisibility visibility = viewers.visibility(caller);
        return exposeRoutes ? id -> viewers.names().displayName(id, visibility) : null;
    }

    /** Like {@link #workerNames}, but to a machine's own name if the caller may see it. */
    public UnaryOperator<String> machineNames(Caller caller) {
        PageVisibility visibility = viewers.visibility(caller);
        return id -> {
            WorkerRecord worker =
                    visibility == PageVisibility.NAMES
                            ? runner.pool()
                                    .accessControl()
                                    .accounts()
                                    .localState()
                                    .workers()
                                    .get(id)
                            : null;
            return worker == null || worker.name().isEmpty()
                    ? viewers.names().displayName(id, visibility)
                    : worker.name();
        };
    }

    public ChatImages images() {
        return images;
    }

    public AliasSelector aliases() {
        return aliases;
    }

    public RecentResponses responses() {
        return responses;
    }

    public RateLimiter rateLimiter() {
        return rateLimiter;
    }

    /**
     * Starts a request.
     *
     * @param caller the account used for rate limits and fair queuing
     */
    public HttpResponse start(OpenAiRequest original, ApiFormat format, Caller caller) {
        return withPixels(original, format, decoded -> startDecoded(decoded, format, caller));
    }

    private HttpResponse withPixels(
            OpenAiRequest request, ApiFormat format, Function<OpenAiRequest, HttpResponse> next) {
        GenerateRequest generate = request.generate();
        if (ChatImages.count(generate.getChat()) == 0) {
            return next.apply(request);
        }
        String field = format.historyField();
        return HttpResponse.of(
                images.decode(
                                ServiceRequestContext.current(),
                                generate.getModel(),
                                generate.getChat(),
                                field)
                        .thenApply(chat -> {
                            boolean replaced =
                                    ChatImages.count(chat) < ChatImages.count(generate.getChat());
                            return request.withInput(generate.toBuilder().setChat(chat).build())
                                    .withAdjusted(replaced ? List.of(field) : List.of());
                        })
                        .thenApply(next)
                        .exceptionally(thrown ->
                                format.errorResponse(InvalidRequestException.unwrap(thrown))));
    }

    private HttpResponse startDecoded(OpenAiRequest original, ApiFormat format, Caller caller) {
        String model = runner.models().resolveId(original.generate().getModel()).orElse("");
        OpenAiRequest resolved = original.withModel(model);
        FillInMiddle fillInMiddle = original.prompts().fillInMiddle();
        if (fillInMiddle != null || PromptTokenizer.isNeeded(resolved)) {
            CompletableFuture<OpenAiRequest> tokenized =
                    fillInMiddle == null
                            ? promptTokenizer.apply(resolved, caller)
                            : fillIn.apply(resolved, fillInMiddle, caller);
            return HttpResponse.of(
                    tokenized
                            .thenApply(withTokens -> start(withTokens, format, caller))
                            .exceptionally(thrown ->
                                    format.errorResponse(InvalidRequestException.unwrap(thrown))));
        }
        OpenAiRequest request =
                resolved.clampToContext(runner.contextLength(model, caller))
                        .fitToWorkers(() -> runner.hasBaseLimits(model));
        CompletableFuture<HttpResponse> pending =
                rateLimiter
                        .acquire(caller, request, runner.cachedShare(caller, request.generate()))
                        .thenApply(decision ->
                                decision.headers()
                                        .applyTo(start(request, format, caller, decision)));
        return CompletionHeaders.withAdjusted(
                withServedBy(caller, withModelHeaders(request.generate(), pending)),
                request.adjusted());
    }

    /** Starts a request, truncated if it does not fit the model's context. */
    public HttpResponse startTruncating(OpenAiRequest original, ApiFormat format, Caller caller) {
        return withPixels(original, format, decoded -> truncateAndStart(decoded, format, caller));
    }

    private HttpResponse truncateAndStart(OpenAiRequest original, ApiFormat format, Caller caller) {
        return HttpResponse.of(
                truncator
                        .truncate(original, caller)
                        .thenApply(fitted ->
                                fitted.equals(original)
                                        ? original
                                        : fitted.withAdjusted(List.of(format.historyField())))
                        .thenApply(request -> startDecoded(request, format, caller))
                        .exceptionally(thrown ->
                                format.errorResponse(InvalidRequestException.unwrap(thrown))));
    }

    /** Says which workers a response may have reached, unless it says which it did reach. */
    public HttpResponse withServedBy(Caller caller, HttpResponse response) {
        String kind =
                runner.pool().standings().allowsGuests(caller.servedBy()) ? "anyone" : "members";
        return response.mapHeaders(headers ->
                headers.contains(ServedByReader.HEADER) || !headers.status().isSuccess()
                        ? headers
                        : headers.withMutations(all -> all.set(ServedByReader.HEADER, kind)));
    }

    /**
     * Adds the model id header, and the {@code Sunset} header if the model is scheduled for
     * withdrawal.
     */
    private HttpResponse withModelHeaders(
            GenerateRequest original, CompletableFuture<HttpResponse> pending) {
        HttpResponse response = pending.isDone() ? pending.join() : HttpResponse.of(pending);
        Optional<String> model = runner.models().resolveId(original.getModel());
        HttpResponse withModel =
                model.map(id ->
                                response.mapHeaders(headers ->
                                        headers.withMutations(
                                                h -> h.set(CompletionHeaders.MODEL, id))))
                        .orElse(response);
        return Sunset.addHeader(withModel, runner.pool().sunsetAtMillis(model.orElse("")));
    }

    private HttpResponse start(
            OpenAiRequest request, ApiFormat format, Caller caller, RateLimiter.Decision decision) {
        return switch (decision) {
            case RateLimiter.Decision.Rejected(Problem problem, var _) ->
                    format.errorResponse(problem);
            case RateLimiter.Decision.Granted(Permit permit, var _) ->
                    start(request, format, caller, permit);
        };
    }

    private HttpResponse start(
            OpenAiRequest request, ApiFormat format, Caller caller, Permit permit) {
        CompletionHeaders headers =
                new CompletionHeaders(
                        workerNames(caller),
                        format.historyField(),
                        request.generate().getReasoningBudget());
        String id = format.responseId().orElse(request.generate().getRequestId());
        UnaryOperator<GenerationListener> track = listener -> responses.track(caller, id, listener);
        if (request.stream()) {
            StreamedCompletion completion =
                    new StreamedCompletion(
                            format,
                            request.choices(),
                            format.timeouts(runner.timeouts()),
                            headers,
                            runner.time());
            start(
                    request,
                    caller,
                    permit,
                    completion.runs(),
                    choice -> track.apply(completion.choiceListener(choice)));
            return completion.response();
        }
        BufferedCompletion completion =
                new BufferedCompletion(format, runner.timeouts(), headers, runner.time());
        start(
                request,
                caller,
                permit,
                completion.runs(),
                _ -> track.apply(completion.addChoiceListener()));
        return completion.response();
    }

    /** Creates all listeners before the first run starts. */
    private void start(
            OpenAiRequest request,
            Caller caller,
            Permit permit,
            RunGroup runs,
            IntFunction<GenerationListener> choices) {
        Workload workload =
                request.stream() && request.choices() == 1 ? Workload.INTERACTIVE : Workload.BATCH;
        for (int i = 0; i < request.choices(); i++) {
            int choice = i;
            GenerateRequest choiceRequest = request.generate(i);
            runs.add(
                    permit.metered(choices.apply(i)),
                    listener ->
                            runner.start(
                                    choiceRequest,
                                    caller,
                                    workload,
                                    null,
                                    request.wrapListener(
                                            choice, metrics.measured(choiceRequest, listener))));
        }
        int tierLimit = caller.tier().concurrentSessions();
        runs.start(tierLimit == 0 ? request.choices() : tierLimit);
    }

    /**
     * Computes embeddings or rerank scores. All inputs count as one request against the rate
     * limits.
     *
     * @param formatResult builds the response for the result
     * @param formatError builds the response for an error
     */
    public HttpResponse startEmbeddings(
            List<GenerateRequest> texts,
            EmbeddingBatch.Extractor extractor,
            Caller caller,
            Function<EmbeddingBatch.Result, HttpResponse> formatResult,
            Function<Problem, HttpResponse> formatError) {
        CompletableFuture<HttpResponse> pending =
                rateLimiter
                        .acquireForInputs(caller, texts)
                        .thenApply(decision -> {
                            HttpResponse response =
                                    switch (decision) {
                                        case RateLimiter.Decision.Rejected(
                                                        Problem problem,
                                                        var _) ->
                                                formatError.apply(problem);
                                        case RateLimiter.Decision.Granted(Permit permit, var _) ->
                                                new EmbeddingBatch(
                                                                texts,
                                                                extractor,
                                                                (text, listener) ->
                                                                        startInput(
                                                                                text, caller,
                                                                                listener),
                                                                formatResult,
                                                                formatError,
                                                                permit::settleTokens)
                                                        .start();
                                    };
                            return decision.headers().applyTo(response);
                        });
        return withServedBy(caller, withModelHeaders(texts.getFirst(), pending));
    }

    private void startInput(GenerateRequest text, Caller caller, GenerationListener listener) {
        runner.start(text, caller, Workload.EMBEDDING, null, metrics.measured(text, listener));
    }
}
