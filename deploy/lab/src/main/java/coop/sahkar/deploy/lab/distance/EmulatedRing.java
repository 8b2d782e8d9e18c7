package coop.sahkar.deploy.lab.distance;

import coop.sahkar.deploy.lab.common.BenchException;
import coop.sahkar.deploy.lab.common.EventScheduler;
import coop.sahkar.deploy.server.network.LinkConditions;
import coop.sahkar.proto.HiddenCodec;
import coop.sahkar.proto.Problem;
import coop.sahkar.proto.RouteStage;
import coop.sahkar.proto.SealedTicket;
import coop.sahkar.proto.SessionId;
import coop.sahkar.proto.Span;
import coop.sahkar.proto.Ticket;
import coop.sahkar.worker.boundarylog.LogStorage;
import coop.sahkar.worker.draft.Drafter;
import coop.sahkar.worker.engine.SteppedEngine;
import coop.sahkar.worker.engine.batch.BatchPolicy;
import coop.sahkar.worker.head.GenerationEnd;
import coop.sahkar.worker.head.GenerationSink;
import coop.sahkar.worker.head.GenerationStart;
import coop.sahkar.worker.head.PromptImages;
import coop.sahkar.worker.head.RouteProvider;
import coop.sahkar.worker.prompt.TextAssembler;
import coop.sahkar.worker.ring.LinkEstimate;
import coop.sahkar.worker.stage.EngineLimits;
import coop.sahkar.worker.stage.Links;
import coop.sahkar.worker.stage.LoadedStage;
import coop.sahkar.worker.stage.Sampling;
import coop.sahkar.worker.stage.StageMessage;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.concurrent.TimeUnit;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;
import java.util.function.IntConsumer;

/**
 * The production engines of one route on a virtual clock, with the batch times of a GPU and links
 * that have a delay and a rate. TCP is not emulated: nothing is lost and nothing starts slowly.
 */
public final class EmulatedRing {
    private static final int KV_CELLS = 1 << 20;

    /** The envelope of one message, from protobuf to IP. */
    private static final int MESSAGE_BYTES = 120;

    private static final int DRAFT_BYTES = 12;
    private static final long MAX_NANOS = TimeUnit.DAYS.toNanos(1);

    /**
     * The times of the emulated hardware.
     *
     * @param batchMillis of a batch in one stage, apart from its rows
     * @param rowMillis of each row
     * @param draftMillis of one level of the draft model
     */
    public record Costs(double batchMillis, double rowMillis, double draftMillis) {}

    /**
     * What is emulated.
     *
     * @param width of the real model's hidden states
     * @param slowStage the index of the stage that is {@link #SLOWDOWN} times slower; -1 for none
     */
    public record Setup(int stages, int width, LinkConditions link, Costs costs, int slowStage) {
        static final int SLOWDOWN = 5;

        /** A ring of equal stages. */
        public Setup(int stages, int width, LinkConditions link, Costs costs) {
            this(stages, width, link, costs, -1);
        }

        double batchMillis(int stage, double rows) {
            return (stage == slowStage ? SLOWDOWN : 1)
                    * (costs.batchMillis + rows * costs.rowMillis);
        }

        HiddenCodec codec() {
            return LinkEstimate.isSlowBetweenHomes(link.nanosPerByte())
                    ? HiddenCodec.Q8
                    : HiddenCodec.F16;
        }
    }

    /** What the workers support. */
    enum Mode {
        /** One token per round trip, in F16. */
        PLAIN,
        /** Drafts in one frame per round trip, in F16. */
        ONE_FRAME,
        /** Pipelined draft trees, in 8 bits on slow links. */
        PIPELINED
    }

    private final Setup setup;
    private final Mode mode;
    private final List<RecordedText> texts;

    /** Counts nanoseconds. */
    private final EventScheduler clock = new EventScheduler(1);

    private final List<Worker> workers = new ArrayList<>();
    private final List<RouteStage> route = new ArrayList<>();
    private final ReplayDrafter drafter;
    private int sessions;
    private long decodeBytes;
    private long deliveredTokens;

