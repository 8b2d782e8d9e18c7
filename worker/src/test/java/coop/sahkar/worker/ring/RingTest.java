package coop.sahkar.worker.ring;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import coop.sahkar.base.net.Traffic;
import coop.sahkar.proto.HiddenCodec;
import coop.sahkar.proto.HiddenStates;
import coop.sahkar.proto.Problem;
import coop.sahkar.proto.RouteStage;
import coop.sahkar.proto.SealedTicket;
import coop.sahkar.proto.SessionId;
import coop.sahkar.proto.Span;
import coop.sahkar.testing.ManualTime;
import coop.sahkar.testing.ReservedPort;
import coop.sahkar.testing.TestDefaults;
import coop.sahkar.worker.stage.CachedPrefix;
import coop.sahkar.worker.stage.Links;
import coop.sahkar.worker.stage.MtpDrafts;
import coop.sahkar.worker.stage.SharedPrefix;
import coop.sahkar.worker.stage.StageMessage;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.List;
import org.junit.jupiter.api.Test;

/** Two or three workers in one process, over real sockets. */
final class RingTest {

    @Test
    void everyKindOfMessageIsDelivered() throws Exception {
        try (Pool pool = new Pool(3)) {
            SealedTicket ticket = pool.ticket(1, 1);
            SessionId id = ticket.ticket().session();
            pool.admitAtHead(ticket);
            Pool.Worker head = pool.worker(0);
            Pool.Worker middle = pool.worker(1);
            Pool.Worker tail = pool.worker(2);
            head.send(middle, new StageMessage.Open(ticket, 1, Pool.GREEDY));
            head.send(middle, Pool.frames(Pool.frame(ticket, 0, 3)));
            middle.send(tail, new StageMessage.Open(ticket, 2, Pool.GREEDY));
            middle.send(tail, Pool.frames(Pool.frame(ticket, 0, 3)));
            await().until(() -> tail.inbox.messages.size() == 2);
            var progress = new StageMessage.Progress(id, 1, 2);
            var token =
                    new StageMessage.Token(
                            id,
                            1,
                            3,
                            42,
                            List.of(),
                            List.of(),
                            12_000,
                            StageMessage.Draft.NONE,
                            MtpDrafts.NONE);
            var tokens = new StageMessage.Tokens(List.of(token));
            var resendRequest = new StageMessage.ResendRequest(id, 1, 1);
            var failed =
                    new StageMessage.Failed(
                            id, 1, Problem.of(Problem.Kind.OVERLOADED, "full"), "w2");
            tail.send(head, progress);
            tail.send(head, tokens);
            tail.send(middle, resendRequest);
            tail.send(head, failed);
            await().until(() -> head.inbox.messages.size() == 3);
            await().until(() -> middle.inbox.messages.size() == 3);
            assertThat(head.inbox.messages).containsExactly(progress, tokens, failed);
            assertThat(middle.inbox.messages).endsWith(resendRequest);
            StageMessage.Open opened = middle.inbox.of(StageMessage.Open.class).getFirst();
            assertThat(opened.ticket().ticket()).isEqualTo(ticket.ticket());
            assertThat(opened.sampling()).isEqualTo(Pool.GREEDY);
            StageMessage.Frame frame =
                    tail.inbox.of(StageMessage.Frames.class).getFirst().frames().getFirst();
            ByteBuffer f32 = ByteBuffer.allocate(3 * Pool.WIDTH * 4);
            HiddenStates.decode(frame.hidden(), frame.codec(), f32);
            assertThat(f32).isEqualTo(Pool.frame(ticket, 0, 3).hidden());
            assertThat(frame.tokens()).containsExactly(0, 1, 2);
            assertThat(frame.computedMicros()).isEqualTo(Pool.COMPUTED_MICROS);
            assertThat(frame.drafts()).isEqualTo(Math.min(frame.tokens().length - 1, 2));
            assertThat(frame.acceptedDrafts()).containsExactly(5, 3);
            head.send(middle, new StageMessage.Close(id, 1));
            await().until(() -> middle.ring.directory().sessionCount() == 0);
            assertThat(head.ring.directory().sessionCount()).isZero();
            await().until(() -> middle.inbox.messages.size() == 4);
            assertThat(middle.inbox.messages).endsWith(new StageMessage.Close(id, 1));
        }
    }

