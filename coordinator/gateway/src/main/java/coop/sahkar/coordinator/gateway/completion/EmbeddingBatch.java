package coop.sahkar.coordinator.gateway.completion;

import com.linecorp.armeria.common.HttpResponse;
import coop.sahkar.coordinator.gateway.core.Problems;
import coop.sahkar.coordinator.gateway.generation.GenerationListener;
import coop.sahkar.proto.Limits;
import coop.sahkar.proto.MarkedText;
import coop.sahkar.proto.Problem;
import coop.sahkar.proto.Wire;
import coop.sahkar.proto.v1.Delta;
import coop.sahkar.proto.v1.GenerateRequest;
import coop.sahkar.proto.v1.GenerationEvent;
import coop.sahkar.proto.v1.TextBatch;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collections;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.function.BiConsumer;
import java.util.function.Function;
import java.util.function.IntConsumer;
import java.util.function.UnaryOperator;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * Computes a vector (an embedding or a rerank score) for each input text, a few runs at a time. A
 * run has one text for a decoder, and a {@link TextBatch} for an encoder. A run whose output was
 * lost is repeated; any other failure fails the whole batch.
 */
public final class EmbeddingBatch {
    /**
     * A repair replays a decoder's token, but not the embedding or the logprobs that came with it.
     */
    private static final int MAX_ATTEMPTS = 3;

    /** Bounds the work that is lost with a worker; a longer text is a run of its own. */
    private static final int MAX_RUN_CHARS = 16 * 1024;

    /** How a head names a text of a {@link TextBatch}. */
    private static final Pattern TEXT_FIELD = Pattern.compile("texts\\[([0-9]{1,4})]");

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
     * @param field the name of the request's list of inputs
     * @param extract extracts a run's outputs from a delta; empty if it has none
     * @param convert turns one input's output into its vector; empty if that is impossible
     * @param missingMessage the error message for a model, %s, that produces no such output
     */
    public record Extractor(
            String field,
            Function<Delta, float[]> extract,
            UnaryOperator<float[]> convert,
            String missingMessage) {
        /** Extracts {@code Delta.embedding}. */
        public static float[] embedding(Delta delta) {
            float[] values = new float[delta.getEmbeddingCount()];
            for (int i = 0; i < values.length; i++) {
                values[i] = delta.getEmbedding(i);
            }
            return values;
        }
    }

    private final Extractor extractor;
    private final BiConsumer<GenerateRequest, GenerationListener> start;
    private final Function<Result, HttpResponse> formatResult;
    private final Function<Problem, HttpResponse> formatError;
    private final CompletableFuture<HttpResponse> result = new CompletableFuture<>();
    private final HttpResponse response = HttpResponse.of(result);
    private final RunGroup runs = new RunGroup();
    private final int inputCount;

    // The fields below are guarded by this.
    private final List<float[]> vectors;
    private int finishedCount;
    private int tokens;

