package coop.sahkar.coordinator.gateway.completion;

import static java.util.concurrent.CompletableFuture.completedFuture;

import com.linecorp.armeria.common.HttpResponse;
import com.linecorp.armeria.server.ServiceRequestContext;
import coop.sahkar.coordinator.accounts.Caller;
import coop.sahkar.coordinator.gateway.core.InvalidRequestException;
import coop.sahkar.coordinator.gateway.core.RequestRules;
import coop.sahkar.coordinator.gateway.core.Sunset;
import coop.sahkar.coordinator.gateway.generation.GatewayMetrics;
import coop.sahkar.coordinator.gateway.generation.GenerationListener;
import coop.sahkar.coordinator.gateway.generation.GenerationRunner;
import coop.sahkar.coordinator.gateway.generation.TokenizerClient;
import coop.sahkar.coordinator.gateway.http.ApiDialect;
import coop.sahkar.coordinator.gateway.http.Callers;
import coop.sahkar.coordinator.gateway.http.ServedByReader;
import coop.sahkar.coordinator.gateway.http.VisibilityPolicy;
import coop.sahkar.coordinator.gateway.image.ChatImages;
import coop.sahkar.coordinator.gateway.page.PageVisibility;
import coop.sahkar.coordinator.gateway.request.AliasSelector;
import coop.sahkar.coordinator.gateway.request.ContextTruncator;
import coop.sahkar.coordinator.gateway.request.EchoResolver;
import coop.sahkar.coordinator.gateway.request.FillInMiddle;
import coop.sahkar.coordinator.gateway.request.InfillPrompter;
import coop.sahkar.coordinator.gateway.request.OpenAiRequest;
import coop.sahkar.coordinator.gateway.request.PromptTokenizer;
import coop.sahkar.coordinator.limits.Workload;
import coop.sahkar.coordinator.state.WorkerRecord;
import coop.sahkar.proto.ModelDefaults;
import coop.sahkar.proto.Problem;
import coop.sahkar.proto.v1.ChatImage;
import coop.sahkar.proto.v1.GenerateRequest;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.function.Function;
import java.util.function.IntFunction;
import java.util.function.Supplier;
import java.util.function.UnaryOperator;
import org.jspecify.annotations.Nullable;