    @Test
    void anOpenCarriesTheCachedPrefix() throws Exception {
        try (Pool pool = new Pool(3)) {
            Pool.Worker next = pool.worker(1);
            CachedPrefix cachedPrefix =
                    new CachedPrefix(2, 3, 1, 4, new SharedPrefix(new SessionId(8, 9), 7, 5));
            pool.worker(0)
                    .send(
                            next,
                            new StageMessage.Open(pool.ticket(1, 2), 1, Pool.GREEDY, cachedPrefix));
            await().until(() -> next.inbox.messages.size() == 1);
            assertThat(next.inbox.of(StageMessage.Open.class).getFirst().cachedPrefix())
                    .isEqualTo(cachedPrefix);
        }
    }

    @Test
    void loopbackLinksCarryFullPrecisionByDefault() throws Exception {
        try (Pool pool = new Pool(2, RingOptions::defaults, TestDefaults.TIME)) {
            SealedTicket ticket = pool.ticket(1, 1);
            Pool.Worker tail = pool.worker(1);
            pool.worker(0).send(tail, new StageMessage.Open(ticket, 1, Pool.GREEDY));
            pool.worker(0).send(tail, Pool.frames(Pool.frame(ticket, 0, 3)));
            await().until(() -> tail.inbox.messages.size() == 2);
            StageMessage.Frame frame =
                    tail.inbox.of(StageMessage.Frames.class).getFirst().frames().getFirst();
            assertThat(frame.codec()).isEqualTo(HiddenCodec.F32);
            assertThat(frame.hidden()).isEqualTo(Pool.frame(ticket, 0, 3).hidden());
        }
    }

    @Test
    void linksAreCountedAndDeliverEverythingUnderAnUploadLimit() throws Exception {
        try (Pool pool = new Pool(0)) {
            Traffic sender = new Traffic(20_000, TestDefaults.TIME);
            Traffic receiver = new Traffic(0, TestDefaults.TIME);
            for (Traffic traffic : List.of(sender, receiver)) {
                int index = pool.workers.size();
                pool.traffic = traffic;
                pool.workers.add(
                        pool.start(RingOptions.defaults("w" + index), index, 2, 0, List.of()));
            }
            SealedTicket ticket = pool.ticket(1, 1);
            pool.worker(0).send(pool.worker(1), new StageMessage.Open(ticket, 1, Pool.GREEDY));
            for (int first = 0; first < 256; first += 32) {
                pool.worker(0).send(pool.worker(1), Pool.frames(Pool.frame(ticket, first, 32)));
            }

            await().until(() ->
                    pool.worker(1).inbox.of(StageMessage.Frames.class).stream()
                                    .mapToInt(frames -> frames.frames().size())
                                    .sum()
                            == 8);

            long hiddenBytes = 8L * Pool.frame(ticket, 0, 32).hidden().remaining();
            assertThat(List.of(sender.bytes(), receiver.bytes()))
                    .allMatch(bytes -> bytes > hiddenBytes);
        }
    }

    @Test
    void halfPrecisionLinksCarryHalfPrecision() throws Exception {
        try (Pool pool = new Pool(2)) {
            SealedTicket ticket = pool.ticket(1, 1);
            Links links = pool.worker(0).ring.links();
            assertThat(links.codec(pool.worker(1).stage)).isEqualTo(HiddenCodec.F32);
            pool.worker(0).send(pool.worker(1), new StageMessage.Open(ticket, 1, Pool.GREEDY));
            pool.worker(0).send(pool.worker(1), Pool.frames(Pool.frame(ticket, 0, 5)));
            await().until(() -> pool.worker(1).inbox.messages.size() == 2);
            assertThat(links.codec(pool.worker(1).stage)).isEqualTo(HiddenCodec.F16);
            StageMessage.Frame frame =
                    pool.worker(1)
                            .inbox
                            .of(StageMessage.Frames.class)
                            .getFirst()
                            .frames()
                            .getFirst();
            assertThat(frame.codec()).isEqualTo(HiddenCodec.F16);
            assertThat(frame.hidden().remaining()).isEqualTo(5 * Pool.WIDTH * 2);
            ByteBuffer f32 = ByteBuffer.allocate(5 * Pool.WIDTH * 4);
            HiddenStates.decode(frame.hidden(), frame.codec(), f32);
            assertThat(f32).isEqualTo(Pool.frame(ticket, 0, 5).hidden());
        }
    }

