package coop.sahkar.client.pool;

import coop.sahkar.client.Embeddings;
import coop.sahkar.client.InferenceException;
import coop.sahkar.client.RankedDocument;
import coop.sahkar.client.RetrievalOptions;
import coop.sahkar.proto.Limits;
import coop.sahkar.proto.Problem;
import coop.sahkar.proto.Wire;
import coop.sahkar.proto.v1.EmbedReply;
import coop.sahkar.proto.v1.EmbedRequest;
import coop.sahkar.proto.v1.RestrictedGenerationGrpc;
import io.grpc.CallOptions;
import io.grpc.Deadline;
import io.grpc.MethodDescriptor;
import io.grpc.stub.ClientCalls;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.concurrent.TimeUnit;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.IntStream;

/** One embedding or rerank request to a pool, in as many calls as its texts need. */
final class PoolRetrieval {
    private static final int MAX_TEXTS_PER_CALL = 256;

    /** Keeps a call well below the gateway's limit; a longer text is a call of its own. */
    private static final int MAX_CHARS_PER_CALL = 1 << 20;

    private static final int MAX_REPLY_BYTES =
            MAX_TEXTS_PER_CALL * Limits.MAX_WIDTH * Float.BYTES + 4096;

    private final CoordinatorRing ring;
    private final RetrievalOptions options;
    private final CallOptions callOptions;

    PoolRetrieval(CoordinatorRing ring, RetrievalOptions options) {
        this.ring = ring;
        this.options = options;
        this.callOptions =
                CallOptions.DEFAULT
                        .withMaxInboundMessageSize(MAX_REPLY_BYTES)
                        .withDeadline(
                                options.timeout()
                                        .map(limit ->
                                                Deadline.after(
                                                        limit.toMillis(), TimeUnit.MILLISECONDS))
                                        .orElse(null));
    }

    Embeddings embed(String model, List<String> texts) {
        return compute(
                RestrictedGenerationGrpc.getEmbedMethod(),
                EmbedRequest.newBuilder().setModel(model).setDimensions(options.dimensions()),
                texts);
    }

    List<RankedDocument> rerank(String model, String query, List<String> documents) {
        List<float[]> scores =
                compute(
                                RestrictedGenerationGrpc.getRerankMethod(),
                                EmbedRequest.newBuilder().setModel(model).setQuery(query),
                                documents)
                        .vectors();
        return IntStream.range(0, scores.size())
                .mapToObj(i -> new RankedDocument(i, documents.get(i), scores.get(i)[0]))
                .sorted(Comparator.comparingDouble(RankedDocument::score).reversed())
                .toList();
    }

    private Embeddings compute(
            MethodDescriptor<EmbedRequest, EmbedReply> method,
            EmbedRequest.Builder request,
            List<String> texts) {
        request.setTruncate(options.truncate()).addAllServedBy(options.servedBy());
        List<float[]> vectors = new ArrayList<>();
        int tokens = 0;
        while (vectors.size() < texts.size()) {
            List<String> batch = nextBatch(texts.subList(vectors.size(), texts.size()));
            EmbedRequest message = request.clearTexts().addAllTexts(batch).build();
            EmbedReply reply =
                    ring.call(channel ->
                            ClientCalls.blockingUnaryCall(channel, method, callOptions, message));
            if (reply.hasProblem()) {
                throw failure(Wire.fromWire(reply.getProblem()), vectors.size());
            }
            int width = reply.getValuesCount() / batch.size();
            for (int i = 0; i < batch.size(); i++) {
                float[] vector = new float[width];
                for (int j = 0; j < width; j++) {
                    vector[j] = reply.getValues(i * width + j);
                }
                vectors.add(vector);
            }
            tokens += reply.getTokens();
            request.setModel(
                    reply.getModelId()); // even if the name is given to another model meanwhile
        }
        return new Embeddings(request.getModel(), vectors, tokens);
    }

    private static List<String> nextBatch(List<String> texts) {
        int count = 1;
        long chars = texts.get(0).length();
        while (count < Math.min(texts.size(), MAX_TEXTS_PER_CALL)
                && chars + texts.get(count).length() <= MAX_CHARS_PER_CALL) {
            chars += texts.get(count++).length();
        }
        return texts.subList(0, count);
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