/**
 * Takes a parsed request of any API through its steps, in the order of {@link #start}, and streams
 * or buffers the response in the format of that API.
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
    private final EchoResolver echoes;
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
        this.echoes =
                new EchoResolver(new TokenizerClient(runner), runner.pool()::defaultMaxTokens);
        this.truncator = new ContextTruncator(runner);
        this.responses = new RecentResponses(runner.pool(), runner.replayer());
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
     * A request as its API has parsed it.
     *
     * @param defaults the API's own defaults, which rank below the model's
     * @param truncates whether to truncate an input that does not fit the model's context
     * @param format creates the response's format, once the model is selected
     */
    public record Call(
            OpenAiRequest request,
            ModelDefaults defaults,
            boolean truncates,
            Function<OpenAiRequest, ApiFormat> format) {}

    /**
     * Starts a request. The rate limits come first, because every later step may occupy a worker or
     * the image decoder.
     */
    public HttpResponse start(Call parsed, ServiceRequestContext context) {
        Call call = ToolFallback.apply(parsed, context, runner.models());
        Caller caller = Callers.of(context);
        OpenAiRequest sent = call.request();
        HttpResponse response =
                admit(
                        rateLimiter.acquire(caller, demand(sent, caller), sent.stream()),
                        ApiDialect.of(context.path())::errorResponse,
                        permit -> prepareAndGenerate(call, caller, permit, context));
        // A response that waits long for its limits starts before the later steps add their
        // headers.
        return withServedBy(caller, CompletionHeaders.withAdjusted(response, sent.adjusted()));
    }

    private CompletableFuture<HttpResponse> prepareAndGenerate(
            Call call, Caller caller, Permit permit, ServiceRequestContext context) {
        return aliases.select(call.request(), caller, call.defaults())
                .thenCompose(request ->
                        request.prompts().echo()
                                ? echoes.resolve(request, caller)
                                : completedFuture(request))
                .thenCompose(selected -> {
                    ApiFormat format = call.format().apply(selected);
                    return decodeImages(selected, format, context)
                            .thenCompose(request ->
                                    call.truncates()
                                            ? truncate(request, format, caller)
                                            : completedFuture(request))
                            .thenApply(this::resolveModel)
                            .thenCompose(request -> fillInMiddle(request, caller))
                            .thenCompose(request ->
                                    PromptTokenizer.isNeeded(request)
                                            ? promptTokenizer.apply(request, caller)
                                            : completedFuture(request))
                            .thenApply(request -> generate(request, format, caller, permit));
                });
    }

    /** Runs a request's steps if its limits allow it, and reports what remains of them. */
    public HttpResponse admit(
            CompletableFuture<RateLimiter.Decision> admission,
            Function<Problem, HttpResponse> formatError,
            Function<Permit, CompletableFuture<HttpResponse>> steps) {
        return HttpResponse.of(
                admission.thenCompose(decision -> {
                    if (decision instanceof RateLimiter.Decision.Queued queued) {
                        return completedFuture(await(queued, formatError, steps));
                    }
                    return decision.proceed(steps)
                            .exceptionally(thrown ->
                                    formatError.apply(InvalidRequestException.unwrap(thrown)))
                            .thenApply(decision::withHeaders);
                }));
    }

    /** A request leaves its account's queue when its client disconnects. */
    private HttpResponse await(
            RateLimiter.Decision.Queued queued,
            Function<Problem, HttpResponse> formatError,
            Function<Permit, CompletableFuture<HttpResponse>> steps) {
        HttpResponse response =
                KeepAliveResponse.of(admit(queued.later(), formatError, steps), runner);
        var _ = response.whenComplete().whenComplete((_, _) -> queued.leave().run());
        return response;
    }

    private RateLimiter.Demand demand(OpenAiRequest request, Caller caller) {
        return demand(request.generate(), request.prompts().others(), request.choices(), caller);
    }

    /**
     * Estimates what a request will use. The cache index knows images by their pixels, so a chat
     * whose images are not decoded yet counts as cached until they are.
     */
    public RateLimiter.Demand demand(
            GenerateRequest first, List<GenerateRequest> others, int choices, Caller caller) {
        String model = runner.models().resolveId(first.getModel()).orElse("");
        int contextLength = runner.contextLength(model, caller);
        boolean undecoded =
                first.getChat().getMessagesList().stream()
                        .flatMap(message -> message.getImagesList().stream())
                        .anyMatch(ChatImage::hasFile);
        double cachedShare =
                !others.isEmpty() ? 0 : undecoded ? 1 : runner.cachedShare(caller, first);
        return new RateLimiter.Demand(
                RequestRules.clampToContext(first, contextLength),
                others,
                choices,
                contextLength,
                cachedShare);
    }

    private CompletableFuture<OpenAiRequest> decodeImages(
            OpenAiRequest request, ApiFormat format, ServiceRequestContext context) {
        GenerateRequest generate = request.generate();
        int count = ChatImages.count(generate.getChat());
        if (count == 0) {
            return completedFuture(request);
        }
        String field = format.historyField();
        return images.decode(context, generate.getModel(), generate.getChat(), field)
                .thenApply(chat ->
                        request.withInput(generate.toBuilder().setChat(chat).build())
                                .withAdjusted(
                                        ChatImages.count(chat) < count
                                                ? List.of(field)
                                                : List.of()));
    }

    private CompletableFuture<OpenAiRequest> truncate(
            OpenAiRequest request, ApiFormat format, Caller caller) {
        return truncator
                .truncate(request, caller)
                .thenApply(fitted ->
                        fitted.equals(request)
                                ? request
                                : fitted.withAdjusted(List.of(format.historyField())));
    }

    private OpenAiRequest resolveModel(OpenAiRequest request) {
        return request.mapPrompts(runner.models()::resolve);
    }

    private CompletableFuture<OpenAiRequest> fillInMiddle(OpenAiRequest request, Caller caller) {
        FillInMiddle parts = request.prompts().fillInMiddle();
        return parts == null ? completedFuture(request) : fillIn.apply(request, parts, caller);
    }

    private HttpResponse generate(
            OpenAiRequest prepared, ApiFormat format, Caller caller, Permit permit) {
        String model = prepared.generate().getModel();
        OpenAiRequest request = prepared.clampToContext(runner.contextLength(model, caller));
        rateLimiter.begin(permit, caller, demand(request, caller));
        return CompletionHeaders.withAdjusted(
                withModelHeaders(request.generate(), start(request, format, caller, permit)),
                request.adjusted());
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
    private HttpResponse withModelHeaders(GenerateRequest original, HttpResponse response) {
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
        runs.start(tierLimit == 0 || caller.hasFlexLimits() ? request.choices() : tierLimit);
    }

    /**
     * Computes embeddings or rerank scores. All inputs count as one request against the rate
     * limits.
     *
     * @param truncated returns the texts to compute, and may ask a worker
     * @param formatResult builds the response for the result
     * @param formatError builds the response for an error
     */
    public HttpResponse startEmbeddings(
            List<GenerateRequest> texts,
            Supplier<CompletableFuture<List<GenerateRequest>>> truncated,
            EmbeddingBatch.Extractor extractor,
            Caller caller,
            Function<EmbeddingBatch.Result, HttpResponse> formatResult,
            Function<Problem, HttpResponse> formatError) {
        String model = runner.models().resolveId(texts.getFirst().getModel()).orElse("");
        HttpResponse response =
                admit(
                        rateLimiter.acquireForInputs(
                                caller, texts, runner.contextLength(model, caller)),
                        formatError,
                        permit ->
                                truncated
                                        .get()
                                        .thenApply(inputs -> {
                                            permit.onTruncated(
                                                    inputs.stream()
                                                            .mapToLong(
                                                                    RequestRules
                                                                            ::estimatePromptTokens)
                                                            .sum());
                                            return new EmbeddingBatch(
                                                            inputs,
                                                            extractor,
                                                            (text, listener) ->
                                                                    startInput(
                                                                            text, caller, listener),
                                                            formatResult,
                                                            problem -> {
                                                                permit.onFailed(problem);
                                                                return formatError.apply(problem);
                                                            },
                                                            permit::settleTokens)
                                                    .start();
                                        }));
        return withServedBy(
                caller, withModelHeaders(texts.getFirst(), KeepAliveResponse.of(response, runner)));
    }

    private void startInput(GenerateRequest text, Caller caller, GenerationListener listener) {
        // Rerank scores are comparable only from the same weights. An engine declines embeddings.
        GenerateRequest resolved = runner.models().resolve(text);
        boolean scores = !text.hasBatch() && !text.getSampling().getEmbedding();
        runner.start(
                scores ? resolved.toBuilder().clearByName().build() : resolved,
                caller,
                Workload.EMBEDDING,
                null,
                metrics.measured(text, listener));
    }
}
