package coop.sahkar.coordinator.gateway.openai;

import com.linecorp.armeria.common.AggregatedHttpRequest;
import com.linecorp.armeria.common.HttpResponse;
import com.linecorp.armeria.server.ServiceRequestContext;
import coop.sahkar.coordinator.accounts.Caller;
import coop.sahkar.coordinator.gateway.completion.CompletionDispatcher;
import coop.sahkar.coordinator.gateway.completion.ToolFallback;
import coop.sahkar.coordinator.gateway.core.InvalidRequestException;
import coop.sahkar.coordinator.gateway.core.Json;
import coop.sahkar.coordinator.gateway.generation.TokenizerClient;
import coop.sahkar.coordinator.gateway.http.ApiDialect;
import coop.sahkar.coordinator.gateway.http.Callers;
import coop.sahkar.coordinator.gateway.http.JsonService;
import coop.sahkar.proto.v1.GenerateRequest;
import coop.sahkar.proto.v1.TokenizeReply;
import coop.sahkar.proto.v1.TokenizeRequest;
import java.util.concurrent.CompletableFuture;

/** Counts the tokens of a chat after applying the model's chat template, without generating. */
public final class TokenCountService extends JsonService {
    private final CompletionDispatcher dispatcher;
    private final TokenizerClient tokenizer;
    private final RequestParser parser;
    private final String objectType;

    /** Parses a request as the corresponding generation endpoint would. */
    @FunctionalInterface
    public interface RequestParser {
        /**
         * Returns the request.
         *
         * @throws InvalidRequestException for the first error found
         */
        CompletionDispatcher.Call read(
                ServiceRequestContext context, AggregatedHttpRequest httpRequest);
    }

    /**
     * Creates the service.
     *
     * @param objectType the value of the response's {@code objectType} field; empty to omit it
     */
    public TokenCountService(
            CompletionDispatcher dispatcher,
            TokenizerClient tokenizer,
            RequestParser parser,
            String objectType) {
        this.dispatcher = dispatcher;
        this.tokenizer = tokenizer;
        this.parser = parser;
        this.objectType = objectType;
    }

    @Override
    protected boolean acceptsImages() {
        return true;
    }

    @Override
    public HttpResponse handle(ServiceRequestContext context, AggregatedHttpRequest httpRequest) {
        ApiDialect dialect = ApiDialect.of(context.path());
        try {
            CompletionDispatcher.Call call =
                    ToolFallback.apply(
                            parser.read(context, httpRequest),
                            context,
                            dispatcher.runner().models());
            Caller caller = Callers.of(context);
            return dispatcher.withServedBy(
                    caller,
                    dispatcher.admit(
                            dispatcher.rateLimiter().acquireWithoutSession(caller),
                            dialect::errorResponse,
                            permit ->
                                    dispatcher
                                            .aliases()
                                            .select(call.request(), caller, call.defaults())
                                            .thenCompose(selected ->
                                                    tokenize(context, selected.generate()))
                                            .thenApply(permit::settleTokenized)
                                            .thenApply(
                                                    reply -> toResponse(reply.getTokensCount()))));
        } catch (InvalidRequestException invalid) {
            return dialect.errorResponse(invalid.problem());
        }
    }

    private CompletableFuture<TokenizeReply> tokenize(
            ServiceRequestContext context, GenerateRequest request) {
        return dispatcher
                .images()
                .decode(context, request.getModel(), request.getChat(), "")
                .thenCompose(chat ->
                        tokenizer.tokenize(
                                request.getModel(),
                                Callers.of(context),
                                TokenizeRequest.newBuilder().setChat(chat)));
    }

    private HttpResponse toResponse(int tokens) {
        var json = Json.object().put("input_tokens", tokens);
        return Json.response(200, objectType.isEmpty() ? json : json.put("object", objectType));
    }
}
