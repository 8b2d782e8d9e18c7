package coop.sahkar.worker.headservice;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import com.google.protobuf.ByteString;
import coop.sahkar.base.net.Traffic;
import coop.sahkar.proto.Capability;
import coop.sahkar.proto.Problem;
import coop.sahkar.proto.RgbImage;
import coop.sahkar.proto.RouteStage;
import coop.sahkar.proto.SessionId;
import coop.sahkar.proto.Span;
import coop.sahkar.proto.Ticket;
import coop.sahkar.proto.Tickets;
import coop.sahkar.proto.Wire;
import coop.sahkar.proto.tls.Transport;
import coop.sahkar.proto.v1.Chat;
import coop.sahkar.proto.v1.ChatImage;
import coop.sahkar.proto.v1.ChatMessage;
import coop.sahkar.proto.v1.ExtendedSamplingMessage;
import coop.sahkar.proto.v1.GenerateRequest;
import coop.sahkar.proto.v1.GenerationEvent;
import coop.sahkar.proto.v1.HeadGrpc;
import coop.sahkar.proto.v1.RunRequest;
import coop.sahkar.proto.v1.SamplingMessage;
import coop.sahkar.proto.v1.TextBias;
import coop.sahkar.testing.ManualTime;
import coop.sahkar.testing.TestDefaults;
import coop.sahkar.worker.head.ByteVocabulary;
import coop.sahkar.worker.head.GenerationEndFixture;
import coop.sahkar.worker.head.GenerationStart;
import coop.sahkar.worker.head.PromptImages;
import coop.sahkar.worker.prompt.ChatTemplate;
import coop.sahkar.worker.ring.Ring;
import coop.sahkar.worker.ring.RingOptions;
import coop.sahkar.worker.stage.ImageEncoder;
import coop.sahkar.worker.stage.ImageSpan;
import coop.sahkar.worker.stage.ImageTile;
import coop.sahkar.worker.stage.Sampling;
import coop.sahkar.worker.stage.StageInbox;
import coop.sahkar.worker.stage.StageMessage;
import coop.sahkar.worker.stage.StageShape;
import coop.sahkar.worker.stage.Vocabulary;
import io.grpc.Context;
import io.grpc.ManagedChannel;
import io.grpc.netty.shaded.io.grpc.netty.NettyChannelBuilder;
import io.grpc.stub.StreamObserver;
import java.io.IOException;
import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.lang.foreign.ValueLayout;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.security.KeyPair;
import java.security.KeyPairGenerator;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import java.util.function.UnaryOperator;
import java.util.stream.IntStream;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

final class HeadServiceTest {
    private static final String MODEL = "m@" + "1".repeat(64);
    private static final long NOW = 1_800_000_000_000L;
    private static final int CONTEXT = 64;

    private final ManualTime time =
            new ManualTime(Instant.ofEpochMilli(NOW), TestDefaults.TIMEOUT_FACTOR);
    private final FakeHeadModel model = new FakeHeadModel();
    private KeyPair keys;
    private Ring ring;
    private ManagedChannel channel;

    /** Replaces the engine and records the generations that are started and cancelled. */
    private static final class FakeHeadModel implements HeadHost.HeadModel {
        final BlockingQueue<GenerationStart> started = new LinkedBlockingQueue<>();
        final List<SessionId> cancelled = new CopyOnWriteArrayList<>();
        volatile boolean full;
        volatile boolean busy;
        volatile @Nullable ImageEncoder encoder;

        @Override
        public Optional<ImageEncoder> imageEncoder() {
            return Optional.ofNullable(encoder);
        }

        @Override
        public Vocabulary vocabulary() {
            return ByteVocabulary.INSTANCE;
        }

        @Override
        public ChatTemplate chatTemplate() {
            return ChatTemplate.of(
                    "{{ bos_token }}{% for m in messages %}{{ m.role }}:{{ m.content }};{% endfor %}",
                    "<s>", "</s>");
        }

        @Override
        public int contextLength() {
            return CONTEXT;
        }

        @Override
        public boolean isBusy() {
            return busy;
        }

