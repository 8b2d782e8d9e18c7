package coop.sahkar.coordinator.gateway.completion;

import com.linecorp.armeria.common.HttpResponse;
import coop.sahkar.coordinator.gateway.generation.GenerationListener;
import coop.sahkar.proto.Problem;
import coop.sahkar.proto.Wire;
import coop.sahkar.proto.v1.Delta;
import coop.sahkar.proto.v1.GenerateRequest;
import coop.sahkar.proto.v1.GenerationEvent;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.function.BiConsumer;
import java.util.function.Function;
import java.util.function.IntConsumer;

/**
 * Computes a vector (an embedding or a rerank score) for each input text, a few at a time. A
 * failure of one input fails the whole batch.
 */
public final class EmbeddingBatch {
    /**
     * The result of a batch.
     *
     * @param vectors one vector per input, in order
     * @param model the id of the model that computed them
     * @param tokens the token count of all inputs
     */
    public record Result(List<float[]> vectors, String model, int tokens) {}

    /**
     * Selects the output to return for each input.
     *
     * @param extract extracts the vector from a delta; empty if it has none
     * @param missingMessage the error message for a model, %s, that produces no such output
     */
    public record Extractor(Function<Delta, float[]> extract, String missingMessage) {}

    private final List<GenerateRequest> texts;
    private final Extractor extractor;
    private final Function<Result, HttpResponse> formatResult;
    private final Function<Problem, HttpResponse> formatError;
    private final CompletableFuture<HttpResponse> result = new CompletableFuture<>();
    private final HttpResponse response = HttpResponse.of(result);
    private final RunGroup runs = new RunGroup();

    // The fields below are guarded by this.
    private final List<float[]> vectors = new ArrayList<>();
    private String model = "";
    private int finishedCount;
    private int tokens;

    /**
     * Creates a batch.
     *
     * @param extractor extracts an input's vector
     * @param start starts a generation
     * @param formatResult builds the response for the result
     * @param formatError builds the response for an error
     * @param onEnd called once at the end with the number of tokens computed
     */
    EmbeddingBatch(
            List<GenerateRequest> texts,
            Extractor extractor,
            BiConsumer<GenerateRequest, GenerationListener> start,
            Function<Result, HttpResponse> formatResult,
            Function<Problem, HttpResponse> formatError,
            IntConsumer onEnd) {
        this.texts = texts;
        this.extractor = extractor;
        this.formatResult = formatResult;
        this.formatError = formatError;
        for (int i = 0; i < texts.size(); i++) {
            GenerateRequest text = texts.get(i);
            vectors.add(new float[0]);
            runs.add(new InputListener(i), listener -> start.accept(text, listener));
        }
        var _ =
                response.whenComplete()
                        .handle((_, failure) -> {
                            if (failure != null) {
                                runs.cancel();
                            }
                            onEnd.accept(tokens());
                            return null;
                        });
    }

    /** Starts the batch and returns a response that completes with it. */
    HttpResponse start() {
        runs.start();
        return response;
    }

    private final class InputListener extends RunGroup.RunListener {
        private final int index;

        InputListener(int index) {
            super(runs);
            this.index = index;
        }

        @Override
        public void onEvent(GenerationEvent event) {
            switch (event.getEventCase()) {
                case STARTED -> setModel(event.getStarted().getModelId());
                case DELTA -> setVector(index, extractor.extract().apply(event.getDelta()));
                case FINISHED -> {
                    finish(index, event.getFinished().getPromptTokens());
                    return;
                }
                case FAILED -> {
                    fail(Wire.fromWire(event.getFailed().getProblem()));
                    return;
                }
                case PREFILLED, REROUTED, LEAVING, EVENT_NOT_SET -> {}
            }
            requestNext();
        }
    }

    private synchronized void setModel(String id) {
        model = id;
    }

    private synchronized void setVector(int index, float[] vector) {
        if (vector.length > 0) {
            vectors.set(index, vector);
        }
    }

    private void finish(int index, int promptTokens) {
        Result batch = null;
        synchronized (this) {
            tokens += promptTokens;
            finishedCount++;
            if (vectors.get(index).length > 0 && finishedCount == texts.size()) {
                batch = new Result(List.copyOf(vectors), model, tokens);
            }
        }
        if (batch != null) {
            result.complete(formatResult.apply(batch));
        } else if (isMissing(index)) {
            fail(missingOutput());
        }
    }

    private synchronized int tokens() {
        return tokens;
    }

    private synchronized boolean isMissing(int index) {
        return vectors.get(index).length == 0;
    }

    private synchronized Problem missingOutput() {
        return Problem.inField("model", extractor.missingMessage().formatted(model));
    }

    private void fail(Problem problem) {
        result.complete(formatError.apply(problem));
        runs.cancel();
    }
}
