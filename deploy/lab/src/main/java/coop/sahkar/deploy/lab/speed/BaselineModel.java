package coop.sahkar.deploy.lab.speed;

import coop.sahkar.worker.engine.StageWarmup;
import coop.sahkar.worker.llama.ComputeThreads;
import coop.sahkar.worker.llama.LlamaModel;
import coop.sahkar.worker.llama.LlamaStage;
import coop.sahkar.worker.llama.binding.LlamaLibrary;
import coop.sahkar.worker.llama.binding.StageOptions;
import coop.sahkar.worker.stage.BatchInput;
import coop.sahkar.worker.stage.LoadedStage;
import coop.sahkar.worker.stage.Sampling;
import coop.sahkar.worker.stage.StageException;
import coop.sahkar.worker.stage.TokenSampler;
import java.lang.foreign.Arena;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.random.RandomGenerator;

/**
 * The benchmark baseline: the same library running the whole model in this process, without
 * workers, links or sessions. Confined to the thread that opened it.
 */
final class BaselineModel implements AutoCloseable {
    /** The same batch size as a stage, so that both do the same arithmetic. */
    static final int BATCH_ROWS = 128;

    static final Sampling GREEDY = Sampling.builder().build();

    private final LlamaModel model;
    private final LlamaStage stage;
    private final Arena arena = Arena.ofConfined();
    private final BatchInput rows;
    private int[] history = new int[0];

    BaselineModel(LlamaLibrary library, Path file, int threads, int positions)
            throws StageException {
        this(library, file, options(threads, positions));
    }

    BaselineModel(LlamaLibrary library, Path file, StageOptions options) throws StageException {
        model = LlamaModel.load(library, file, 0);
        model.computeOn(new ComputeThreads(library, options.threads(), false));
        stage = model.openUnsplit(options);
        rows = new BatchInput(arena, stage.shape().maxRows(), model.width());
    }

    static StageOptions options(int threads, int positions) {
        return new StageOptions(threads, positions, 1, BATCH_ROWS, StageOptions.KvType.F16);
    }

    /** Runs the warm-up that a worker runs on each stage it has loaded. */
    void warmUp() {
        StageWarmup.warmUp(new LoadedStage(stage, model.vocabulary()));
    }

    /** Tokenizes a prompt, including the BOS token. */
    int[] tokenize(String prompt) {
        return model.vocabulary().tokenize(prompt, true, false);
    }

    int countTokens(String prompt) {
        return tokenize(prompt).length;
    }

    /**
     * Prefills a prompt for {@link #decode}.
     *
     * @return prompt tokens per second, measured up to the first output token
     */
    double prefill(int[] prompt) throws StageException {
        stage.truncate(0, 0);
        try (TokenSampler sampler = stage.newSampler(GREEDY)) {
            long startNanos = System.nanoTime();
            int lastRow = computePrompt(prompt);
            history = Arrays.copyOf(prompt, prompt.length + 1);
            history[prompt.length] = sampler.sample(stage.logits(lastRow), prompt.length, history);
            return prompt.length * 1e9 / (System.nanoTime() - startNanos);
        }
    }

    /**
     * Decodes greedily from the last prefilled prompt; may be called repeatedly.
     *
     * @param tokens the output length, including the first token, which prefill produced
     * @return tokens per second from the first token to the last
     */
    double decode(int tokens) throws StageException {
        int from = history.length - 1;
        int[] sequence = Arrays.copyOf(history, from + tokens);
        stage.truncate(0, from);
        try (TokenSampler sampler = stage.newSampler(GREEDY)) {
            long startNanos = System.nanoTime();
            for (int position = from; position < sequence.length - 1; position++) {
                rows.clear();
                rows.add(sequence[position], position, 0, true);
                stage.compute(rows);
                sequence[position + 1] = sampler.sample(stage.logits(0), position + 1, sequence);
            }
            return (tokens - 1) * 1e9 / (System.nanoTime() - startNanos);
        }
    }

    /**
     * Appends random tokens from a position on, in as few batches as hold them.
     *
     * @return tokens per second
     */
    double append(int first, int count, RandomGenerator random) throws StageException {
        long startNanos = System.nanoTime();
        for (int position = first; position < first + count; ) {
            rows.clear();
            while (rows.count() < rows.capacity() && position < first + count) {
                int token = random.nextInt(model.vocabulary().size());
                rows.add(token, position, 0, ++position == first + count);
            }
            stage.compute(rows);
        }
        return count * 1e9 / (System.nanoTime() - startNanos);
    }

    /**
     * Removes the positions from {@code length} on if that is cheap, and returns how many remain.
     */
    int tryTruncate(int length, int held) {
        return stage.needsCheckpoints() ? held : stage.truncate(0, length);
    }

    private int computePrompt(int[] prompt) throws StageException {
        int lastRow = 0;
        for (int from = 0; from < prompt.length; from += BATCH_ROWS) {
            rows.clear();
            for (int position = from;
                    position < Math.min(from + BATCH_ROWS, prompt.length);
                    position++) {
                lastRow = rows.add(prompt[position], position, 0, position == prompt.length - 1);
            }
            stage.compute(rows);
        }
        return lastRow;
    }

    @Override
    public void close() {
        stage.close();
        model.close();
        arena.close();
    }
}