    EmulatedRing(Setup setup, Mode mode, List<RecordedText> texts) {
        this.setup = setup;
        this.mode = mode;
        this.texts = texts;
        this.drafter = new ReplayDrafter(clock, nanos(setup.costs.draftMillis));
        for (int i = 0; i < setup.stages; i++) {
            route.add(new RouteStage("worker-" + i, "", new Span(i, i + 1)));
            workers.add(new Worker(new ReplayStage(i, setup.stages, KV_CELLS, texts)));
        }
    }

    /** Lets the tail predict tokens, at the draft model's cost per token. */
    EmulatedRing enableMtp(double acceptance) {
        Worker tail = workers.getLast();
        tail.stage.emulateMtp(
                acceptance,
                drafts ->
                        tail.busyUntilNanos = tail.now() + drafts * nanos(setup.costs.draftMillis));
        return this;
    }

    private static long nanos(double millis) {
        return (long) (millis * TimeUnit.MILLISECONDS.toNanos(1));
    }

    /**
     * Has each client generate all texts, each starting with another; returns each client's
     * results.
     */
    List<List<GenerationEnd>> run(int clients) {
        List<List<GenerationEnd>> results = new ArrayList<>();
        for (int client = 0; client < clients; client++) {
            results.add(new ArrayList<>());
            start(client * texts.size() / clients, results.getLast());
        }
        runUntil(() -> results.stream().allMatch(ends -> ends.size() == texts.size()));
        return results;
    }

    /** Runs the ring until a condition holds, and returns the seconds that took. */
    double runUntil(BooleanSupplier done) {
        long startNanos = clock.now();
        while (!done.getAsBoolean()) {
            if (!clock.step(MAX_NANOS)) {
                throw new BenchException("The emulated ring has stalled.");
            }
        }
        return (clock.now() - startNanos) / 1e9;
    }

    /** The tokens that all generations have delivered. */
    long tokens() {
        return deliveredTokens;
    }

    /** The bytes on all links, except those of prompts. */
    long decodeBytes() {
        return decodeBytes;
    }

    private void start(int index, List<GenerationEnd> results) {
        generate(
                index,
                end -> {
                    results.add(end);
                    if (results.size() < texts.size()) {
                        clock.after(0, () -> start((index + 1) % texts.size(), results));
                    }
                });
    }

    /** Starts to generate one of the texts. */
    void generate(int index, Consumer<GenerationEnd> onEnd) {
        RecordedText text = texts.get(index);
        SessionId session = new SessionId(0, ++sessions);
        Ticket ticket =
                new Ticket(
                        session,
                        1,
                        "replay",
                        setup.stages,
                        route,
                        "",
                        text.tokens().length,
                        Long.MAX_VALUE,
                        1);
        Worker head = workers.getFirst();
        Drafter drafts = new Drafter(new int[0], new int[0], mode == Mode.PLAIN);
        if (mode != Mode.PLAIN && !text.candidates().isEmpty()) {
            drafts.setDraftSource(
                    drafter.attach(
                            text,
                            () -> {
                                head.engine.onDraftReady(session);
                                head.wakeUp(0);
                            }));
        }

        head.engine.start(
                new GenerationStart(
                        new SealedTicket(ticket, new byte[0], new byte[0], ""),
                        Sampling.builder().seed(index).build(),
                        Arrays.copyOf(text.tokens(), text.promptLength()),
                        new int[0],
                        0,
                        text.completionLength(),
                        new TextAssembler(ReplayStage.VOCABULARY, List.of(), 0),
                        new EndSink(count -> deliveredTokens += count, onEnd),
                        1,
                        0,
                        drafts,
                        PromptImages.none(),
                        false));
        head.wakeUp(0);
    }

    private record EndSink(IntConsumer onTokens, Consumer<GenerationEnd> listener)
            implements GenerationSink {
        @Override
        public void onPrefill(int positions) {}

        @Override
        public void onDelta(int position, int[] tokens, String text) {
            onTokens.accept(tokens.length);
        }

        @Override
        public void onFinished(GenerationEnd end) {
            listener.accept(end);
        }

        @Override
        public void onRerouted(SealedTicket next, long repairMicros) {}

        @Override
        public void onHeadLeaving() {}

        @Override
        public void onFailed(Problem problem, String workerId) {
            throw new BenchException("An emulated generation failed: " + problem.message());
        }
    }

