package coop.sahkar.worker.encoder;

import coop.sahkar.proto.ComputeFaults;
import coop.sahkar.proto.Problem;
import coop.sahkar.proto.time.Time;
import coop.sahkar.worker.encoder.EncoderTokenizer.Input;
import coop.sahkar.worker.engine.EngineListener;
import coop.sahkar.worker.engine.EngineState;
import coop.sahkar.worker.engine.session.StageMetrics;
import coop.sahkar.worker.engine.session.StageStats;
import coop.sahkar.worker.stage.EngineLimits;
import coop.sahkar.worker.stage.StageException;
import coop.sahkar.worker.stage.StageLostException;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.Set;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import java.util.function.BooleanSupplier;
import java.util.function.IntConsumer;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Runs one encoder model on a platform thread that loads, owns and closes it.
 *
 * <p>A batch takes one text from each job in turn, so a search query does not wait for an upload.
 * Encoding has low priority: while the worker's other models have sessions, the engine pauses
 * between batches and leaves them most of the time.
 */
public final class EncoderEngine implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(EncoderEngine.class);

    /** The most jobs that wait or run. */
    static final int MAX_JOBS = 64;

    /** The size of a batch, unless one text is longer. Its attention mask grows with the square. */
    static final int BATCH_TOKENS = 256;

    /** The pause for other models, as a multiple of the last batch's duration. */
    static final int PAUSE_FACTOR = 3;

    private static final long PAUSE_STEP_MILLIS = 10;

    /** Progress reports keep a gateway from timing out on a job that advances slowly. */
    private static final long PROGRESS_NANOS = TimeUnit.SECONDS.toNanos(1);

    /** Loads the model, on the engine's thread. */
    @FunctionalInterface
    public interface Loader {
        Encoder load() throws StageException;
    }

    /**
     * Texts to encode.
     *
     * @param texts at least one
     * @param query what a reranker scores each text against; empty for an embedding model
     * @param truncate whether to truncate a text that is too long, instead of failing
     * @param maxInputTokens the longest input, with the query; 0 for the model's context
     * @param maxTextTokens the longest text, without the query; 0 for no limit
     * @param onProgress receives the tokens computed so far, on the engine's thread
     */
    public record Job(
            List<String> texts,
            String query,
            boolean truncate,
            int maxInputTokens,
            int maxTextTokens,
            IntConsumer onProgress) {}

    /** The outcome of a job. */
    public sealed interface Outcome {}

    /** One output per text, in order, and the token count of all texts. */
    public record Encoded(List<float[]> outputs, int tokens) implements Outcome {}

    /** The job failed. If a text is at fault, the problem's field is {@code texts[i]}. */
    public record Failed(Problem problem) implements Outcome {}

    /** A submitted job. All but its outcome is confined to the engine's thread. */
    private static final class Task {
        final Job job;
        final CompletableFuture<Outcome> outcome = new CompletableFuture<>();
        final ArrayDeque<Input> inputs = new ArrayDeque<>();
        final List<float[]> outputs = new ArrayList<>();
        int tokens;

        Task(Job job) {
            this.job = job;
        }

        void fail(Problem problem) {
            outcome.complete(new Failed(problem));
        }
    }

    private final String name;
    private final Loader loader;
    private final BooleanSupplier othersBusy;
    private final EngineListener listener;
    private final Time time;
    private final Thread thread;
    private final StageMetrics meter = new StageMetrics(EngineLimits.DEFAULT);
    private final Set<Task> open = ConcurrentHashMap.newKeySet();
    private final BlockingQueue<Task> submitted = new LinkedBlockingQueue<>();

    /** Tasks with inputs left, in the order of their next turns. Engine's thread only. */
    private final ArrayDeque<Task> running = new ArrayDeque<>();

    private volatile @Nullable EncoderTokenizer tokenizer;
    private volatile boolean stopped;

    /**
     * Creates an engine; call {@link #launch} to start it.
     *
     * @param name for the thread and for messages
     * @param othersBusy whether this worker is generating tokens with another model
     */
    public EncoderEngine(
            String name,
            Loader loader,
            BooleanSupplier othersBusy,
            EngineListener listener,
            Time time) {
        this.name = name;
        this.loader = loader;
        this.othersBusy = othersBusy;
        this.listener = listener;
        this.time = time;
        this.thread = Thread.ofPlatform().name("encoder-" + name).daemon(true).unstarted(this::run);
    }

    public void launch() {
        thread.start();
    }

    /** The model's tokenizer; available once the engine is serving. */
    public EncoderTokenizer tokenizer() {
        return Objects.requireNonNull(tokenizer);
    }

    /** Queues a job. Cancelling the result drops the texts that have not been computed. */
    public synchronized CompletableFuture<Outcome> submit(Job job) {
        Task task = new Task(job);
        if (stopped) {
            task.fail(stoppedProblem());
        } else if (open.size() >= MAX_JOBS) {
            task.fail(
                    Problem.of(
                            Problem.Kind.OVERLOADED,
                            "The queue of " + name + " is full; try again later."));
        } else {
            open.add(task);
            var _ = task.outcome.whenComplete((_, _) -> open.remove(task));
            submitted.add(task);
        }
        return task.outcome;
    }

    /**
     * Returns the current statistics, in which a job counts as a session.
     *
     * @param kvCells the assigned capacity to report; an encoder has no KV cache
     */
    public StageStats stats(int kvCells) {
        meter.sessions.set(open.size());
        return meter.snapshot(kvCells, 0, time.nanoTime());
    }

    /** True if a batch is past its deadline. */
    public boolean isOverdue() {
        return meter.isOverdue(time.nanoTime());
    }

    private void run() {
        EngineState finalState = EngineState.STOPPED;
        String failure = "";
        try (Encoder encoder = loader.load()) {
            tokenizer = encoder.tokenizer();
            listener.onStateChanged(EngineState.SERVING, "");
            serve(encoder);
        } catch (InterruptedException _) {
            LOG.debug("{}: closed", name);
        } catch (StageException | StageLostException e) {
            finalState = EngineState.FAILED;
            failure = String.valueOf(e.getMessage());
        } catch (RuntimeException | Error e) {
            LOG.error("{}: the encoder failed", name, e);
            finalState = EngineState.FAILED;
            failure = "Internal error in the encoder: " + e + ". See the worker's log.";
        }
        synchronized (this) {
            stopped = true;
        }
        open.forEach(task -> task.fail(stoppedProblem()));
        listener.onStateChanged(finalState, failure);
    }

    private Problem stoppedProblem() {
        return Problem.of(
                Problem.Kind.WORKER_LOST,
                "The worker has stopped serving " + name + ". Try again.");
    }

    private void serve(Encoder encoder) throws InterruptedException {
        long pauseUntilNanos = time.nanoTime();
        long reportedNanos = pauseUntilNanos;
        while (!stopped) {
            if (running.isEmpty()) {
                admit(submitted.take());
            }
            while (time.nanoTime() - pauseUntilNanos < 0 && othersBusy.getAsBoolean()) {
                time.sleep(PAUSE_STEP_MILLIS, TimeUnit.MILLISECONDS);
            }
            for (Task task = submitted.poll(); task != null; task = submitted.poll()) {
                admit(task);
            }
            long startNanos = time.nanoTime();
            computeBatch(encoder);
            long now = time.nanoTime();
            pauseUntilNanos = now + PAUSE_FACTOR * (now - startNanos);
            if (now - reportedNanos >= PROGRESS_NANOS) {
                reportedNanos = now;
                running.forEach(task -> task.job.onProgress().accept(task.tokens));
            }
        }
    }

    /** Tokenizes a task's texts, so that an invalid one fails it before anything is computed. */
    private void admit(Task task) {
        Job job = task.job;
        EncoderTokenizer texts = tokenizer().limitedTo(job.maxInputTokens());
        int[] prefix = texts.prefix(job.query(), job.truncate());
        if (prefix.length >= texts.maxTokens()) {
            task.fail(tooLong("query", prefix.length, texts));
            return;
        }
        texts = texts.limitedTo(texts.inputLength(prefix, job.maxTextTokens()));
        for (String text : job.texts()) {
            String field = "texts[" + task.inputs.size() + "]";
            Input input = texts.input(prefix, text, job.truncate());
            if (input.tokens().length > texts.maxTokens()) {
                task.fail(tooLong(field, input.tokens().length, texts));
                return;
            }
            if (input.tokens().length == 0) {
                task.fail(Problem.inField(field, "A text has no tokens; leave it out."));
                return;
            }
            task.inputs.add(input);
        }
        running.add(task);
    }

    private static Problem tooLong(String field, int tokens, EncoderTokenizer texts) {
        return new Problem(
                Problem.Kind.CONTEXT_LENGTH_EXCEEDED,
                "It takes %d tokens, and the model reads at most %d; shorten it, or set truncate."
                        .formatted(tokens, texts.maxTokens()),
                field,
                0);
    }

    private void computeBatch(Encoder encoder) {
        running.removeIf(task -> task.outcome.isDone());
        int capacity = Math.min(BATCH_TOKENS, tokenizer().maxTokens());
        List<Task> owners = new ArrayList<>();
        List<Input> batch = new ArrayList<>();
        int tokens = 0;
        while (!running.isEmpty() && batch.size() < Encoder.MAX_INPUTS) {
            int length = running.getFirst().inputs.getFirst().tokens().length;
            if (!batch.isEmpty() && tokens + length > capacity) {
                break;
            }
            Task task = running.removeFirst();
            owners.add(task);
            batch.add(task.inputs.removeFirst());
            tokens += length;
            if (!task.inputs.isEmpty()) {
                running.addLast(task);
            }
        }
        if (batch.isEmpty()) {
            return;
        }
        meter.markBusy(tokens, time.nanoTime());
        try {
            List<float[]> outputs = encoder.encode(batch);
            meter.recordRows(tokens);
            for (int i = 0; i < batch.size(); i++) {
                deliver(owners.get(i), batch.get(i), outputs.get(i));
            }
        } catch (StageException e) {
            owners.forEach(task -> task.fail(ComputeFaults.of(String.valueOf(e.getMessage()))));
        } finally {
            meter.markIdle();
        }
    }

    private void deliver(Task task, Input input, float[] output) {
        for (float value : output) {
            if (!Float.isFinite(value)) {
                task.fail(ComputeFaults.of(name + " computed a value that is not a number."));
                return;
            }
        }
        task.outputs.add(output);
        task.tokens += input.tokens().length;
        if (task.outputs.size() == task.job.texts().size()) {
            task.outcome.complete(new Encoded(task.outputs, task.tokens));
        }
    }

    /** Fails all jobs and frees the model. Waits for the current batch, for a limited time. */
    @Override
    public void close() {
        stopped = true;
        thread.interrupt();
        Duration timeout =
                Duration.ofMillis(time.stretch(EngineLimits.DEFAULT.closeTimeoutMillis()));
        try {
            if (thread.isAlive() && !thread.join(timeout)) {
                LOG.warn("{}: still computing after {} ms", name, timeout.toMillis());
            }
        } catch (InterruptedException _) {
            Thread.currentThread().interrupt();
        }
    }
}
