package coop.sahkar.worker.engine;

import coop.sahkar.proto.HiddenCodec;
import coop.sahkar.proto.Problem;
import coop.sahkar.proto.RouteStage;
import coop.sahkar.proto.SamplerType.Parameter;
import coop.sahkar.proto.SealedTicket;
import coop.sahkar.proto.SessionId;
import coop.sahkar.proto.Span;
import coop.sahkar.proto.Ticket;
import coop.sahkar.proto.time.Time;
import coop.sahkar.worker.boundarylog.LogStorage;
import coop.sahkar.worker.draft.Drafter;
import coop.sahkar.worker.engine.batch.BatchPolicy;
import coop.sahkar.worker.engine.session.StageMetrics;
import coop.sahkar.worker.head.GenerationEnd;
import coop.sahkar.worker.head.GenerationSink;
import coop.sahkar.worker.head.GenerationStart;
import coop.sahkar.worker.head.PromptImages;
import coop.sahkar.worker.prompt.TextAssembler;
import coop.sahkar.worker.stage.BatchInput;
import coop.sahkar.worker.stage.EngineLimits;
import coop.sahkar.worker.stage.Links;
import coop.sahkar.worker.stage.LoadedStage;
import coop.sahkar.worker.stage.Sampling;
import coop.sahkar.worker.stage.StageMessage.Close;
import coop.sahkar.worker.stage.StageMessage.Frame;
import coop.sahkar.worker.stage.StageMessage.Frames;
import coop.sahkar.worker.stage.StageMessage.Open;
import coop.sahkar.worker.stage.StageMessage.Token;
import coop.sahkar.worker.stage.StageMessage.Tokens;
import coop.sahkar.worker.stage.StageShape;
import coop.sahkar.worker.stage.Vocabulary;
import java.lang.foreign.Arena;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.concurrent.TimeUnit;
import java.util.function.LongSupplier;
import org.jspecify.annotations.Nullable;

/**
 * Warms up a freshly loaded stage with synthetic sessions, so that the first real one does not wait
 * for weights to be paged in, graphs to be planned and code to be JIT-compiled. That session may be
 * failing over from a lost worker while its client waits. Sends nothing and leaves the KV cache
 * empty.
 */
public final class StageWarmup {
    /** Time budget; a session is skipped if, at the previous one's speed, it would end later. */
    private static final long MAX_NANOS = TimeUnit.MILLISECONDS.toNanos(700);

    /** Prompt length of each session; a slow machine skips the longer ones. */
    private static final int[] PROMPT_LENGTHS = {1, 16, 128};

    private static final int DECODE_STEPS = 24;
    private static final int EPOCH = 1;
    private static final Sampling SAMPLING =
            Sampling.builder()
                    .temperature(0.8f)
                    .set(Parameter.TOP_K, 40)
                    .set(Parameter.TOP_P, 0.95f)
                    .seed(1)
                    .build();

    private final StageShape shape;
    private final @Nullable Vocabulary vocabulary;
    private final StageCore core;
    private final BatchExecutor executor;
    private final LongSupplier nanoClock;
    private final List<RouteStage> route;
    private final int index;

    private StageWarmup(LoadedStage loaded, BatchInput rows, LongSupplier nanoClock) {
        this.shape = loaded.stage().shape();
        this.vocabulary = loaded.vocabulary();
        this.nanoClock = nanoClock;
        this.route = route(shape);
        this.index = shape.isHead() ? 0 : 1;
        Links discard = (_, _) -> {};
        StageMetrics meter = new StageMetrics(EngineLimits.DEFAULT);
        this.core =
                new StageCore(
                        loaded,
                        rows,
                        discard,
                        EngineLimits.DEFAULT,
                        LogStorage.inMemory(LogStorage.MEMORY_BYTES),
                        BatchPolicy.DEFAULT.withDrafts(0),
                        meter,
                        nanoClock,
                        _ -> {});
        this.executor =
                new BatchExecutor(core, loaded.stage(), discard, meter, nanoClock, nanoClock);
    }

    /**
     * Warms up a stage, for under a second unless the very first row takes longer.
     *
     * @param loaded a stage without sessions; call on the thread that owns it
     */
    public static void warmUp(LoadedStage loaded) {
        warmUp(loaded, Time.system()::nanoTime);
    }

    static void warmUp(LoadedStage loaded, LongSupplier nanoClock) {
        StageShape shape = loaded.stage().shape();
        try (Arena arena = Arena.ofConfined()) {
            BatchInput rows = new BatchInput(arena, shape.maxRows(), shape.width());
            new StageWarmup(loaded, rows, nanoClock).run();
        }
    }