    @Test
    void aFullMailboxAppliesBackpressureWithoutLosingMessages() throws Exception {
        try (Pool pool = new Pool(2)) {
            SealedTicket ticket = pool.ticket(1, 1);
            Pool.Worker tail = pool.worker(1);
            tail.inbox.capacity = 3;
            pool.worker(0).send(tail, new StageMessage.Open(ticket, 1, Pool.GREEDY));
            for (int i = 0; i < 100; i++) {
                pool.worker(0).send(tail, Pool.frames(Pool.frame(ticket, i, 1)));
            }
            await().until(() -> tail.ring.counters().fullMailboxes() > 2);
            assertThat(tail.inbox.messages).hasSize(3);
            assertThat(tail.ring.counters().received()).isLessThanOrEqualTo(4);
            tail.inbox.capacity = Integer.MAX_VALUE;
            await().until(() -> tail.inbox.messages.size() == 101);
            List<Integer> positions =
                    tail.inbox.of(StageMessage.Frames.class).stream()
                            .map(frames -> frames.frames().getFirst().firstPosition())
                            .toList();
            assertThat(positions).isSorted().hasSize(100);
        }
    }

    @Test
    void aPeerThatReadsNothingBreaksTheLinkOnceTheQueueIsFull() throws Exception {
        try (Pool pool = new Pool(2)) {
            SealedTicket ticket = pool.ticket(1, 1);
            Pool.Worker tail = pool.worker(1);
            Pool.Worker head = pool.worker(0);
            tail.inbox.capacity = 1;
            head.send(tail, new StageMessage.Open(ticket, 1, Pool.GREEDY));
            StageMessage.Frames big = Pool.frames(Pool.frame(ticket, 0, 256));
            int sent = 0;
            while (head.inbox.lost.isEmpty() && sent < 100_000) {
                head.send(tail, big);
                sent++;
            }
            assertThat(head.inbox.lost).hasSize(1);
            assertThat(head.inbox.lost.getFirst())
                    .startsWith("w1: its send queue is full: 4096 messages");
        }
    }

    @Test
    void aRefusedConnectionIsReportedAndRetriedWithBackoff() throws Exception {
        try (ManualTime time = new ManualTime(ManualTime.START, TestDefaults.TIMEOUT_FACTOR);
                Pool pool = new Pool(1, time);
                ReservedPort refusing = new ReservedPort()) {
            int port = refusing.port();
            RouteStage dead = new RouteStage("dead", "127.0.0.1:" + port, new Span(2, 4));
            Pool.Worker worker = pool.worker(0);
            var close = new StageMessage.Close(new SessionId(1, 1), 1);
            worker.ring.links().send(dead, close);
            await().until(() -> !worker.inbox.lost.isEmpty());
            assertThat(worker.inbox.lost.getFirst()).contains("dead: ").contains("refused");
            time.advance(Duration.ofMillis(RingOptions.FIRST_BACKOFF_MILLIS - 1));
            worker.ring.links().send(dead, close);
            assertThat(worker.inbox.lost.getLast()).contains("the link failed recently");
            assertThat(worker.ring.counters().brokenLinks()).isEqualTo(1);

            time.advance(Duration.ofMillis(1));
            await().until(() -> worker.ring.counters().brokenLinks() == 2);
        }
    }

    @Test
    void aPreconnectedLinkIsUsedByTheFirstSend() throws Exception {
        try (Pool pool = new Pool(2)) {
            Pool.Worker head = pool.worker(0);
            Pool.Worker tail = pool.worker(1);
            head.ring.preconnect("w1", tail.stage.endpoint());
            head.ring.preconnect("w1", tail.stage.endpoint());
            head.send(tail, new StageMessage.Open(pool.ticket(1, 1), 1, Pool.GREEDY));
            await().until(() -> tail.inbox.messages.size() == 1);
            assertThat(tail.ring.counters().brokenLinks()).as("second links of w0").isZero();
        }
    }

    @Test
    void aPeerIsReportedLostOnlyAfterASend() throws Exception {
        try (Pool pool = new Pool(1);
                ReservedPort refusing = new ReservedPort()) {
            String endpoint = "127.0.0.1:" + refusing.port();
            RouteStage dead = new RouteStage("dead", endpoint, new Span(2, 4));
            Pool.Worker worker = pool.worker(0);
            worker.ring.preconnect(dead.workerId(), endpoint);
            await().until(() -> worker.ring.counters().brokenLinks() == 1);
            assertThat(worker.inbox.lost).isEmpty();
            worker.ring.links().send(dead, new StageMessage.Close(new SessionId(1, 1), 1));
            await().until(() -> !worker.inbox.lost.isEmpty());
        }
    }

