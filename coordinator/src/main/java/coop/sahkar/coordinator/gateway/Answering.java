package coop.sahkar.coordinator.gateway;

import com.linecorp.armeria.common.HttpResponse;
import coop.sahkar.coordinator.accounts.Caller;
import coop.sahkar.coordinator.page.Sight;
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
final class Answering {
    private final GenerationRunner runner;
    private final Turnstile turnstile;
    private final GatewayMetrics metrics;
    private final boolean tellRoutes;
    private final Onlookers onlookers;
    private final FillIn fillIn;
    private final Fitting fitting;

    Answering(
            GenerationRunner runner,
            Turnstile turnstile,
            GatewayMetrics metrics,
            boolean tellRoutes,
            Onlookers onlookers) {
        this.runner = runner;
        this.turnstile = turnstile;
        this.metrics = metrics;
        this.tellRoutes = tellRoutes;
        this.onlookers = onlookers;
        this.fillIn = new FillIn(new HeadQuestions(runner));
        this.fitting = new Fitting(runner);
    }

    GenerationRunner runner() {
        return runner;
    }

    /** What a caller calls the machines that answer, by their ids; null if they are not told. */
    @Nullable UnaryOperator<String> machineNames(Caller caller) {
        Sight sight = onlookers.sight(caller);
        return tellRoutes ? id -> onlookers.names().seen(id, sight) : null;
    }

    Turnstile turnstile() {
        return turnstile;
    }

    /**
     * Starts a request.
     *
     * @param caller whose it is, whose limits count, and whom it takes its turn for
     */
    HttpResponse start(OpenAiRequest asked, AnswerFormat format, Caller caller) {
        String model = runner.models().id(asked.generate().getModel()).orElse("");
        OpenAiRequest named = asked.of(model);
        Gap gap = asked.prompts().gap();
        if (gap != null) {
            return HttpResponse.of(
                    fillIn.filled(named, gap)
                            .thenApply(filled -> start(filled, format, caller))
                            .exceptionally(thrown -> format.refused(RefusedRequest.of(thrown))));
        }
        OpenAiRequest request = named.fitted(runner.contextLength(model, caller));
        CompletableFuture<HttpResponse> begun =
                turnstile
                        .enter(caller, request)
                        .thenApply(turn -> turn.headers().on(start(request, format, caller, turn)));
        return AnswerHeaders.adjusted(told(request.generate(), begun), request.adjusted());
    }

    /** Starts a request, truncated if it does not fit the model's context. */
    HttpResponse startFitting(OpenAiRequest asked, AnswerFormat format, Caller caller) {
        return HttpResponse.of(
                fitting.request(asked, caller)
                        .thenApply(fitted ->
                                fitted.equals(asked)
                                        ? asked
                                        : fitted.adjusting(List.of(format.historyField())))
                        .thenApply(request -> start(request, format, caller))
                        .exceptionally(thrown -> format.refused(RefusedRequest.of(thrown))));
    }

    /** What was begun, with word of it when its model is going to be withdrawn. */
    private HttpResponse told(GenerateRequest asked, CompletableFuture<HttpResponse> begun) {
        HttpResponse response = begun.isDone() ? begun.join() : HttpResponse.of(begun);
        Optional<String> model = runner.models().id(asked.getModel());
        HttpResponse named =
                model.map(id ->
                                response.mapHeaders(headers ->
                                        headers.withMutations(h -> h.set(AnswerHeaders.MODEL, id))))
                        .orElse(response);
        return Sunset.on(named, runner.goneAtMillis(model.orElse("")));
    }

    private HttpResponse start(
            OpenAiRequest request, AnswerFormat format, Caller caller, Turnstile.Turn turn) {
        return switch (turn) {
            case Turnstile.Turn.Refused(Problem problem, var _) -> format.refused(problem);
            case Turnstile.Turn.Entered(Passage passage, var _) ->
                    start(request, format, caller, passage);
        };
    }

    private HttpResponse start(
            OpenAiRequest request, AnswerFormat format, Caller caller, Passage passage) {
        AnswerHeaders headers = new AnswerHeaders(machineNames(caller), format.historyField());
        if (request.stream()) {
            StreamedAnswer answer =
                    new StreamedAnswer(
                            format,
                            request.choices(),
                            format.patience(runner.patience()),
                            headers,
                            runner.time());
            start(request, caller, passage, answer.runs(), answer::choice);
            return answer.response();
        }
        WholeAnswer answer = new WholeAnswer(format, headers);
        start(request, caller, passage, answer.runs(), _ -> answer.choice());
        return answer.response();
    }

    /** All listeners are made before the first run begins. */
    private void start(
            OpenAiRequest request,
            Caller caller,
            Passage passage,
            AnswerRuns runs,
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
            TextNumbers.Reading reading,
            Caller caller,
            Function<TextNumbers.Found, HttpResponse> written,
            Function<Problem, HttpResponse> refused) {
        CompletableFuture<HttpResponse> begun =
                turnstile
                        .texts(caller, texts)
                        .thenApply(turn -> {
                            HttpResponse response =
                                    switch (turn) {
                                        case Turnstile.Turn.Refused(Problem problem, var _) ->
                                                refused.apply(problem);
                                        case Turnstile.Turn.Entered(Passage passage, var _) ->
                                                new TextNumbers(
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
