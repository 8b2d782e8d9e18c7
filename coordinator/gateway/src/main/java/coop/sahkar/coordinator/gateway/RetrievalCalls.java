package coop.sahkar.coordinator.gateway;

import com.linecorp.armeria.common.HttpResponse;
import com.linecorp.armeria.common.HttpStatus;
import com.linecorp.armeria.server.ServiceRequestContext;
import coop.sahkar.coordinator.accounts.Caller;
import coop.sahkar.coordinator.gateway.completion.CompletionDispatcher;
import coop.sahkar.coordinator.gateway.completion.EmbeddingBatch;
import coop.sahkar.coordinator.gateway.core.InvalidRequestException;
import coop.sahkar.coordinator.gateway.core.Json;
import coop.sahkar.coordinator.gateway.core.JsonFields;
import coop.sahkar.coordinator.gateway.core.Problems;
import coop.sahkar.coordinator.gateway.http.RequestIds;
import coop.sahkar.coordinator.gateway.http.ServedByReader;
import coop.sahkar.coordinator.gateway.llamaserver.RerankService;
import coop.sahkar.proto.Problem;
import coop.sahkar.proto.Wire;
import coop.sahkar.proto.v1.EmbedReply;
import coop.sahkar.proto.v1.EmbedRequest;
import io.grpc.stub.ServerCallStreamObserver;
import io.grpc.stub.StreamObserver;
import java.util.concurrent.CompletableFuture;
import java.util.function.Function;
import tools.jackson.databind.node.ObjectNode;

/**
 * The gRPC calls that embed and rerank. They translate to the HTTP API's requests, and so share its
 * rules.
 */
final class RetrievalCalls {
    private final CompletionDispatcher dispatcher;
    private final EmbeddingService embeddings;
    private final RerankService reranking;

    RetrievalCalls(CompletionDispatcher dispatcher) {
        this.dispatcher = dispatcher;
        this.embeddings = new EmbeddingService(dispatcher, EmbeddingService.Format.OPENAI);
        this.reranking = new RerankService(dispatcher);
    }

    void embed(EmbedRequest request, StreamObserver<EmbedReply> observer) {
        ObjectNode json = Json.object();
        request.getTextsList().forEach(json.putArray("input")::add);
        if (request.getDimensions() != 0) {
            json.put("dimensions", request.getDimensions());
        }
        serve(request, json, embeddings::start, observer);
    }

    void rerank(EmbedRequest request, StreamObserver<EmbedReply> observer) {
        ObjectNode json = Json.object().put("query", request.getQuery());
        request.getTextsList().forEach(json.putArray("documents")::add);
        serve(request, json, reranking::start, observer);
    }

    private interface Endpoint {
        HttpResponse start(
                JsonFields fields,
                String requestId,
                Caller caller,
                Function<EmbeddingBatch.Result, HttpResponse> formatResult,
                Function<Problem, HttpResponse> formatError);
    }

    private void serve(
            EmbedRequest request,
            ObjectNode json,
            Endpoint endpoint,
            StreamObserver<EmbedReply> observer) {
        ServiceRequestContext context = ServiceRequestContext.current();
        CompletableFuture<EmbedReply> reply = new CompletableFuture<>();
        Function<EmbedReply, HttpResponse> finish =
                value -> {
                    reply.complete(value);
                    return HttpResponse.of(HttpStatus.OK);
                };
        json.put("model", request.getModel()).put("truncate", request.getTruncate());
        try {
            HttpResponse work =
                    endpoint.start(
                            dispatcher.runner().models().parseWithDefaultModel(Json.bytes(json)),
                            RequestIds.of(context),
                            ServedByReader.applyToGrpc(context, request.getServedByList()),
                            finish.compose(RetrievalCalls::success),
                            finish.compose(RetrievalCalls::failure));
            // The batch cancels its runs, and settles its tokens, when its response ends.
            ((ServerCallStreamObserver<EmbedReply>) observer).setOnCancelHandler(work::abort);
            var _ =
                    work.aggregate()
                            .whenComplete(
                                    (_, _) -> reply.complete(failure(Problems.gatewayFailed())));
        } catch (InvalidRequestException invalid) {
            reply.complete(failure(invalid.problem()));
        }
        var _ =
                reply.thenAccept(value -> {
                    observer.onNext(value);
                    observer.onCompleted();
                });
    }

    private static EmbedReply success(EmbeddingBatch.Result result) {
        EmbedReply.Builder reply =
                EmbedReply.newBuilder().setModelId(result.model()).setTokens(result.tokens());
        for (float[] vector : result.vectors()) {
            for (float value : vector) {
                reply.addValues(value);
            }
        }
        return reply.build();
    }

    static EmbedReply failure(Problem problem) {
        return EmbedReply.newBuilder().setProblem(Wire.toWire(problem)).build();
    }
}
