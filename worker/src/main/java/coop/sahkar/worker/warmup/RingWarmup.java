package coop.sahkar.worker.warmup;

import com.google.protobuf.InvalidProtocolBufferException;
import coop.sahkar.proto.HiddenCodec;
import coop.sahkar.proto.PoolClock;
import coop.sahkar.proto.Problem;
import coop.sahkar.proto.RouteStage;
import coop.sahkar.proto.SealedTicket;
import coop.sahkar.proto.SessionId;
import coop.sahkar.proto.Span;
import coop.sahkar.proto.Ticket;
import coop.sahkar.proto.Tickets;
import coop.sahkar.proto.v1.RingMessage;
import coop.sahkar.worker.boundarylog.LogStorage;
import coop.sahkar.worker.draft.Drafter;
import coop.sahkar.worker.engine.SteppedEngine;
import coop.sahkar.worker.engine.batch.BatchPolicy;
import coop.sahkar.worker.head.GenerationEnd;
import coop.sahkar.worker.head.GenerationSink;
import coop.sahkar.worker.head.GenerationStart;
import coop.sahkar.worker.head.PromptImages;
import coop.sahkar.worker.prompt.TextAssembler;
import coop.sahkar.worker.ring.AddressedMessage;
import coop.sahkar.worker.ring.Delivery;
import coop.sahkar.worker.ring.LinkViolation;
import coop.sahkar.worker.ring.MessageFramer;
import coop.sahkar.worker.ring.RingCounters;
import coop.sahkar.worker.ring.RingMessageDecoder;
import coop.sahkar.worker.ring.RingMessageEncoder;
import coop.sahkar.worker.ring.RingOptions;
import coop.sahkar.worker.ring.SessionDirectory;
import coop.sahkar.worker.stage.EngineLimits;
import coop.sahkar.worker.stage.Links;
import coop.sahkar.worker.stage.LoadedStage;
import coop.sahkar.worker.stage.Sampling;
import coop.sahkar.worker.stage.StageMessage;
import coop.sahkar.worker.stage.StageShape;
import coop.sahkar.worker.stage.Vocabulary;
import io.grpc.netty.shaded.io.netty.buffer.Unpooled;
import java.nio.ByteBuffer;
import java.security.GeneralSecurityException;
import java.security.KeyPair;
import java.security.KeyPairGenerator;
import java.util.Arrays;
import java.util.List;
import java.util.concurrent.TimeUnit;
import java.util.function.LongSupplier;

/**
 * Warms up the JIT by running dummy generations on a mock model, in an in-process ring of two
 * workers. This exercises all code that a real generation runs between two batches, from the ticket
 * to the last token, except sockets and llama.cpp. In a fresh JVM that code is about twelve times
 * slower, which would delay every token of the first requests.
 */
public final class RingWarmup {
    /** After this many tokens, the JIT has compiled nearly all of that code. */
    private static final int WARMUP_TOKENS = 1_500;

    private static final long MAX_NANOS = TimeUnit.MILLISECONDS.toNanos(1_500);

    private static final String MODEL = "rehearsal";
    private static final int BLOCKS = 2;
    private static final int PROMPT_ROWS = 40;
    private static final int GENERATION_TOKENS = 200;

    private static final int MAX_ROWS = 128;
    private static final int MAX_SEQUENCES = 4;
    private static final int EPOCH = 1;
    private static final int MESSAGE_BYTES = 32 * 1024;

    private final KeyPair key;
    private final LongSupplier nanoClock;
    private final Vocabulary vocabulary = new LetterVocabulary();
    private final MockWorker head;
    private final MockWorker tail;
    private int generations;
    private int tokens;
    private boolean finished;
    private String failure = "";

    private RingWarmup(LongSupplier nanoClock) throws GeneralSecurityException {
        this.key = KeyPairGenerator.getInstance("Ed25519").generateKeyPair();
        this.nanoClock = nanoClock;
        head = new MockWorker("rehearsal-1", new Span(0, 1));
        tail = new MockWorker("rehearsal-2", new Span(1, BLOCKS));
    }

    /**
     * Runs the warm-up for at most 1.5 seconds.
     *
     * @return the number of tokens generated
     * @throws GeneralSecurityException if this JVM cannot sign tickets
     */
    public static int run(LongSupplier nanoClock) throws GeneralSecurityException {
        return new RingWarmup(nanoClock).run(WARMUP_TOKENS);
    }

    private void step() {
        head.step();
        tail.step();
        if (!failure.isEmpty()) {
            throw new IllegalStateException("a warm-up generation failed: " + failure);
        }
    }

