package coop.sahkar.worker.ring;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import coop.sahkar.proto.RouteStage;
import coop.sahkar.proto.SealedTicket;
import coop.sahkar.proto.SessionId;
import coop.sahkar.proto.Span;
import coop.sahkar.proto.Ticket;
import coop.sahkar.proto.Tickets;
import coop.sahkar.worker.stage.StageMessage.Close;
import coop.sahkar.worker.stage.StageMessage.Open;
import coop.sahkar.worker.stage.StageMessage.Progress;
import coop.sahkar.worker.stage.StageMessage.ResendRequest;
import coop.sahkar.worker.stage.StageShape;
import java.util.List;
import org.junit.jupiter.api.Test;

/**
 * Tests routes in which one worker runs several stages: they share links, and each receives only
 * its own messages.
 */
class SeveralStagesTest {
    private static final SessionId ID = new SessionId(1, 1);

    @Test
    void theLastStageMayBeAtTheHeadsWorker() throws Exception {
        try (Pool pool = new Pool(3)) {
            Pool.Worker first = pool.worker(0);
            Pool.Worker middle = pool.worker(1);
            RecordingInbox last = addStage(first, new Span(4, 6));
            RouteStage tail = stageAt(first, new Span(4, 6));
            SealedTicket ticket = ticket(pool, 1, first.stage, middle.stage, tail);
            pool.admitAtHead(ticket);
            first.send(middle, new Open(ticket, 1, Pool.GREEDY));
            await().until(() -> middle.inbox.messages.size() == 1);
            middle.ring.links().send(tail, new Open(ticket, 2, Pool.GREEDY));
            middle.ring.links().send(tail, Pool.frames(Pool.frame(ticket, 0, 3)));
            middle.send(first, new ResendRequest(ID, 1, 1));
            await().until(() -> last.messages.size() == 2);
            await().until(() -> first.inbox.messages.equals(List.of(new ResendRequest(ID, 1, 1))));
            first.ring.links().send(first.stage, new Progress(ID, 1, 2));
            await().until(() -> first.inbox.messages.contains(new Progress(ID, 1, 2)));
            first.send(middle, new Close(ID, 1));
            await().until(() -> middle.inbox.messages.contains(new Close(ID, 1)));
            assertThat(first.ring.directory().sessionCount()).as("the tail's session").isEqualTo(1);
            middle.ring.links().send(tail, new Close(ID, 1));
            await().until(() -> last.messages.contains(new Close(ID, 1)));
            assertThat(first.ring.directory().sessionCount()).isZero();
            assertThat(first.inbox.messages).hasSize(2);
        }
    }

    @Test
    void twoStagesThatFollowEachOtherMayBeAtOneWorker() throws Exception {
        try (Pool pool = new Pool(3)) {
            Pool.Worker first = pool.worker(0);
            RecordingInbox second = addStage(first, new Span(2, 4));
            RouteStage downstream = new RouteStage("w0", "nowhere", new Span(2, 4));
            SealedTicket ticket = ticket(pool, 1, first.stage, downstream, pool.worker(2).stage);
            pool.admitAtHead(ticket);
            first.ring.links().send(downstream, new Open(ticket, 1, Pool.GREEDY));
            first.ring.links().send(downstream, Pool.frames(Pool.frame(ticket, 0, 3)));
            await().until(() -> second.messages.size() == 2);
            first.ring.links().send(first.stage, new ResendRequest(ID, 1, 1));
            await().until(() -> first.inbox.messages.equals(List.of(new ResendRequest(ID, 1, 1))));
        }
    }

    @Test
    void aStageThatMovesToAnotherWorkerIsClosedAndTheOthersStay() throws Exception {
        try (Pool pool = new Pool(3)) {
            Pool.Worker first = pool.worker(0);
            Pool.Worker middle = pool.worker(1);
            RecordingInbox last = addStage(first, new Span(4, 6));
            RouteStage tail = stageAt(first, new Span(4, 6));
            SealedTicket ticket = ticket(pool, 1, first.stage, middle.stage, tail);
            pool.admitAtHead(ticket);
            middle.ring.links().send(tail, new Open(ticket, 2, Pool.GREEDY));
            await().until(() -> last.messages.size() == 1);
            pool.admitAtHead(ticket(pool, 2, first.stage, middle.stage, tail));
            assertThat(last.messages).hasSize(1);
            pool.admitAtHead(ticket(pool, 3, first.stage, middle.stage, pool.worker(2).stage));
            assertThat(last.messages).endsWith(new Close(ID, 1));
            assertThat(first.inbox.messages).isEmpty();
        }
    }

    /** Workers of older releases do not say which stage a message is for. */
    @Test
    void aMessageWithoutAStageGoesToTheOnlyStage() throws Exception {
        try (Pool pool = new Pool(2)) {
            SealedTicket ticket = pool.ticket(1, 1);
            pool.admitAtHead(ticket);
            SessionDirectory directory = pool.worker(0).ring.directory();
            assertThat(directory.find(ID, 1, SessionStages.ANY)).isNotNull();
            assertThat(directory.find(ID, 1, 2)).isNull();
        }
    }

    private static RouteStage stageAt(Pool.Worker worker, Span span) {
        return new RouteStage(worker.stage.workerId(), worker.stage.endpoint(), span);
    }

    private static RecordingInbox addStage(Pool.Worker worker, Span span) {
        RecordingInbox inbox = new RecordingInbox();
        StageShape shape = new StageShape(span, 6, Pool.WIDTH, Pool.VOCABULARY, 1024, 8, 64);
        worker.ring.directory().register(Pool.MODEL, shape, inbox);
        return inbox;
    }

    private static SealedTicket ticket(Pool pool, int epoch, RouteStage... stages) {
        long expires = pool.ticketExpiry();
        Ticket ticket = new Ticket(ID, epoch, Pool.MODEL, 6, List.of(stages), "", 256, expires, 1);
        return Tickets.seal(ticket, "k", pool.keys.getPrivate());
    }
}
