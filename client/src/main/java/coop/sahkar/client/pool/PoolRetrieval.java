package coop.sahkar.client.pool;

import coop.sahkar.client.Embeddings;
import coop.sahkar.client.InferenceException;
import coop.sahkar.client.RetrievalOptions;
import coop.sahkar.client.provider.Failure;
import coop.sahkar.client.provider.FailureKind;
import coop.sahkar.proto.Limits;
import coop.sahkar.proto.Problem;
import coop.sahkar.proto.Wire;
import coop.sahkar.proto.v1.EmbedReply;
import coop.sahkar.proto.v1.EmbedRequest;
import coop.sahkar.proto.v1.RestrictedGenerationGrpc;
import io.grpc.CallOptions;
import io.grpc.Channel;
import io.grpc.Deadline;
import io.grpc.MethodDescriptor;
import io.grpc.Status;
import io.grpc.StatusRuntimeException;
import io.grpc.stub.ClientCalls;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.TimeUnit;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;

/** One batch of an embedding or rerank call to a pool. */
final class PoolRetrieval {
    private static final int MAX_REPLY_BYTES =
            PoolProvider.MAX_BATCH_TEXTS * Limits.MAX_WIDTH * Float.BYTES + 4096;

    private final MethodDescriptor<EmbedRequest, EmbedReply> method;
    private final EmbedRequest request;
    private final CallOptions callOptions;

    PoolRetrieval(
            String model, @Nullable String query, List<String> texts, RetrievalOptions options) {
        EmbedRequest.Builder builder =
                EmbedRequest.newBuilder()
                        .setModel(model)
                        .addAllTexts(texts)
                        .setTruncate(options.truncate())
                        .addAllServedBy(options.servedBy());
        if (query == null) {
            this.method = RestrictedGenerationGrpc.getEmbedMethod();
            this.request = builder.setDimensions(options.dimensions()).build();
        } else {
            this.method = RestrictedGenerationGrpc.getRerankMethod();
            this.request = builder.setQuery(query).build();
        }
        this.callOptions =
                CallOptions.DEFAULT
                        .withMaxInboundMessageSize(MAX_REPLY_BYTES)
                        .withDeadline(
                                options.timeout()
                                        .map(TimeUnit.MILLISECONDS::convert)
                                        .map(millis ->
                                                Deadline.after(millis, TimeUnit.MILLISECONDS))
                                        .orElse(null));
    }

    /**
     * Sends the batch once.
     *
     * @param first the index of its first text in the caller's list
     */
    Embeddings send(CoordinatorRing ring, int first) {
        EmbedReply reply = ring.call(this::call);
        if (reply.hasProblem()) {
            throw failure(Wire.fromWire(reply.getProblem()), first);
        }
        int count = request.getTextsCount();
        int width = reply.getValuesCount() / count;
        if (width == 0 || width * count != reply.getValuesCount()) {
            throw InferenceException.of(
                    Failure.of(
                            FailureKind.BROKEN,
                            "The pool returned %s values for %s texts; tell its operator."
                                    .formatted(reply.getValuesCount(), count)));
        }
        List<float[]> vectors = new ArrayList<>();
        for (int i = 0; i < count; i++) {
            float[] vector = new float[width];
            for (int j = 0; j < width; j++) {
                vector[j] = reply.getValues(i * width + j);
            }
            vectors.add(vector);
        }
        return new Embeddings(reply.getModelId(), vectors, reply.getTokens());
    }

    private EmbedReply call(Channel channel) {
        try {
            return ClientCalls.blockingUnaryCall(channel, method, callOptions, request);
        } catch (StatusRuntimeException e) {
            // Without an interrupt, it was a coordinator that cancelled the call as it shut down.
            boolean lost =
                    e.getStatus().getCode() == Status.Code.CANCELLED
                            && !Thread.currentThread().isInterrupted();
            throw lost ? Status.UNAVAILABLE.withCause(e).asRuntimeException() : e;
        }
    }

    /** Names a refused text by its index in the caller's list, instead of in its call. */
    private static InferenceException failure(Problem problem, int first) {
        Matcher indexed = Pattern.compile("(\\w+)\\[(\\d{1,4})]").matcher(problem.field());
        if (!indexed.matches()) {
            return InferenceException.of(PoolMessages.failure(problem));
        }
        String field =
                "%s[%s]".formatted(indexed.group(1), first + Integer.parseInt(indexed.group(2)));
        return InferenceException.of(
                PoolMessages.failure(
                        new Problem(
                                problem.kind(),
                                problem.message().replace(problem.field(), field),
                                field,
                                0)));
    }
}