        @Override
        public boolean start(GenerationStart start) {
            return !full && started.add(start);
        }

        @Override
        public void cancel(SessionId session, int epoch) {
            cancelled.add(session);
        }
    }

    /**
     * Makes one row per pixel of the first line, between brackets; a row is that pixel's red value.
     */
    private static final class RedEncoder implements ImageEncoder {
        @Override
        public List<Part> tokenize(RgbImage image) {
            return List.of(
                    new Text(List.of((int) '[')),
                    new Rows(new ImageTile(image.width(), 0, true)),
                    new Text(List.of((int) ']')));
        }

        @Override
        public MemorySegment encode(RgbImage image, int tile, Arena arena) {
            float[] rows = new float[image.width()];
            IntStream.range(0, rows.length).forEach(i -> rows[i] = image.rgb()[3 * i]);
            return arena.allocateFrom(ValueLayout.JAVA_FLOAT, rows);
        }
    }

    private static final class DiscardingInbox implements StageInbox {
        @Override
        public boolean offer(StageMessage message) {
            return true;
        }

        @Override
        public void onPeerLost(String workerId, String reason) {}
    }

    private static final class Events implements StreamObserver<GenerationEvent> {
        final List<GenerationEvent> received = new CopyOnWriteArrayList<>();
        volatile boolean completed;

        @Override
        public void onNext(GenerationEvent event) {
            received.add(event);
        }

        @Override
        public void onError(Throwable error) {}

        @Override
        public void onCompleted() {
            completed = true;
        }
    }

    @BeforeEach
    void start() throws Exception {
        keys = KeyPairGenerator.getInstance("Ed25519").generateKeyPair();
        ring =
                new Ring(
                        RingOptions.defaults("w"),
                        _ -> keys.getPublic(),
                        (_, _) -> {
                            throw new IOException("there is no relay");
                        },
                        Transport.OPEN,
                        new Traffic(0, time),
                        time);
        HeadHost host =
                (id, span) ->
                        id.equals(MODEL) && span.equals(new Span(0, 2))
                                ? Optional.of(model)
                                : Optional.empty();
        int port =
                ring.listen(
                                new InetSocketAddress(InetAddress.getLoopbackAddress(), 0),
                                List.of(new HeadService("w", host, ring.directory(), time)))
                        .port();
        ring.directory()
                .register(
                        MODEL,
                        new StageShape(new Span(0, 2), 2, 8, 258, 64, 4, 16),
                        new DiscardingInbox());
        channel = NettyChannelBuilder.forAddress("127.0.0.1", port).usePlaintext().build();
    }

    @AfterEach
    void stop() {
        channel.shutdownNow();
        ring.close();
        time.close();
    }

    private RunRequest runRequest(UnaryOperator<GenerateRequest.Builder> change) {
        return runRequest(UnaryOperator.identity(), change);
    }

    private RunRequest runRequest(
            UnaryOperator<Ticket> route, UnaryOperator<GenerateRequest.Builder> change) {

        Ticket ticket =
                new Ticket(
                        new SessionId(1, 2),
                        1,
                        MODEL,
                        2,
                        List.of(new RouteStage("w", "127.0.0.1:1", new Span(0, 2))),
                        "",
                        1000,
                        NOW + 1000,
                        1);
        GenerateRequest.Builder request = GenerateRequest.newBuilder().setRequestId("r1");
        return RunRequest.newBuilder()
                .setTicket(
                        Tickets.toWire(Tickets.seal(route.apply(ticket), "k", keys.getPrivate())))
                .setRequest(change.apply(request))
                .build();
    }

    private Events run(RunRequest request) {
        Events events = new Events();
        HeadGrpc.newStub(channel).run(request, events);
        return events;
    }

    private Problem refusal(RunRequest request) {
        Events events = run(request);
        await().until(() -> events.completed);
        GenerationEvent last = events.received.getLast();
        assertThat(last.hasFailed()).isTrue();
        assertThat(ring.directory().sessionCount()).isZero();
        return Wire.fromWire(last.getFailed().getProblem());
    }

