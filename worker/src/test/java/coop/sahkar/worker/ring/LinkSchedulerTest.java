package coop.sahkar.worker.ring;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.proto.HiddenCodec;
import coop.sahkar.proto.Limits;
import coop.sahkar.proto.SealedTicket;
import coop.sahkar.proto.SessionId;
import coop.sahkar.worker.ring.LinkScheduler.Piece;
import coop.sahkar.worker.stage.StageMessage;
import coop.sahkar.worker.stage.StageMessage.Frame;
import coop.sahkar.worker.stage.StageMessage.Frames;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.PriorityQueue;
import java.util.Random;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** Links between homes on a virtual clock. Each home has one first-in, first-out uplink. */
final class LinkSchedulerTest {
    private static final long MILLI = 1_000_000;
    private static final long SECOND = 1_000 * MILLI;

    /** DeepSeek V3's 7,168 values in Q8. */
    private static final int ROW_BYTES = 7_840;

    private static final int CHUNK_ROWS = 128;
    private static final long CHAT = 0;
    private static final ByteBuffer ROWS = ByteBuffer.allocate(4 * CHUNK_ROWS * ROW_BYTES);

    private record Event(long nanos, long order, Runnable action) {}

    private final PriorityQueue<Event> events =
            new PriorityQueue<>(
                    Comparator.comparingLong(Event::nanos).thenComparingLong(Event::order));
    private final Random random = new Random(1);
    private long now = 1_234 * MILLI;
    private long order;
    private double mbit = 20;
    private long oneWayNanos = 15 * MILLI;
    private long jitterNanos;
    private boolean dropsPackets;

    private void at(long nanos, Runnable action) {
        events.add(new Event(nanos, order++, action));
    }

    /** Returns the seconds that it took. */
    private double runUntil(BooleanSupplier condition) {
        long start = now;
        while (!condition.getAsBoolean()) {
            Event event = events.remove();
            now = event.nanos;
            event.action.run();
        }
        return (double) (now - start) / SECOND;
    }

    private void runFor(long nanos) {
        long end = now + nanos;
        at(end, () -> {});
        runUntil(() -> now >= end);
    }

    private final class Home {
        final Uplink uplink = new Uplink();
        final long clockOffset = random.nextLong();
        long freeAt;
        long lastArrival;
        long maxQueueNanos;

        void transmit(int bytes, Runnable onArrival) {
            freeAt = Math.max(now, freeAt) + (long) (bytes * 8_000L / mbit);
            maxQueueNanos = Math.max(maxQueueNanos, freeAt - now);
            long jitter = (long) (random.nextDouble() * jitterNanos);
            lastArrival = Math.max(lastArrival, freeAt + oneWayNanos + jitter);
            if (!dropsPackets) {
                at(lastArrival, onArrival);
            }
        }
    }

    private final class Link {
        final Home from;
        final Home to;
        final LinkScheduler<StageMessage> scheduler;
        final List<StageMessage> received = new ArrayList<>();
        final Map<Integer, Integer> incomplete = new HashMap<>();
        Consumer<StageMessage> receiver = _ -> {};
        boolean pacing;

        Link(Home from, Home to) {
            this.from = from;
            this.to = to;
            scheduler =
                    new LinkScheduler<>(
                            from.uplink,
                            AddressedMessage::message,
                            message -> (int) RingMessageEncoder.queuedBytes(message));
        }

        void send(StageMessage message) {
            scheduler.add(new AddressedMessage(message, 2), now);
            drain();
        }

        void sendPrompt(long session, int chunks) {
            for (int i = 0; i < chunks; i++) {
                send(Pool.frames(chunk(session, i * CHUNK_ROWS, CHUNK_ROWS)));
            }
        }

        void drain() {
            for (var next = scheduler.poll(now); next != null; next = scheduler.poll(now)) {
                Piece<StageMessage> piece = next;
                from.transmit(piece.length(), () -> arrive(piece));
            }
            long nanos = scheduler.pacingNanos(now);
            if (nanos > 0 && !pacing) {
                pacing = true;
                at(
                        now + nanos,
                        () -> {
                            pacing = false;
                            drain();
                        });
            }
        }

