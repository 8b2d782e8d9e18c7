package coop.sahkar.coordinator.gateway;

import com.linecorp.armeria.common.AggregatedHttpRequest;
import com.linecorp.armeria.common.HttpResponse;
import com.linecorp.armeria.common.MediaType;
import com.linecorp.armeria.server.ServiceRequestContext;
import coop.sahkar.coordinator.accounts.Caller;
import coop.sahkar.proto.time.Time;
import coop.sahkar.proto.v1.ModelStatus;
import java.security.SecureRandom;
import java.util.random.RandomGenerator;
import org.jspecify.annotations.Nullable;

/**
 * {@code POST /api/chat}, {@code /api/generate}, {@code /api/show} and {@code /api/pull}, as
 * Ollama's API has them.
 */
final class OllamaService extends JsonService {
    /** What is asked. */
    enum Operation {
        /** A conversation. */
        CHAT,
        /** One prompt. */
        GENERATE,
        /** What a model is. */
        SHOW,
        /** That a model be fetched, which only those who publish can have done. */
        PULL
    }

    private final RandomGenerator random = new SecureRandom();
    private final CompletionDispatcher answering;
    private final Operation kind;

    OllamaService(CompletionDispatcher answering, Operation kind) {
        this.answering = answering;
        this.kind = kind;
    }

    /** Ollama takes JSON under any name; its users send it as curl does unless told otherwise. */
    @Override
    boolean isJson(@Nullable MediaType type) {
        return true;
    }

    @Override
    HttpResponse answer(ServiceRequestContext context, AggregatedHttpRequest whole) {
        try {
            JsonFields fields = RequestBody.parse(whole.content().array());
            ModelStatus model = OllamaModels.find(answering.runner().models(), name(fields));
            return switch (kind) {
                case SHOW -> OllamaModels.show(model);
                case PULL ->
                        throw new InvalidRequestException(
                                "model",
                                "A pool fetches no models for its callers, and %s needs none: it is published here, so run it."
                                        .formatted(model.getName()));
                case CHAT, GENERATE -> generate(fields, model, context);
            };
        } catch (InvalidRequestException refused) {
            return OllamaFormat.error(refused.problem());
        }
    }

    /** What a request calls its model. */
    static String name(JsonFields fields) {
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
        Time time = answering.runner().time();
        if (OllamaRequests.onlyLoads(fields, kind == Operation.CHAT)) {
            return new OllamaFormat(kind == Operation.CHAT, model.getName(), null, time)
                    .loaded(OllamaRequests.unloads(fields));
        }
        OpenAiRequest request =
                OllamaRequests.read(
                        fields,
                        kind == Operation.CHAT,
                        model.getModelId(),
                        RequestIds.of(context),
                        random.nextLong(1, Long.MAX_VALUE));
        OllamaFormat format =
                new OllamaFormat(kind == Operation.CHAT, model.getName(), request.calls(), time);
        Caller caller = Callers.of(context);
        return OllamaRequests.truncates(fields)
                ? answering.startFitting(request, format, caller)
                : answering.start(request, format, caller);
    }
}