    private GenerationStart started() throws InterruptedException {
        GenerationStart start = model.started.poll(TestDefaults.HANG_SECONDS, TimeUnit.SECONDS);
        assertThat(start).isNotNull();
        return start;
    }

    @Test
    void aGenerationFromStartToFinish() throws Exception {
        Events events = run(runRequest(r -> r.setPrompt("Hi").setMaxTokens(5).addStop("!")));
        GenerationStart start = started();
        assertThat(start.prompt()).containsExactly(ByteVocabulary.BEGIN, 'H', 'i');
        assertThat(start.maxTokens()).isEqualTo(5);
        assertThat(start.sampling().topP()).isEqualTo(1);
        assertThat(ring.directory().sessionCount()).isEqualTo(1);
        start.sink().onPrefill(3);
        start.sink().onDelta(3, new int[] {'y', 'o'}, start.assembler().accept('y'));
        start.sink().onFinished(GenerationEndFixture.of(true, 3, 2, 10, 20, 0, 0, 0));
        await().until(() -> events.completed);
        assertThat(events.received.stream().map(GenerationEvent::getEventCase))
                .containsExactly(
                        GenerationEvent.EventCase.STARTED,
                        GenerationEvent.EventCase.PREFILLED,
                        GenerationEvent.EventCase.DELTA,
                        GenerationEvent.EventCase.FINISHED);
        assertThat(events.received.getFirst().getStarted().getPromptTokens()).isEqualTo(3);
        assertThat(events.received.get(2).getDelta().getText()).isEqualTo("y");
        assertThat(ring.directory().sessionCount()).isZero();
    }

    @Test
    void heartbeatsContinueDuringALongBatchUntilItIsOverdue() throws Exception {
        Events events = run(runRequest(r -> r.setPrompt("Hi")));
        GenerationStart start = started();
        await().until(() -> {
            model.busy = true;
            time.advance(Duration.ofMillis(HeadService.HEARTBEAT_MILLIS));
            return events.received.size() > 2;
        });
        model.busy = false;
        start.sink().onPrefill(2);
        start.sink().onAlive(1, 3);
        time.advance(Duration.ofMillis(10 * HeadService.HEARTBEAT_MILLIS));
        start.sink().onFinished(GenerationEndFixture.of(true, 3, 0, 10, 20, 0, 0, 0));
        await().until(() -> events.completed);

        assertThat(events.received.subList(1, 3)).containsOnly(GenerationEvents.heartbeat(0, 0, 0));
        assertThat(events.received.subList(1, events.received.size() - 1))
                .endsWith(GenerationEvents.prefilled(2), GenerationEvents.heartbeat(2, 1, 3));
    }

    @Test
    void aStandbyRunStaysOutOfTheRing() throws Exception {
        RunRequest request =
                runRequest(r -> r.setPrompt("Hi")).toBuilder().addCommitted('y').build();
        HeadGrpc.newStub(channel).runStandby(request, new Events());
        GenerationStart start = started();
        assertThat(start.standby()).isTrue();
        assertThat(start.allTokens()).containsExactly(ByteVocabulary.BEGIN, 'H', 'i', 'y');
        assertThat(ring.directory().sessionCount()).isZero();
    }

    @Test
    void aChatIsRenderedWithASingleBosToken() throws Exception {
        ChatMessage message = ChatMessage.newBuilder().setRole("user").setContent("a").build();
        run(runRequest(r -> r.setChat(Chat.newBuilder().addMessages(message))));
        assertThat(started().prompt())
                .containsExactly(ByteVocabulary.BEGIN, 'u', 's', 'e', 'r', ':', 'a', ';');
    }

    private static ChatImage image(int offset, int red) {
        byte[] rgb = {(byte) red, 0, 0, (byte) (red + 1), 0, 0};
        return ChatImage.newBuilder()
                .setOffset(offset)
                .setPixels(new RgbImage(2, 1, rgb).toWire())
                .build();
    }

