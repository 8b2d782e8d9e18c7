package coop.sahkar.coordinator.gateway;

import com.linecorp.armeria.common.HttpResponse;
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
 * Numbers that a model finds for each of some texts, such as embeddings, a few of them at the same
 * time. What goes wrong with one ends all.
 */
final class EmbeddingBatch {
    /**
     * What came out.
     *
     * @param numbers of the texts, in their order
     * @param model id of the model that found them
     * @param tokens of all the texts
     */
    record Result(List<float[]> numbers, String model, int tokens) {}

    /**
     * What is wanted of each text.
     *
     * @param numbers what the model's token says of them; none if nothing
     * @param nothing a sentence about a model, %s, that says nothing of them
     */
    record Extractor(Function<Delta, float[]> numbers, String nothing) {}

    private final List<GenerateRequest> texts;
    private final Extractor reading;
    private final Function<Result, HttpResponse> written;
    private final Function<Problem, HttpResponse> refused;
    private final CompletableFuture<HttpResponse> answer = new CompletableFuture<>();
    private final HttpResponse response = HttpResponse.of(answer);
    private final RunGroup runs = new RunGroup();

    // All below: guarded by this.
    private final List<float[]> numbers = new ArrayList<>();
    private String model = "";
    private int complete;
    private int tokens;

    /**
     * @param reading finds a text's numbers
     * @param start begins a generation
     * @param written the response to what comes out
     * @param refused the response to what went wrong
     * @param over is told at the end, once, how many tokens were computed
     */
    EmbeddingBatch(
            List<GenerateRequest> texts,
            Extractor reading,
            BiConsumer<GenerateRequest, GenerationListener> start,
            Function<Result, HttpResponse> written,
            Function<Problem, HttpResponse> refused,
            IntConsumer over) {
        this.texts = texts;
        this.reading = reading;
        this.written = written;
        this.refused = refused;
        for (int i = 0; i < texts.size(); i++) {
            GenerateRequest text = texts.get(i);
            numbers.add(new float[0]);
            runs.add(new InputListener(i), reader -> start.accept(text, reader));
        }
        var _ =
                response.whenComplete()
                        .handle((_, failure) -> {
                            if (failure != null) {
                                runs.cancel();
                            }
                            over.accept(tokens());
                            return null;
                        });
    }

    /** Begins, and answers when all is done. */
    HttpResponse begin() {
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
        public void event(GenerationEvent event) {
            switch (event.getEventCase()) {
                case STARTED -> named(event.getStarted().getModelId());
                case DELTA -> take(index, reading.numbers().apply(event.getDelta()));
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
            next();
        }
    }

    private synchronized void named(String id) {
        model = id;
    }

    private synchronized void take(int index, float[] found) {
        if (found.length > 0) {
            numbers.set(index, found);
        }
    }

    private void finish(int index, int promptTokens) {
        Result all = null;
        synchronized (this) {
            tokens += promptTokens;
            complete++;
            if (numbers.get(index).length > 0 && complete == texts.size()) {
                all = new Result(List.copyOf(numbers), model, tokens);
            }
        }
        if (all != null) {
            answer.complete(written.apply(all));
        } else if (isMissing(index)) {
            fail(nothing());
        }
    }

    private synchronized int tokens() {
        return tokens;
    }

    private synchronized boolean isMissing(int index) {
        return numbers.get(index).length == 0;
    }

    private synchronized Problem nothing() {
        return Problem.inField("model", reading.nothing().formatted(model));
    }

    private void fail(Problem problem) {
        answer.complete(refused.apply(problem));
        runs.cancel();
    }
}