    /**
     * Creates a batch.
     *
     * @param requests the runs, in the order of their inputs
     * @param extractor extracts an input's vector
     * @param start starts a generation
     * @param formatResult builds the response for the result
     * @param formatError builds the response for an error
     * @param onEnd called once at the end with the number of tokens computed
     */
    EmbeddingBatch(
            List<GenerateRequest> requests,
            Extractor extractor,
            BiConsumer<GenerateRequest, GenerationListener> start,
            Function<Result, HttpResponse> formatResult,
            Function<Problem, HttpResponse> formatError,
            IntConsumer onEnd) {
        this.extractor = extractor;
        this.start = start;
        this.formatResult = formatResult;
        this.formatError = formatError;
        int first = 0;
        for (GenerateRequest request : requests) {
            queue(request, first, 1);
            first += textCount(request);
        }
        inputCount = first;
        vectors = new ArrayList<>(Collections.nCopies(inputCount, new float[0]));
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

    /**
     * Divides texts into runs for an encoder.
     *
     * @param template the model, the request id and the batch's options
     */
    public static List<GenerateRequest> encoderRuns(GenerateRequest template, List<String> texts) {
        List<GenerateRequest> requests = new ArrayList<>();
        int queryChars = template.getBatch().getQuery().length();
        int next = 0;
        while (next < texts.size()) {
            TextBatch.Builder batch = template.getBatch().toBuilder();
            long chars = 0;
            while (next < texts.size() && batch.getTextsCount() < Limits.MAX_BATCH_TEXTS) {
                chars += queryChars + texts.get(next).length();
                if (chars > MAX_RUN_CHARS && batch.getTextsCount() > 0) {
                    break;
                }
                batch.addTexts(texts.get(next++));
            }
            requests.add(template.toBuilder().setBatch(batch).build());
        }
        return requests;
    }

    private static int textCount(GenerateRequest request) {
        return request.hasBatch() ? request.getBatch().getTextsCount() : 1;
    }

    private void queue(GenerateRequest request, int first, int attempt) {
        runs.add(
                new InputListener(request, first, attempt),
                listener -> start.accept(request, listener));
    }

    /** Starts the batch and returns a response that completes with it. */
    HttpResponse start() {
        runs.start();
        return response;
    }

    /** Receives one run, whose inputs start at index {@code first}. */
    private final class InputListener extends RunGroup.RunListener {
        private final GenerateRequest request;
        private final int first;
        private final int attempt;
        private String model = "";
        private float[] outputs = {};
        private boolean rerouted;

        InputListener(GenerateRequest request, int first, int attempt) {
            super(runs);
            this.request = request;
            this.first = first;
            this.attempt = attempt;
        }

        @Override
        public void onEvent(GenerationEvent event) {
            switch (event.getEventCase()) {
                case STARTED -> model = event.getStarted().getModelId();
                case REROUTED -> rerouted = true;
                case DELTA -> {
                    float[] extracted = extractor.extract().apply(event.getDelta());
                    outputs = extracted.length > 0 ? extracted : outputs;
                }
                case FINISHED -> {
                    onFinished(event.getFinished().getPromptTokens());
                    return;
                }
                case FAILED -> {
                    fail(withInputName(Wire.fromWire(event.getFailed().getProblem())));
                    return;
                }
                case PREFILLED, LEAVING, EVENT_NOT_SET -> {}
            }
            requestNext();
        }

        private void onFinished(int promptTokens) {
            int count = textCount(request);
            boolean complete = outputs.length > 0 && outputs.length % count == 0;
            if (!complete && attempt < MAX_ATTEMPTS) {
                queue(request, first, attempt + 1);
                return;
            }
            if (!complete && rerouted) {
                fail(Problems.workerLost("Workers were lost in every attempt; try again."));
                return;
            }
            int width = complete ? outputs.length / count : 0;
            List<float[]> converted = new ArrayList<>();
            for (int i = 0; i < count; i++) {
                float[] output = Arrays.copyOfRange(outputs, i * width, (i + 1) * width);
                converted.add(complete ? extractor.convert().apply(output) : output);
            }
            if (converted.getFirst().length == 0) {
                fail(Problem.inField("model", extractor.missingMessage().formatted(model)));
            } else if (store(first, converted, promptTokens)) {
                result.complete(formatResult.apply(snapshot(model)));
            }
        }

        /** Names the input that is too long or invalid by its index in the client's request. */
        private Problem withInputName(Problem problem) {
            Matcher text = TEXT_FIELD.matcher(problem.field());
            boolean named = text.matches();
            boolean tooLong = problem.kind() == Problem.Kind.CONTEXT_LENGTH_EXCEEDED;
            if (!named && !tooLong) {
                return problem;
            }
            int index = first + (named ? Integer.parseInt(text.group(1)) : 0);
            String field =
                    problem.field().equals("query")
                            ? "query"
                            : "%s[%d]".formatted(extractor.field(), index);
            String verdict = tooLong ? " is too long. " : " is invalid. ";
            return new Problem(
                    problem.kind(),
                    MarkedText.format("%s%s%s", field, verdict, problem.marked()),
                    field,
                    0);
        }
    }

    /** Stores a run's vectors; true if they were the last. */
    private synchronized boolean store(int first, List<float[]> computed, int promptTokens) {
        for (int i = 0; i < computed.size(); i++) {
            vectors.set(first + i, computed.get(i));
        }
        tokens += promptTokens;
        finishedCount += computed.size();
        return finishedCount == inputCount;
    }

    private synchronized Result snapshot(String model) {
        return new Result(List.copyOf(vectors), model, tokens);
    }

    private synchronized int tokens() {
        return tokens;
    }

    private void fail(Problem problem) {
        result.complete(formatError.apply(problem));
        runs.cancel();
    }
}