    private RunRequest withImages(boolean routeTakesImages, ChatImage... images) {
        ChatMessage.Builder message =
                ChatMessage.newBuilder()
                        .setRole("user")
                        .setContent("éb")
                        .addAllImages(List.of(images));
        return runRequest(
                ticket ->
                        new Ticket(
                                ticket.session(),
                                ticket.epoch(),
                                ticket.modelId(),
                                ticket.blockCount(),
                                ticket.stages(),
                                ticket.account(),
                                ticket.maxPositions(),
                                ticket.expiresAtMillis(),
                                ticket.generation(),
                                routeTakesImages ? Set.of(Capability.IMAGE_ROWS) : Set.of(),
                                ticket.tailKey(),
                                ticket.servedBy(),
                                ticket.kv()),
                r -> r.setChat(Chat.newBuilder().addMessages(message)));
    }

    @Test
    void imagesBecomeRowsAtTheirOffsets() throws Exception {
        model.encoder = new RedEncoder();
        Events events = run(withImages(true, image(0, 7), image(2, 9)));

        GenerationStart start = started();
        assertThat(start.prompt())
                .containsExactly(
                        ByteVocabulary.BEGIN,
                        'u',
                        's',
                        'e',
                        'r',
                        ':',
                        '[',
                        0,
                        0,
                        ']',
                        0xc3,
                        0xa9,
                        '[',
                        0,
                        0,
                        ']',
                        'b',
                        ';');
        List<PromptImages.Tile> tiles = start.images().tiles();
        assertThat(tiles).extracting(tile -> tile.span().first()).containsExactly(7, 13);
        assertThat(tiles.getFirst().digest()).isNotEqualTo(tiles.getLast().digest());
        await().until(() -> !events.received.isEmpty());
        assertThat(events.received.getFirst().getStarted().getPromptTokens()).isEqualTo(18);
        start.discard();
    }

    @Test
    void tilesAreEncodedFromACopyOfThePixels() {
        TileEncoder encoder =
                new TileEncoder(
                        Map.of(
                                "a",
                                image(0, 7).getPixels(),
                                "b",
                                image(0, 9).getPixels().toBuilder().setWidth(3).build()),
                        new RedEncoder(),
                        Runnable::run);
        ImageSpan span = new ImageSpan(0, new ImageTile(2, 0, true));

        PromptImages.Rows rows = encoder.encode(new PromptImages.Tile(span, "a", 0)).join();
        assertThat(rows.floats().toArray(ValueLayout.JAVA_FLOAT)).containsExactly(7, 8);
        rows.release().run();
        assertThat(rows.floats().scope().isAlive()).isFalse();
        assertThat(encoder.encode(new PromptImages.Tile(span, "b", 0)).exceptionNow())
                .hasMessageContaining("do not match the image's size");
        encoder.close();
    }

    @Test
    void imagesThatTheRouteCannotTakeAreRefused() {
        assertThat(refusal(withImages(true, image(0, 7))).message()).contains("cannot read images");
        model.encoder = new RedEncoder();
        assertThat(refusal(withImages(false, image(0, 7))).message())
                .contains("through a coordinator");
        assertThat(
                        refusal(
                                        withImages(
                                                true,
                                                image(0, 7).toBuilder()
                                                        .setFile(ByteString.copyFromUtf8("GIF"))
                                                        .build()))
                                .message())
                .contains("through a coordinator");
        assertThat(refusal(withImages(true, image(2, 7), image(0, 7))).message())
                .contains("must ascend");
        assertThat(refusal(withImages(true, image(4, 7))).message()).contains("must ascend");
    }

    @Test
    void anAssistantPrefillIsContinued() throws Exception {
        ChatMessage user = ChatMessage.newBuilder().setRole("user").setContent("a").build();
        ChatMessage prefill =
                ChatMessage.newBuilder().setRole("assistant").setContent("b ").build();
        Chat chat = Chat.newBuilder().addMessages(user).setContinuesLast(true).build();
        assertThat(refusal(runRequest(r -> r.setChat(chat.toBuilder().addMessages(user)))).field())
                .isEqualTo("messages");
        run(runRequest(r -> r.setChat(chat.toBuilder().addMessages(prefill))));
        assertThat(started().prompt())
                .containsExactly(ByteVocabulary.BEGIN, 'u', 's', 'e', 'r', ':', 'a', ';', 'b', ' ');
    }

