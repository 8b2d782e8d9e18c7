package coop.sahkar.coordinator.gateway.anthropic;

import com.linecorp.armeria.common.AggregatedHttpRequest;
import com.linecorp.armeria.common.HttpResponse;
import com.linecorp.armeria.server.ServiceRequestContext;
import coop.sahkar.coordinator.gateway.completion.CompletionDispatcher;
import coop.sahkar.coordinator.gateway.completion.CompletionDispatcher.Call;
import coop.sahkar.coordinator.gateway.core.InvalidRequestException;
import coop.sahkar.coordinator.gateway.core.JsonFields;
import coop.sahkar.coordinator.gateway.http.AnthropicErrors;
import coop.sahkar.coordinator.gateway.http.JsonService;
import coop.sahkar.coordinator.gateway.http.RequestIds;
import coop.sahkar.coordinator.gateway.request.ReasoningCipher;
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

    /** Parses a request. */
    public Call read(ServiceRequestContext context, AggregatedHttpRequest httpRequest) {
        JsonFields fields =
                dispatcher.runner().models().parseWithDefaultModel(httpRequest.content().array());
        byte[] id = new byte[ID_BYTES];
        random.nextBytes(id);
        return new Call(
                AnthropicRequests.read(
                        fields, cipher, RequestIds.of(context), random.nextLong(1, Long.MAX_VALUE)),
                AnthropicRequests.DEFAULTS,
                false,
                request ->
                        new AnthropicFormat(
                                HexFormat.of().formatHex(id),
                                request.generate().getModel(),
                                request.callRules(),
                                AnthropicRequests.wantsThinking(fields),
                                request.hidesReasoning() ? cipher : null));
    }

    @Override
    protected boolean acceptsImages() {
        return true;
    }

    @Override
    public HttpResponse handle(ServiceRequestContext context, AggregatedHttpRequest httpRequest) {
        try {
            return dispatcher.start(read(context, httpRequest), context);
        } catch (InvalidRequestException invalid) {
            return AnthropicErrors.response(invalid.problem());
        }
    }
}
