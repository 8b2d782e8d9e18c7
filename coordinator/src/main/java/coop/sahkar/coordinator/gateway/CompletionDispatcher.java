package coop.sahkar.coordinator.gateway;

import com.linecorp.armeria.common.HttpResponse;
import coop.sahkar.coordinator.accounts.Caller;
import coop.sahkar.coordinator.page.PageVisibility;
import coop.sahkar.proto.Problem;
import coop.sahkar.proto.v1.GenerateRequest;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.function.Function;
import java.util.function.IntFunction;
import java.util.function.UnaryOperator;
import org.jspecify.annotations.Nullable;

/** Starts what a request asks for, and lets it be written in the format of its API. */
final class CompletionDispatcher {
    private final GenerationRunner runner;
    private final RateLimiter turnstile;
    private final GatewayMetrics metrics;
    private final boolean tellRoutes;
    private final VisibilityPolicy onlookers;
    private final InfillPrompter fillIn;
    private final ContextTruncator fitting;

    CompletionDispatcher(
            GenerationRunner runner,
            RateLimiter turnstile,
            GatewayMetrics metrics,
            boolean tellRoutes,
            VisibilityPolicy onlookers) {
        this.runner = runner;
        this.turnstile = turnstile;
        this.metrics = metrics;
        this.tellRoutes = tellRoutes;
        this.onlookers = onlookers;
        this.fillIn = new InfillPrompter(new TokenizerClient(runner));
        this.fitting = new ContextTruncator(runner);
    }

    GenerationRunner runner() {
        return runner;
    }

    /** What a caller calls the machines that answer, by their ids; null if they are not told. */
    @Nullable UnaryOperator<String> machineNames(Caller caller) {
        PageVisibility sight = onlookers.sight(caller);
        return tellRoutes ? id -> onlookers.names().seen(id, sight) : null;
    }

    RateLimiter turnstile() {
        return turnstile;
    }

    /**
     * Starts a request.
     *
     * @param caller whose it is, whose limits count, and whom it takes its turn for
     */
    HttpResponse start(OpenAiRequest asked, ApiFormat format, Caller caller) {
        String model = runner.models().id(asked.generate().getModel()).orElse("");
        OpenAiRequest named = asked.of(model);
        FillInMiddle gap = asked.prompts().gap();
        if (gap != null) {
            return HttpResponse.of(
                    fillIn.filled(named, gap)
                            .thenApply(filled -> start(filled, format, caller))
                            .exceptionally(
                                    thrown -> format.refused(InvalidRequestException.of(thrown))));
        }
        OpenAiRequest request = named.fitted(runner.contextLength(model, caller));
        CompletableFuture<HttpResponse> begun =
                turnstile
                        .enter(caller, request)
                        .thenApply(turn -> turn.headers().on(start(request, format, caller, turn)));
        return CompletionHeaders.adjusted(told(request.generate(), begun), request.adjusted());
    }

    /** Starts a request, truncated if it does not fit the model's context. */
    HttpResponse startFitting(OpenAiRequest asked, ApiFormat format, Caller caller) {
        return HttpResponse.of(
                fitting.request(asked, caller)
                        .thenApply(fitted ->
                                fitted.equals(asked)
                                        ? asked
                                        : fitted.adjusting(List.of(format.historyField())))
                        .thenApply(request -> start(request, format, caller))
                        .exceptionally(
                                thrown -> format.refused(InvalidRequestException.of(thrown))));
    }

    /** What was begun, with word of it when its model is going to be withdrawn. */
    private HttpResponse told(GenerateRequest asked, CompletableFuture<HttpResponse> begun) {
        HttpResponse response = begun.isDone() ? begun.join() : HttpResponse.of(begun);
        Optional<String> model = runner.models().id(asked.getModel());
        HttpResponse named =
                model.map(id ->
                                response.mapHeaders(headers ->
                                        headers.withMutations(
                                                h -> h.set(CompletionHeaders.MODEL, id))))
                        .orElse(response);
        return Sunset.on(named, runner.goneAtMillis(model.orElse("")));
    }

    private HttpResponse start(
            OpenAiRequest request, ApiFormat format, Caller caller, RateLimiter.Decision turn) {
        return switch (turn) {
            case RateLimiter.Decision.Rejected(Problem problem, var _) -> format.refused(problem);
            case RateLimiter.Decision.Granted(Permit passage, var _) ->
                    start(request, format, caller, passage);
        };
    }

    private HttpResponse start(
            OpenAiRequest request, ApiFormat format, Caller caller, Permit passage) {
        CompletionHeaders headers =
                new CompletionHeaders(machineNames(caller), format.historyField());
        if (request.stream()) {
            StreamedCompletion answer =
                    new StreamedCompletion(
                            format,
                            request.choices(),
                            format.patience(runner.patience()),
                            headers,
                            runner.time());
            start(request, caller, passage, answer.runs(), answer::choice);
            return answer.response();
        }
        BufferedCompletion answer = new BufferedCompletion(format, headers);
        start(request, caller, passage, answer.runs(), _ -> answer.choice());
        return answer.response();
    }

    /** All listeners are made before the first run begins. */
    private void start(
            OpenAiRequest request,
            Caller caller,
            Permit passage,
            RunGroup runs,
            IntFunction<GenerationListener> choices) {
        for (int i = 0; i < request.choices(); i++) {
            int choice = i;
            GenerateRequest one = request.generate(i);
            runs.add(
                    passage.metered(choices.apply(i)),
                    reader ->
                            runner.start(
                                    one,
                                    caller,
                                    null,
                                    request.hearing(choice, metrics.measured(one, reader))));
        }
        runs.start();
    }

    /**
     * Finds numbers for texts; together they are one request of their caller's.
     *
     * @param written the response to what comes out
     * @param refused the response to what went wrong
     */
    HttpResponse numbers(
            List<GenerateRequest> texts,
            EmbeddingBatch.Extractor reading,
            Caller caller,
            Function<EmbeddingBatch.Result, HttpResponse> written,
            Function<Problem, HttpResponse> refused) {
        CompletableFuture<HttpResponse> begun =
                turnstile
                        .texts(caller, texts)
                        .thenApply(turn -> {
                            HttpResponse response =
                                    switch (turn) {
                                        case RateLimiter.Decision.Rejected(
                                                        Problem problem,
                                                        var _) ->
                                                refused.apply(problem);
                                        case RateLimiter.Decision.Granted(Permit passage, var _) ->
                                                new EmbeddingBatch(
                                                                texts,
                                                                reading,
                                                                (text, reader) ->
                                                                        one(text, caller, reader),
                                                                written,
                                                                refused,
                                                                passage::used)
                                                        .begin();
                                    };
                            return turn.headers().on(response);
                        });
        return told(texts.getFirst(), begun);
    }

    private void one(GenerateRequest text, Caller caller, GenerationListener reader) {
        runner.start(text, caller, null, metrics.measured(text, reader));
    }
}