    @Test
    void minTokensPassesTheStopTokensToTheTail() throws Exception {
        assertThat(refusal(withSampling(s -> s.addStopTokens(258))).field())
                .isEqualTo("stop_token_ids");
        run(withSampling(s -> s.addStopTokens('x').setMinTokens(9)));
        Sampling.Stop ends = started().sampling().stop();
        assertThat(ends.tokens()).containsExactly((int) 'x', ByteVocabulary.END);
        assertThat(ends.minTokens()).isEqualTo(9);
    }

    @Test
    void aTextBiasAppliesToEachTokenAndABanWins() throws Exception {
        TextBias boost = TextBias.newBuilder().setText("abbc").setBias(2).build();
        run(withSampling(s -> s.putLogitBias('a', 1).putLogitBias('c', -100).addTextBias(boost)));
        assertThat(started().sampling().logitBias())
                .isEqualTo(Map.of((int) 'a', 3f, (int) 'b', 4f, (int) 'c', -100f));
    }

    @Test
    void extendedSamplingIsChecked() {
        ExtendedSamplingMessage unknown =
                ExtendedSamplingMessage.newBuilder().addSamplers("mirostat").build();
        assertThat(refusal(withSampling(s -> s.setExtended(unknown))).field())
                .isEqualTo("samplers");
        TextBias infinite =
                TextBias.newBuilder().setText("a").setBias(Float.POSITIVE_INFINITY).build();
        assertThat(refusal(withSampling(s -> s.addTextBias(infinite))).field())
                .isEqualTo("logit_bias");
    }

    @Test
    void maxTokensIsClampedToTheContext() throws Exception {
        run(runRequest(r -> r.setPrompt("abc")));
        assertThat(started().maxTokens()).isEqualTo(CONTEXT - 4);
    }

    @Test
    void aPromptBeyondTheContextIsRefusedWithNumbers() {
        Problem problem = refusal(runRequest(r -> r.setPrompt("x".repeat(100))));
        assertThat(problem.kind()).isEqualTo(Problem.Kind.CONTEXT_LENGTH_EXCEEDED);
        assertThat(problem.message()).contains("101 tokens").contains("64");
    }

    @Test
    void badParametersAreNamed() {
        assertThat(refusal(runRequest(r -> r)).field()).isEqualTo("prompt");
        assertThat(refusal(runRequest(r -> r.setChat(Chat.getDefaultInstance()))).field())
                .isEqualTo("messages");
        ChatMessage odd = ChatMessage.newBuilder().setRole("robot").build();
        assertThat(refusal(runRequest(r -> r.setChat(Chat.newBuilder().addMessages(odd)))).field())
                .isEqualTo("messages[0].role");
        assertThat(refusal(runRequest(r -> r.setPrompt("a").addStop(""))).field())
                .isEqualTo("stop");
        assertThat(refusal(runRequest(r -> r.setPrompt("a").setMaxTokens(-1))).field())
                .isEqualTo("max_tokens");
        assertThat(refusal(withSampling(s -> s.setTemperature(Float.NaN))).field())
                .isEqualTo("temperature");
        assertThat(refusal(withSampling(s -> s.setTopP(1.5f))).field()).isEqualTo("top_p");
        assertThat(refusal(withSampling(s -> s.setTopK(259))).field()).isEqualTo("top_k");
        assertThat(refusal(withSampling(s -> s.setMinP(-1))).field()).isEqualTo("min_p");
        assertThat(refusal(withSampling(s -> s.setTypicalP(-1))).field()).isEqualTo("typical_p");
        assertThat(refusal(withSampling(s -> s.setRepetitionPenalty(11))).field())
                .isEqualTo("repetition_penalty");
        assertThat(refusal(withSampling(s -> s.setPresencePenalty(-3))).field())
                .isEqualTo("presence_penalty");
        assertThat(refusal(withSampling(s -> s.setPenaltyWindow(-2))).field())
                .isEqualTo("penalty_window");
        assertThat(refusal(withSampling(s -> s.putLogitBias(258, 1))).field())
                .isEqualTo("logit_bias");
    }