        void arrive(Piece<StageMessage> piece) {
            if (piece.wantsAck()) {
                long receivedNanos = now + to.clockOffset;
                to.transmit(
                        64,
                        () -> {
                            scheduler.onAck(receivedNanos, now);
                            drain();
                        });
            }
            if (!piece.isWhole()) {
                incomplete.put(piece.stream(), piece.total());
                assertThat(piece.stream()).isLessThan(LinkScheduler.MAX_STREAMS);
                assertThat(incomplete.values().stream().mapToLong(total -> total).sum())
                        .isLessThanOrEqualTo(Limits.MAX_MESSAGE_BYTES);
                if (piece.isLast()) {
                    incomplete.remove(piece.stream());
                }
            }
            if (piece.isLast()) {
                received.add(piece.message());
                receiver.accept(piece.message());
            }
        }
    }

    private Link link() {
        return new Link(new Home(), new Home());
    }

    private static SessionId id(long session) {
        return new SessionId(1, session);
    }

    private static Frame chunk(long session, int first, int rows) {
        ByteBuffer hidden = ROWS.slice(0, rows * ROW_BYTES);
        return new Frame(id(session), 1, first, new int[rows], rows == 1, HiddenCodec.Q8, hidden);
    }

    private static Frames decodeRow(long session) {
        return Pool.frames(chunk(session, 0, 1));
    }

    private double idealSeconds(int chunks) {
        return (double) chunks * CHUNK_ROWS * ROW_BYTES * 8 / (mbit * 1e6);
    }

    /** A chat that goes round three homes, with 4 ms of computing in each. */
    private final class ChatRing {
        final Home head = new Home();
        final Home middle = new Home();
        final Home tail = new Home();
        final Link first = new Link(head, middle);
        final Link second = new Link(middle, tail);
        final Link back = new Link(tail, head);
        int promptChunks;

        ChatRing() {
            StageMessage token =
                    new StageMessage.Tokens(List.of(new StageMessage.Token(id(CHAT), 1, 1, 1)));
            first.receiver = message -> at(now + 4 * MILLI, () -> second.send(message));
            second.receiver =
                    message -> {
                        if (((Frames) message).frames().getFirst().wantToken()) {
                            at(now + 4 * MILLI, () -> back.send(token));
                        } else {
                            promptChunks++;
                        }
                    };
            back.receiver = _ -> at(now + 4 * MILLI, () -> first.send(decodeRow(CHAT)));
            first.send(decodeRow(CHAT));
        }

        double tokensPerSecondUntil(BooleanSupplier condition) {
            int before = back.received.size();
            double seconds = runUntil(condition);
            return (back.received.size() - before) / seconds;
        }
    }

    @ParameterizedTest
    @CsvSource({"20, 15", "5, 15", "100, 15", "20, 75"})
    void aChatKeepsHalfOfItsSpeedBesideAPrompt(double rate, long oneWayMillis) {
        mbit = rate;
        oneWayNanos = oneWayMillis * MILLI;
        ChatRing ring = new ChatRing();
        double alone = ring.tokensPerSecondUntil(() -> ring.back.received.size() == 30);
        long start = now;

        ring.first.sendPrompt(1, 100);
        double beside = ring.tokensPerSecondUntil(() -> ring.promptChunks == 100);

        assertThat(beside).isGreaterThan(alone / 2);
        assertThat((double) (now - start) / SECOND).isLessThan(1.2 * idealSeconds(100));
    }

    @ParameterizedTest
    @CsvSource({
        "20, 15000, 0, 25",
        "20, 15000, 20, 25",
        "2, 15000, 0, 25",
        "20, 150000, 0, 300",
        "500, 50000, 0, 3000",
        "1000, 100, 0, 300",
        "20000, 20, 0, 300"
    })
    void aPromptAloneFillsTheLink(double rate, long oneWayMicros, long jitterMillis, int chunks) {
        mbit = rate;
        oneWayNanos = oneWayMicros * 1_000;
        jitterNanos = jitterMillis * MILLI;
        Link link = link();

        link.sendPrompt(1, chunks);

        double seconds = runUntil(() -> link.received.size() == chunks);
        assertThat(seconds).isLessThan(1.1 * idealSeconds(chunks));
    }

