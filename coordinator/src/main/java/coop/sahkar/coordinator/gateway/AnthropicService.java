package coop.sahkar.coordinator.gateway;

import com.linecorp.armeria.common.AggregatedHttpRequest;
import com.linecorp.armeria.common.HttpResponse;
import com.linecorp.armeria.server.ServiceRequestContext;
import coop.sahkar.proto.v1.GenerateRequest;
import java.security.SecureRandom;
import java.util.HexFormat;

/** {@code POST /v1/messages}, Anthropic's Messages API. */
final class AnthropicService extends JsonService {
    private static final int NAME_BYTES = 12;

    private final SecureRandom random = new SecureRandom();
    private final CompletionDispatcher answering;

    AnthropicService(CompletionDispatcher answering) {
        this.answering = answering;
    }

    /** What a request would have generated, to have its tokens counted. */
    GenerateRequest counted(ServiceRequestContext context, AggregatedHttpRequest whole) {
        return read(answering.runner().models().asked(whole.content().array()), context).generate();
    }

    private OpenAiRequest read(JsonFields fields, ServiceRequestContext context) {
        return AnthropicRequests.read(
                fields, RequestIds.of(context), random.nextLong(1, Long.MAX_VALUE));
    }

    @Override
    HttpResponse answer(ServiceRequestContext context, AggregatedHttpRequest whole) {
        try {
            JsonFields fields = answering.runner().models().asked(whole.content().array());
            OpenAiRequest request = read(fields, context);
            byte[] name = new byte[NAME_BYTES];
            random.nextBytes(name);
            return answering.start(
                    request,
                    new AnthropicFormat(
                            HexFormat.of().formatHex(name),
                            request.generate().getModel(),
                            request.calls(),
                            AnthropicRequests.thinks(fields)),
                    Callers.of(context));
        } catch (InvalidRequestException refused) {
            return AnthropicErrors.response(refused.problem());
        }
    }
}
