package coop.sahkar.coordinator.gateway.ollama;

import com.linecorp.armeria.common.AggregatedHttpRequest;
import com.linecorp.armeria.common.HttpResponse;
import com.linecorp.armeria.common.MediaType;
import com.linecorp.armeria.server.ServiceRequestContext;
import coop.sahkar.base.ModelNames;
import coop.sahkar.coordinator.accounts.Caller;
import coop.sahkar.coordinator.gateway.completion.CompletionDispatcher;
import coop.sahkar.coordinator.gateway.completion.CompletionDispatcher.Call;
import coop.sahkar.coordinator.gateway.core.InvalidRequestException;
import coop.sahkar.coordinator.gateway.core.JsonFields;
import coop.sahkar.coordinator.gateway.core.ModelResolver;
import coop.sahkar.coordinator.gateway.core.RequestBody;
import coop.sahkar.coordinator.gateway.generation.GenerationRunner;
import coop.sahkar.coordinator.gateway.generation.TokenizerClient;
import coop.sahkar.coordinator.gateway.http.Callers;
import coop.sahkar.coordinator.gateway.http.JsonService;
import coop.sahkar.coordinator.gateway.http.OllamaErrors;
import coop.sahkar.coordinator.gateway.http.RequestIds;
import coop.sahkar.coordinator.gateway.request.OpenAiRequest;
import coop.sahkar.coordinator.routing.ModelDemand;
import coop.sahkar.coordinator.routing.RouteResult;
import coop.sahkar.coordinator.state.ModelUsage;
import coop.sahkar.proto.time.Time;
import coop.sahkar.proto.v1.ModelStatus;
import java.security.SecureRandom;
import java.util.concurrent.CompletableFuture;
import java.util.random.RandomGenerator;
import org.jspecify.annotations.Nullable;

/**
 * Serves Ollama's {@code POST /api/chat}, {@code /api/generate}, {@code /api/show} and {@code
 * /api/pull}.
 */
public final class OllamaService extends JsonService {
    /** The endpoint that an instance serves. */
    public enum Operation {
        CHAT,
        GENERATE,
        SHOW,
        /** Always an error: models enter a pool only by being published. */
        PULL
    }

    private final RandomGenerator random = new SecureRandom();
    private final CompletionDispatcher dispatcher;
    private final Operation operation;

    public OllamaService(CompletionDispatcher dispatcher, Operation operation) {
        this.dispatcher = dispatcher;
        this.operation = operation;
    }

    /** Ollama accepts JSON with any content type, and its users rely on curl's default. */
    @Override
    public boolean acceptsContentType(@Nullable MediaType type) {
        return true;
    }

    @Override
    protected boolean acceptsImages() {
        return operation == Operation.CHAT || operation == Operation.GENERATE;
    }

    @Override
    public HttpResponse handle(ServiceRequestContext context, AggregatedHttpRequest httpRequest) {
        try {
            JsonFields fields = RequestBody.parse(httpRequest.content().array());
            ModelStatus model = OllamaModels.find(dispatcher.runner().models(), modelName(fields));
            return switch (operation) {
                case SHOW ->
                        OllamaModels.show(
                                model, dispatcher.runner().pool().defaults(model.getModelId()));
                case PULL ->
                        throw new InvalidRequestException(
                                "model",
                                "A pool does not pull models for its callers. %s is already published here, so just run it."
                                        .formatted(model.getName()));
                case CHAT, GENERATE -> generate(fields, model, context);
            };
        } catch (InvalidRequestException invalid) {
            return OllamaErrors.response(invalid.problem());
        }
    }

    public static String modelName(JsonFields fields) {
        String model = fields.text("model");
        String name = model == null || model.isEmpty() ? fields.text("name") : model;
        if (name == null || name.isEmpty()) {
            throw new InvalidRequestException(
                    "model", "model is missing; GET /api/tags lists them.");
        }
        return name;
    }

    private HttpResponse generate(
            JsonFields fields, ModelStatus model, ServiceRequestContext context) {
        Time time = dispatcher.runner().time();
        if (OllamaRequests.isLoadOnly(fields, operation == Operation.CHAT)) {
            return load(fields, model, Callers.of(context));
        }
        ModelResolver models = dispatcher.runner().models();
        String name = modelName(fields);
        OllamaContext conversation =
                operation == Operation.CHAT ? null : OllamaRequests.readContext(fields);
        OpenAiRequest parsed =
                OllamaRequests.read(
                        fields,
                        operation == Operation.CHAT,
                        conversation,
                        models.aliasModels(name).size() > 1
                                ? name
                                : ModelNames.isId(name, model.getModelId())
                                        ? model.getModelId()
                                        : models.shortId(model),
                        RequestIds.of(context),
                        random.nextLong(1, Long.MAX_VALUE));
        return dispatcher.start(
                new Call(
                        parsed,
                        OllamaRequests.DEFAULTS,
                        OllamaRequests.allowsTruncation(fields),
                        request ->
                                new OllamaFormat(
                                        operation == Operation.CHAT,
                                        ModelNames.of(request.generate().getModel()),
                                        request.callRules(),
                                        request.hidesReasoning(),
                                        conversation,
                                        random.nextLong(),
                                        time)),
                context);
    }

    /** Loads the model and responds when it is ready, or unloads it if the keep-alive is zero. */
    private HttpResponse load(JsonFields fields, ModelStatus model, Caller caller) {
        GenerationRunner runner = dispatcher.runner();
        OllamaFormat format =
                new OllamaFormat(
                        operation == Operation.CHAT,
                        model.getName(),
                        null,
                        false,
                        null,
                        0,
                        runner.time());
        long keepAliveMillis = KeepAlive.millis(fields).orElse(ModelUsage.NO_KEEP_ALIVE);
        ModelDemand demand = runner.pool().demand();
        demand.onStart(model.getModelId(), keepAliveMillis);
        CompletableFuture<HttpResponse> response =
                keepAliveMillis == 0 || model.getReady()
                        ? CompletableFuture.completedFuture(
                                format.loadResponse(keepAliveMillis == 0))
                        : new TokenizerClient(runner)
                                .awaitRoute(model.getModelId(), caller)
                                .thenApply(route ->
                                        route instanceof RouteResult.NoRoute(var problem, var _)
                                                ? OllamaErrors.response(
                                                        runner.render(problem, caller))
                                                : format.loadResponse(false));
        return HttpResponse.of(response.whenComplete((_, _) -> demand.onEnd(model.getModelId())));
    }
}