    private void run() {
        long startNanos = nanoClock.getAsLong();
        long previousStartNanos = startNanos;
        for (int i = 0; i < PROMPT_LENGTHS.length; i++) {
            long now = nanoClock.getAsLong();
            long estimate =
                    i == 0
                            ? 0
                            : (now - previousStartNanos)
                                    * PROMPT_LENGTHS[i]
                                    / (PROMPT_LENGTHS[i - 1] + DECODE_STEPS);
            boolean fits = PROMPT_LENGTHS[i] + DECODE_STEPS < shape.kvCells();
            if (!fits || now - startNanos + estimate > MAX_NANOS) {
                return;
            }
            previousStartNanos = now;
            runSession(i + 1, PROMPT_LENGTHS[i], startNanos + MAX_NANOS);
        }
    }

    private void runSession(int number, int promptRows, long endNanos) {
        Ticket ticket =
                new Ticket(
                        new SessionId(0, number),
                        EPOCH,
                        "rehearsal",
                        shape.blockCount(),
                        route,
                        "",
                        promptRows + DECODE_STEPS + 1,
                        Long.MAX_VALUE,
                        0);
        SealedTicket sealed = new SealedTicket(ticket, new byte[0], new byte[0], "");
        if (shape.isHead()) {
            runAsHead(sealed, promptRows, endNanos);
        } else {
            runDownstream(sealed, promptRows, endNanos);
        }
    }

    private void runAsHead(SealedTicket sealed, int promptRows, long endNanos) {
        Vocabulary tokenizer = vocabulary;
        if (tokenizer == null) {
            throw new IllegalStateException("a head without a vocabulary");
        }
        int tokenId = 0;
        while (tokenId < tokenizer.size() - 1 && tokenizer.isEndOfGeneration(tokenId)) {
            tokenId++;
        }
        int[] prompt = new int[promptRows];
        Arrays.fill(prompt, tokenId);
        SessionId id = sealed.ticket().session();
        core.start(
                new GenerationStart(
                        sealed,
                        SAMPLING,
                        prompt,
                        new int[0],
                        0,
                        DECODE_STEPS,
                        new TextAssembler(tokenizer, List.of(), 0),
                        new NoOpSink(),
                        EPOCH,
                        0,
                        new Drafter(),
                        PromptImages.none(),
                        false));
        compute();
        for (int i = 0; i < DECODE_STEPS && nanoClock.getAsLong() < endNanos; i++) {
            Token token = new Token(id, EPOCH, promptRows + i, tokenId);
            core.accept(new Tokens(List.of(token)), nanoClock.getAsLong());
            compute();
        }
        core.cancel(id, EPOCH);
    }

    private void runDownstream(SealedTicket sealed, int promptRows, long endNanos) {
        SessionId id = sealed.ticket().session();
        core.accept(new Open(sealed, index, SAMPLING), nanoClock.getAsLong());
        feedFrame(id, 0, promptRows);
        for (int i = 0; i < DECODE_STEPS && nanoClock.getAsLong() < endNanos; i++) {
            feedFrame(id, promptRows + i, 1);
        }
        core.accept(new Close(id, EPOCH), nanoClock.getAsLong());
    }

    private void feedFrame(SessionId id, int first, int rows) {
        int bytes = rows * shape.width() * Float.BYTES;
        ByteBuffer hidden = ByteBuffer.allocate(bytes).order(ByteOrder.LITTLE_ENDIAN);
        while (hidden.hasRemaining()) {
            hidden.putFloat(1);
        }
        Frame frame =
                new Frame(
                        id,
                        EPOCH,
                        first,
                        new int[rows],
                        true,
                        HiddenCodec.F32,
                        hidden.flip().asReadOnlyBuffer().order(ByteOrder.LITTLE_ENDIAN));
        core.accept(new Frames(List.of(frame)), nanoClock.getAsLong());
        compute();
    }

    private void compute() {
        while (core.hasWork()) {
            executor.step();
        }
    }

    /** Builds a route with placeholder workers around this stage. */
    private static List<RouteStage> route(StageShape shape) {
        List<RouteStage> stages = new ArrayList<>();
        Span span = shape.span();
        if (span.first() > 0) {
            stages.add(new RouteStage("before", "", new Span(0, span.first())));
        }
        stages.add(new RouteStage("here", "", span));
        if (span.end() < shape.blockCount()) {
            stages.add(new RouteStage("behind", "", new Span(span.end(), shape.blockCount())));
        }
        return stages;
    }

    private static final class NoOpSink implements GenerationSink {
        @Override
        public void onPrefill(int positions) {}

        @Override
        public void onDelta(int position, int[] tokens, String text) {}

        @Override
        public void onFinished(GenerationEnd end) {}

        @Override
        public void onRerouted(SealedTicket route, long repairMicros) {}

        @Override
        public void onFailed(Problem problem, String workerId) {}

        @Override
        public void onHeadLeaving() {}
    }
}