    private int run(int minTokens) throws GeneralSecurityException {
        long startNanos = nanoClock.getAsLong();
        while (tokens < minTokens) {
            startGeneration();
            while (!finished || head.isBusy() || tail.isBusy()) {
                step();
                if (nanoClock.getAsLong() - startNanos > MAX_NANOS) {
                    return tokens;
                }
            }
        }
        return tokens;
    }

    private void startGeneration() throws GeneralSecurityException {
        finished = false;
        int number = ++generations;
        Ticket ticket =
                new Ticket(
                        new SessionId(0, number),
                        EPOCH,
                        MODEL,
                        BLOCKS,
                        List.of(head.stage(), tail.stage()),
                        "",
                        PROMPT_ROWS + GENERATION_TOKENS,
                        Long.MAX_VALUE,
                        0);
        SealedTicket sealed =
                Tickets.seal(
                        ticket.withTailKey(tail.directory.tailKey().publicKey()),
                        MODEL,
                        key.getPrivate());
        if (!(head.directory.admitHead(Tickets.toWire(sealed))
                instanceof SessionDirectory.Admitted admitted)) {
            throw new IllegalStateException("the warm-up ticket was rejected");
        }
        int[] prompt = new int[PROMPT_ROWS];
        Arrays.fill(prompt, 1);
        head.engine.start(
                new GenerationStart(
                        admitted.ticket(),
                        Sampling.builder().seed(number).build(),
                        prompt,
                        new int[0],
                        0,
                        GENERATION_TOKENS,
                        new TextAssembler(vocabulary, List.of(), 0),
                        new TokenCounter(),
                        EPOCH,
                        0,
                        new Drafter(),
                        PromptImages.none(),
                        false));
    }

    /** One of the two in-process workers. */
    private final class MockWorker implements Links {
        private final String workerId;
        private final Span span;
        private final SessionDirectory directory;
        private final RingMessageDecoder adapter;
        private final SteppedEngine engine;
        private final MessageFramer decoder = new MessageFramer();
        private final ByteBuffer out = ByteBuffer.allocate(MESSAGE_BYTES);

        MockWorker(String workerId, Span span) {
            this.workerId = workerId;
            this.span = span;
            directory =
                    new SessionDirectory(
                            RingOptions.defaults(workerId),
                            _ -> key.getPublic(),
                            PoolClock.of(() -> 0));
            adapter = new RingMessageDecoder(workerId, directory, this, new RingCounters());
            StageShape shape =
                    ArithmeticStage.shape(
                            span, BLOCKS, PROMPT_ROWS + GENERATION_TOKENS, MAX_SEQUENCES, MAX_ROWS);
            engine =
                    new SteppedEngine(
                            new LoadedStage(new ArithmeticStage(shape), vocabulary),
                            this,
                            EngineLimits.DEFAULT,
                            LogStorage.inMemory(LogStorage.MEMORY_BYTES),
                            BatchPolicy.DEFAULT.withDrafts(0),
                            (_, _) -> {},
                            nanoClock);
            directory.register(MODEL, shape, engine);
        }

        RouteStage stage() {
            return new RouteStage(workerId, "", span);
        }

        boolean isBusy() {
            return !engine.isIdle();
        }

        void step() {
            if (engine.processMailbox()) {
                engine.schedule();
                engine.compute(0);
            }
        }

        @Override
        public void send(RouteStage to, StageMessage message) {
            MockWorker receiver = to.workerId().equals(head.workerId) ? head : tail;
            RingMessage wire =
                    RingMessageEncoder.toWire(
                            new AddressedMessage(message, to.span().first()), HiddenCodec.F32);
            MessageFramer.write(wire, wire.getSerializedSize(), out.clear());
            receiver.decoder.append(Unpooled.wrappedBuffer(out.flip()));
            receiver.receive(workerId);
        }

        private void receive(String sender) {
            try {
                byte[] message = decoder.next();
                if (message != null) {
                    adapter.read(RingMessage.parseFrom(message), sender, HiddenCodec.F32)
                            .forEach(Delivery::offer);
                }
            } catch (LinkViolation | InvalidProtocolBufferException e) {
                throw new IllegalStateException("a warm-up message was rejected", e);
            }
        }
    }

    private final class TokenCounter implements GenerationSink {
        @Override
        public void onPrefill(int positions) {}

        @Override
        public void onDelta(int position, int[] newTokens, String text) {
            tokens += newTokens.length;
        }

        @Override
        public void onFinished(GenerationEnd end) {
            finished = true;
        }

        @Override
        public void onRerouted(SealedTicket route, long repairMicros) {}

        @Override
        public void onHeadLeaving() {}

        @Override
        public void onFailed(Problem problem, String workerId) {
            failure = problem.message();
            finished = true;
        }
    }
}