    @Test
    void aKilledPeerIsDetectedOnBothLinksAndReconnectedAfterItRestarts() throws Exception {
        try (Pool pool = new Pool(2)) {
            Pool.Worker head = pool.worker(0);
            Pool.Worker tail = pool.worker(1);
            SealedTicket ticket = pool.ticket(1, 1);
            pool.admitAtHead(ticket);
            head.send(tail, new StageMessage.Open(ticket, 1, Pool.GREEDY));
            await().until(() -> tail.inbox.messages.size() == 1);
            tail.send(head, new StageMessage.Progress(ticket.ticket().session(), 1, 1));
            await().until(() -> head.inbox.messages.size() == 1);
            tail.close();
            await().until(() -> head.inbox.lost.size() >= 2);
            assertThat(head.inbox.lost).allMatch(text -> text.startsWith("w1: "));
            int port = tail.port();
            Pool.Worker restarted = pool.start(Pool.options("w1"), 1, 2, port, List.of());
            pool.workers.set(1, restarted);
            SealedTicket second = pool.ticket(2, 1);
            await().until(() -> {
                head.send(restarted, new StageMessage.Open(second, 1, Pool.GREEDY));
                return !restarted.inbox.messages.isEmpty();
            });
        }
    }

    @Test
    void thePortIsFreeWhenCloseReturns() throws Exception {
        try (Pool pool = new Pool(1)) {
            int port = pool.worker(0).port();
            for (int restart = 0; restart < 200; restart++) {
                pool.worker(0).close();
                try (ServerSocket next =
                        new ServerSocket(port, 1, InetAddress.getLoopbackAddress())) {
                    assertThat(next.getLocalPort()).isEqualTo(port);
                }
                pool.workers.set(0, pool.start(Pool.options("w0"), 0, 1, port, List.of()));
            }
        }
    }

    @Test
    void aSessionCloseIsResentToAPeerThatWasOffline() throws Exception {
        try (Pool pool = new Pool(2)) {
            Pool.Worker head = pool.worker(0);
            Pool.Worker tail = pool.worker(1);
            SealedTicket ticket = pool.ticket(1, 1);
            SessionId session = ticket.ticket().session();
            pool.admitAtHead(ticket);
            head.send(tail, new StageMessage.Open(ticket, 1, Pool.GREEDY));
            await().until(() -> tail.inbox.messages.size() == 1);
            tail.close();
            await().until(() -> !head.inbox.lost.isEmpty());
            int lossCount = head.inbox.lost.size();
            head.send(tail, new StageMessage.Close(session, 1));
            await().until(() -> head.inbox.lost.size() > lossCount);
            Pool.Worker restarted = pool.start(Pool.options("w1"), 1, 2, tail.port(), List.of());
            pool.workers.set(1, restarted);
            await().until(() -> restarted.ring.counters().received() == 1);
        }
    }

    @Test
    void aDifferentWorkerAtTheEndpointIsDetected() throws Exception {
        try (Pool pool = new Pool(2)) {
            RouteStage wrongWorker =
                    new RouteStage("w9", pool.worker(1).stage.endpoint(), new Span(2, 4));
            SealedTicket ticket = pool.ticket(1, 1);
            pool.worker(0)
                    .ring
                    .links()
                    .send(wrongWorker, new StageMessage.Open(ticket, 1, Pool.GREEDY));
            await().until(() -> !pool.worker(0).inbox.lost.isEmpty());
            assertThat(pool.worker(0).inbox.lost.getFirst())
                    .isEqualTo("w9: a different worker is at that address: w1");
            assertThat(pool.worker(1).inbox.messages).isEmpty();
        }
    }

    @Test
    void invalidEndpointsAreReported() throws Exception {
        try (Pool pool = new Pool(1)) {
            for (String endpoint : List.of("", "nowhere", "a b:1", "host:99999", "host:-1")) {
                RouteStage odd = new RouteStage("odd", endpoint, new Span(2, 4));
                pool.worker(0)
                        .ring
                        .links()
                        .send(odd, new StageMessage.Close(new SessionId(1, 1), 1));
            }
            await().until(() -> pool.worker(0).inbox.lost.size() == 5);
            assertThat(pool.worker(0).inbox.lost).allMatch(text -> text.contains("host:port"));
        }
    }
}
