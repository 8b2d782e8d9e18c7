package coop.sahkar.coordinator.gateway;

import com.linecorp.armeria.common.AggregatedHttpRequest;
import com.linecorp.armeria.common.HttpResponse;
import com.linecorp.armeria.server.ServiceRequestContext;
import coop.sahkar.proto.Problem;
import coop.sahkar.proto.Wire;
import coop.sahkar.proto.v1.GenerateRequest;
import coop.sahkar.proto.v1.TokenizeRequest;
import java.util.concurrent.CompletableFuture;

/** Says how many tokens a chat has as its model's template writes it, and answers nothing else. */
final class TokenCountService extends JsonService {
    private final CompletionDispatcher answering;
    private final TokenizerClient heads;
    private final RequestParser reader;
    private final String object;

    /** Reads a request as the route does that would answer it. */
    @FunctionalInterface
    interface RequestParser {
        /**
         * What would be generated.
         *
         * @throws InvalidRequestException for the first fault found
         */
        GenerateRequest read(ServiceRequestContext context, AggregatedHttpRequest whole);
    }

    /**
     * @param object what OpenAI calls this kind of answer; empty where it has no name
     */
    TokenCountService(
            CompletionDispatcher answering,
            TokenizerClient heads,
            RequestParser reader,
            String object) {
        this.answering = answering;
        this.heads = heads;
        this.reader = reader;
        this.object = object;
    }

    @Override
    HttpResponse answer(ServiceRequestContext context, AggregatedHttpRequest whole) {
        ApiDialect dialect = ApiDialect.of(context.path());
        try {
            GenerateRequest asked = reader.read(context, whole);
            return HttpResponse.of(
                    answering
                            .turnstile()
                            .question(Callers.of(context))
                            .thenCompose(turn ->
                                    turn
                                                    instanceof
                                                    RateLimiter.Decision.Rejected(
                                                            Problem limit,
                                                            var _)
                                            ? CompletableFuture.completedFuture(
                                                    dialect.refused(limit))
                                            : counted(asked, dialect)));
        } catch (InvalidRequestException refused) {
            return dialect.refused(refused.problem());
        }
    }

    private CompletableFuture<HttpResponse> counted(GenerateRequest asked, ApiDialect dialect) {
        return heads.tokenize(
                        asked.getModel(), TokenizeRequest.newBuilder().setChat(asked.getChat()))
                .thenApply(reply ->
                        reply.hasProblem()
                                ? dialect.refused(Wire.fromWire(reply.getProblem()))
                                : told(reply.getTokensCount()));
    }

    private HttpResponse told(int tokens) {
        var json = Json.object().put("input_tokens", tokens);
        return Json.response(200, object.isEmpty() ? json : json.put("object", object));
    }
}
