package coop.sahkar.coordinator.gateway.anthropic;

import com.linecorp.armeria.common.AggregatedHttpRequest;
import com.linecorp.armeria.common.HttpResponse;
import com.linecorp.armeria.server.ServiceRequestContext;
import coop.sahkar.coordinator.gateway.completion.CompletionDispatcher;
import coop.sahkar.coordinator.gateway.core.InvalidRequestException;
import coop.sahkar.coordinator.gateway.core.JsonFields;
import coop.sahkar.coordinator.gateway.http.AnthropicErrors;
import coop.sahkar.coordinator.gateway.http.Callers;
import coop.sahkar.coordinator.gateway.http.JsonService;
import coop.sahkar.coordinator.gateway.http.RequestIds;
import coop.sahkar.coordinator.gateway.request.OpenAiRequest;
import coop.sahkar.coordinator.gateway.request.ReasoningCipher;
import coop.sahkar.proto.v1.GenerateRequest;
import java.security.SecureRandom;
import java.util.HexFormat;

/** {@code POST /v1/messages}, Anthropic's Messages API. */
public final class AnthropicService extends JsonService {
    private static final int ID_BYTES = 12;

    private final SecureRandom random = new SecureRandom();
    private final CompletionDispatcher dispatcher;
    private final ReasoningCipher cipher;

    public AnthropicService(CompletionDispatcher dispatcher) {
        this.dispatcher = dispatcher;
        this.cipher = new ReasoningCipher(dispatcher.runner().pool().dashboard()::pseudonymKey);
    }

    /** Returns the generation request whose prompt tokens are to be counted. */
    public GenerateRequest requestToCount(
            ServiceRequestContext context, AggregatedHttpRequest httpRequest) {
        return read(
                        dispatcher
                                .runner()
                                .models()
                                .parseWithDefaultModel(httpRequest.content().array()),
                        context)
                .generate();
    }

    private OpenAiRequest read(JsonFields fields, ServiceRequestContext context) {
        return dispatcher
                .aliases()
                .select(
                        AnthropicRequests.read(
                                fields,
                                cipher,
                                RequestIds.of(context),
                                random.nextLong(1, Long.MAX_VALUE)),
                        Callers.of(context),
                        AnthropicRequests.DEFAULTS);
    }

    @Override
    protected boolean acceptsImages() {
        return true;
    }

    @Override
    public HttpResponse handle(ServiceRequestContext context, AggregatedHttpRequest httpRequest) {
        try {
            JsonFields fields =
                    dispatcher
                            .runner()
                            .models()
                            .parseWithDefaultModel(httpRequest.content().array());
            OpenAiRequest request = read(fields, context);
            byte[] id = new byte[ID_BYTES];
            random.nextBytes(id);
            return dispatcher.start(
                    request,
                    new AnthropicFormat(
                            HexFormat.of().formatHex(id),
                            request.generate().getModel(),
                            request.callRules(),
                            AnthropicRequests.wantsThinking(fields),
                            request.hidesReasoning() ? cipher : null),
                    Callers.of(context));
        } catch (InvalidRequestException invalid) {
            return AnthropicErrors.response(invalid.problem());
        }
    }
}