    /** The receivers forward the chunks, so acknowledgements wait in their uplinks. */
    @ParameterizedTest
    @CsvSource({"20, 15, 32, 70", "20, 15, 48, 75", "20, 15, 128, 90", "50, 40, 128, 80"})
    void chunksWithPausesBetweenThemOverflowNoRoutersQueue(
            double rate, long oneWayMillis, int rows, int busyPercent) {
        mbit = rate;
        oneWayNanos = oneWayMillis * MILLI;
        List<Home> homes = List.of(new Home(), new Home(), new Home(), new Home());
        List<Link> links =
                IntStream.range(0, 3)
                        .mapToObj(i -> new Link(homes.get(i), homes.get(i + 1)))
                        .toList();
        long periodNanos =
                (long) (SECOND * idealSeconds(1) * rows / CHUNK_ROWS * 100 / busyPercent);
        links.get(0).receiver = message -> at(now + periodNanos, () -> links.get(1).send(message));
        links.get(1).receiver = message -> at(now + periodNanos, () -> links.get(2).send(message));

        for (int i = 0; i < 100; i++) {
            links.getFirst().send(Pool.frames(chunk(1, i * rows, rows)));
            runFor(periodNanos);
        }

        assertThat(homes)
                .allSatisfy(home -> assertThat(home.maxQueueNanos).isLessThan(100 * MILLI));
        assertThat(links.getLast().received).hasSizeGreaterThan(93);
    }

    @Test
    void aLinkThatHasSlowedDownIsNotFloodedByChunksThatFitItsOldWindow() {
        mbit = 1000;
        Link link = link();
        link.sendPrompt(1, 100);
        runFor(5 * SECOND);
        mbit = 20;
        for (int i = 0; i < 10; i++) {
            link.sendPrompt(1, 1);
            runFor(SECOND);
        }

        link.sendPrompt(1, 1);

        assertThat(link.from.freeAt - now).isLessThan(100 * MILLI);
    }

    /** Returns the mean time that a packet would wait in a home's uplink. */
    private double queueMillis(Home home, int seconds, Runnable eachTick) {
        long sum = 0;
        for (int tick = 0; tick < 10 * seconds; tick++) {
            runFor(100 * MILLI);
            sum += Math.max(0, home.freeAt - now);
            eachTick.run();
        }
        return (double) sum / (10 * seconds) / MILLI;
    }

    @ParameterizedTest
    @CsvSource({"1", "4"})
    void prefillOnOtherLinksKeepsTheSharedQueueShortForMinutes(int links) {
        Home home = new Home();
        Link chat = new Link(home, new Home());
        List<Link> busy = new ArrayList<>();
        for (int i = 1; i <= links; i++) {
            busy.add(new Link(home, new Home()));
            busy.getLast().sendPrompt(i, 400);
            runFor(3 * SECOND);
        }
        Runnable decode = () -> chat.send(decodeRow(CHAT));
        var _ = queueMillis(home, 100, decode);
        busy.forEach(link -> link.received.clear());

        assertThat(queueMillis(home, 20, decode)).isLessThan(40);
        assertThat(busy).allMatch(link -> link.received.size() >= 20 / idealSeconds(2 * links));
    }

    @Test
    void theWindowFollowsALinkThatSlowsDownAndRecovers() {
        mbit = 100;
        Link link = link();
        link.sendPrompt(1, 1000);
        runFor(10 * SECOND);

        mbit = 10;
        runFor(5 * SECOND);
        assertThat(queueMillis(link.from, 10, () -> {})).isLessThan(100);

        mbit = 100;
        runFor(2 * SECOND);
        link.received.clear();
        assertThat(runUntil(() -> link.received.size() == 100)).isLessThan(1.1 * idealSeconds(100));
    }

    @Test
    void aQueueInTheReceiversUplinkDoesNotStarveTheLink() {
        Link link = link();
        link.sendPrompt(1, 100);
        runFor(2 * SECOND);
        link.received.clear();
        for (long millis = 0; millis < 20_000; millis += 10) {
            at(now + millis * MILLI, () -> link.to.freeAt = now + 200 * MILLI);
        }

        assertThat(runUntil(() -> link.received.size() == 15)).isLessThan(1.2 * idealSeconds(15));
    }