    private RunRequest withSampling(UnaryOperator<SamplingMessage.Builder> change) {
        return runRequest(
                r -> r.setPrompt("a").setSampling(change.apply(SamplingMessage.newBuilder())));
    }

    @Test
    void ticketsAreChecked() {
        RunRequest good = runRequest(r -> r.setPrompt("a"));
        RunRequest forged =
                good.toBuilder().setTicket(good.getTicket().toBuilder().clearSignature()).build();
        assertThat(refusal(forged).kind()).isEqualTo(Problem.Kind.PROTOCOL);
        ring.directory().unregister(MODEL, new Span(0, 2));
        assertThat(refusal(good).kind()).isEqualTo(Problem.Kind.MODEL_INCOMPLETE);
    }

    @Test
    void aTicketRunsOnceAndAReplayDisturbsNothing() throws Exception {
        Events first = run(runRequest(r -> r.setPrompt("a")));
        GenerationStart start = started();
        Events second = run(runRequest(r -> r.setPrompt("a")));
        await().until(() -> second.completed);
        assertThat(second.received.getLast().getFailed().getProblem().getMessage())
                .contains("already");
        assertThat(ring.directory().sessionCount()).isEqualTo(1);
        start.sink().onFinished(GenerationEndFixture.of(false, 2, 1, 1, 1, 0, 0, 0));
        await().until(() -> first.completed);
        assertThat(first.received.getLast().hasFinished()).isTrue();
    }

    @Test
    void aFullEngineIsOverloaded() {
        model.full = true;
        assertThat(refusal(runRequest(r -> r.setPrompt("a"))).kind())
                .isEqualTo(Problem.Kind.OVERLOADED);
    }

    @Test
    void aGenerationOutlivesItsGatewayForTheRequestedTime() throws Exception {
        Context.CancellableContext context = Context.current().withCancellation();
        context.run(() ->
                run(runRequest(r -> r.setPrompt("a")).toBuilder().setOrphanMillis(3_000).build()));
        started();
        context.cancel(null);
        time.awaitScheduled(3); // in addition to the heartbeat and the ring's idle-session sweep

        time.advance(Duration.ofMillis(2_999));
        assertThat(model.cancelled).isEmpty();
        time.advance(Duration.ofMillis(1));
        assertThat(model.cancelled).hasSize(1);
    }

    @Test
    void disconnectingCancelsTheGeneration() throws Exception {
        Context.CancellableContext context = Context.current().withCancellation();
        context.run(() -> run(runRequest(r -> r.setPrompt("a"))));
        started();
        context.cancel(null);
        await().until(() -> !model.cancelled.isEmpty());
        await().until(() -> ring.directory().sessionCount() == 0);
    }

    @Test
    void aSlowClientGetsAllTokensInCoalescedDeltas() throws Exception {
        Events events = run(runRequest(r -> r.setPrompt("a")));
        GenerationStart start = started();
        String piece = "text that fills the pipe ".repeat(40);
        int count = 2000;
        for (int i = 0; i < count; i++) {
            start.sink().onDelta(2 + i, new int[] {i % 256}, piece);
        }
        start.sink().onFinished(GenerationEndFixture.of(false, 2, count, 1, 1, 0, 0, 0));
        await().until(() -> events.completed);
        int tokens = 0;
        int bytes = 0;
        for (GenerationEvent event : events.received) {
            if (event.hasDelta()) {
                assertThat(event.getDelta().getPosition()).isEqualTo(2 + tokens);
                tokens += event.getDelta().getTokensCount();
                bytes += event.getDelta().getText().getBytes(UTF_8).length;
            }
        }
        assertThat(tokens).isEqualTo(count);
        assertThat(bytes).isEqualTo(count * piece.length());
        assertThat(events.received.getLast().hasFinished()).isTrue();
    }
}