    private final class Worker implements Links {
        final SteppedEngine engine;
        final ReplayStage stage;

        /** The end of a prediction, which takes place inside a step and delays what follows it. */
        long busyUntilNanos;

        private boolean computing;
        private long wakeUpNanos = Long.MAX_VALUE;
        private long uplinkFreeNanos;

        Worker(ReplayStage stage) {
            this.stage = stage;
            engine =
                    new SteppedEngine(
                            new LoadedStage(stage, ReplayStage.VOCABULARY),
                            this,
                            EngineLimits.DEFAULT,
                            LogStorage.inMemory(LogStorage.MEMORY_BYTES),
                            BatchPolicy.DEFAULT,
                            RouteProvider.NONE,
                            this::now);
        }

        long now() {
            return Math.max(clock.now(), busyUntilNanos);
        }

        void wakeUp(long inNanos) {
            long due = now() + inNanos;
            if (!computing && due < wakeUpNanos) {
                wakeUpNanos = due;
                clock.at(
                        due,
                        () -> {
                            if (wakeUpNanos == due) {
                                step();
                            }
                        });
            }
        }

        private void step() {
            wakeUpNanos = Long.MAX_VALUE;
            if (engine.processMailbox()) {
                int rows = engine.schedule();
                long nanos =
                        rows == 0
                                ? 0
                                : nanos(setup.batchMillis(stage.shape().span().first(), rows));
                computing = true;
                wakeUpNanos = Long.MAX_VALUE;
                clock.after(
                        nanos,
                        () -> {
                            engine.compute(nanos);
                            computing = false;
                            wakeUp(0);
                        });
            } else if (!engine.isIdle()) {
                wakeUp(engine.sleepNanos());
            }
        }

        @Override
        public void send(RouteStage to, StageMessage message) {
            if (mode == Mode.ONE_FRAME && message instanceof StageMessage.CostSurvey) {
                return;
            }
            long bytes = MESSAGE_BYTES + payloadBytes(message);
            boolean isPrompt =
                    message instanceof StageMessage.Frames(var frames)
                            && frames.stream()
                                    .anyMatch(frame -> frame.tokens().length > 1 + frame.drafts());
            decodeBytes += isPrompt ? 0 : bytes;
            uplinkFreeNanos =
                    Math.max(uplinkFreeNanos, now()) + (long) (bytes * setup.link.nanosPerByte());
            Worker receiver = workers.get(to.span().first());
            clock.at(
                    uplinkFreeNanos + setup.link.delayNanos(),
                    () -> {
                        if (!receiver.engine.offer(message)) {
                            throw new BenchException("An emulated stage's mailbox is full.");
                        }
                        receiver.wakeUp(0);
                    });
        }

        private long payloadBytes(StageMessage message) {
            return switch (message) {
                case StageMessage.Frames(var frames) ->
                        frames.stream().mapToLong(frame -> realBytes(frame.hidden())).sum();
                case StageMessage.DraftFrames(var frames) ->
                        frames.stream()
                                .mapToLong(frame ->
                                        realBytes(frame.hidden())
                                                + (long) DRAFT_BYTES * frame.drafts().size())
                                .sum();
                default -> 0;
            };
        }

        private long realBytes(ByteBuffer hidden) {
            return (long) hidden.remaining() * setup.width / ReplayStage.WIDTH;
        }

        @Override
        public HiddenCodec codec(RouteStage to) {
            return mode == Mode.PIPELINED ? setup.codec() : HiddenCodec.F16;
        }

        @Override
        public long delayNanos(RouteStage to) {
            return setup.link.delayNanos();
        }

        @Override
        public double nanosPerByte(RouteStage to) {
            return setup.link.nanosPerByte() * setup.width / ReplayStage.WIDTH;
        }
    }
}