    @Test
    void aShortPromptAndAProbeResponseOvertakeAReplay() {
        Link link = link();
        link.sendPrompt(1, 300);
        runFor(SECOND);
        StageMessage response =
                new StageMessage.ProbeResponse(
                        id(1), 1, 1, 1, true, 0, 0, true, 0, 0, 0, StageMessage.Activity.IDLE);
        StageMessage shortPrompt = Pool.frames(chunk(2, 0, 20));

        link.send(response);
        link.send(shortPrompt);

        assertThat(runUntil(() -> link.received.contains(response))).isLessThan(0.1);
        assertThat(runUntil(() -> link.received.contains(shortPrompt))).isLessThan(0.25);
    }

    @Test
    void aMixedBatchIsSplitOnlyWhereThatSavesTime() {
        Frame row = chunk(CHAT, 7, 1);
        Frame prefill = chunk(1, 0, 64);
        Link slow = link();
        slow.send(Pool.frames(prefill, row));
        runUntil(events::isEmpty);
        assertThat(slow.received).containsExactly(Pool.frames(row), Pool.frames(prefill));

        mbit = 10_000;
        oneWayNanos = 20_000;
        Link fast = link();
        fast.sendPrompt(2, 1);
        runUntil(events::isEmpty);
        fast.send(Pool.frames(prefill, row));
        runUntil(events::isEmpty);
        assertThat(fast.received.getLast()).isEqualTo(Pool.frames(prefill, row));
    }

    @Test
    void everySessionKeepsItsOrderAndGetsItsTurn() {
        Link link = link();
        Map<SessionId, List<Object>> sent = new HashMap<>();
        for (int step = 0; step < 600; step++) {
            int session = random.nextInt(20);
            int rows = random.nextBoolean() ? 1 : 1 + random.nextInt(4 * CHUNK_ROWS);
            Frame frame = chunk(session, step, rows);
            Frame other = chunk(random.nextInt(20), step, 1);
            link.send(Pool.frames(frame, other));
            List.of(frame, other).forEach(each -> note(sent, each.session(), each));
            if (random.nextInt(10) == 0) {
                StageMessage close = new StageMessage.Close(id(session), step);
                link.send(close);
                note(sent, id(session), close);
            }
            runFor(random.nextInt(200) * MILLI);
        }
        runUntil(events::isEmpty);

        Map<SessionId, List<Object>> received = new HashMap<>();
        for (StageMessage message : link.received) {
            if (message instanceof Frames(List<Frame> frames)) {
                frames.forEach(frame -> note(received, frame.session(), frame));
            } else {
                note(received, ((StageMessage.Close) message).session(), message);
            }
        }
        assertThat(received).isEqualTo(sent);
        assertThat(link.scheduler.queuedBytes()).isZero();
        assertThat(link.scheduler.queuedMessages()).isZero();
    }

    private static void note(Map<SessionId, List<Object>> log, SessionId session, Object what) {
        log.computeIfAbsent(session, _ -> new ArrayList<>()).add(what);
    }

    @Test
    void aSessionOpensOnlyAfterEarlierOnesHaveClosed() throws Exception {
        try (Pool pool = new Pool(2)) {
            SealedTicket before = pool.ticket(2, 1);
            SealedTicket after = pool.ticket(3, 1);
            StageMessage early = new StageMessage.Open(before, 1, Pool.GREEDY);
            StageMessage prefill = Pool.frames(chunk(1, 0, CHUNK_ROWS));
            StageMessage close = new StageMessage.Close(id(1), 1);
            StageMessage late = new StageMessage.Open(after, 1, Pool.GREEDY);
            StageMessage row = decodeRow(3);
            Link link = link();

            List.of(prefill, early, close, late, row).forEach(link::send);
            runUntil(events::isEmpty);

            assertThat(link.received).containsExactly(early, prefill, close, late, row);
        }
    }

    @ParameterizedTest
    @CsvSource({"20, 15", "0.5, 15", "20, 100"})
    void onlyAcknowledgedPrefillCountsAsDelivering(double rate, long oneWayMillis) {
        mbit = rate;
        oneWayNanos = oneWayMillis * MILLI;
        Link link = link();
        link.send(decodeRow(CHAT));
        assertThat(link.scheduler.isDelivering(now)).isFalse();

        link.sendPrompt(1, 100);
        var _ =
                queueMillis(
                        link.from, 20, () -> assertThat(link.scheduler.isDelivering(now)).isTrue());

        dropsPackets = true;
        runFor(1_250 * MILLI);
        link.sendPrompt(2, 1);
        assertThat(link.scheduler.isDelivering(now)).isFalse();
    }
}
