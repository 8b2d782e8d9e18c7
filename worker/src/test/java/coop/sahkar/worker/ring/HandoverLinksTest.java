package coop.sahkar.worker.ring;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import coop.sahkar.proto.HiddenCodec;
import coop.sahkar.proto.SealedTicket;
import coop.sahkar.worker.stage.CachedPrefix;
import coop.sahkar.worker.stage.HandoverMessage;
import coop.sahkar.worker.stage.HandoverMessage.HandoverReply;
import coop.sahkar.worker.stage.HandoverMessage.HandoverReport;
import coop.sahkar.worker.stage.HandoverMessage.StandbyOpen;
import coop.sahkar.worker.stage.HandoverMessage.StandbyRequest;
import coop.sahkar.worker.stage.HandoverMessage.StandbyRows;
import coop.sahkar.worker.stage.StageMessage.Frame;
import coop.sahkar.worker.stage.StageMessage.Open;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Test;

/** Sends the messages of a handover over real links, between workers without an open session. */
class HandoverLinksTest {
    @Test
    void everyMessageArrivesAsItWasSent() throws Exception {
        try (Pool pool = new Pool(3)) {
            SealedTicket ticket = pool.ticket(1, 2);
            ByteBuffer hidden = ByteBuffer.allocate(2 * Pool.WIDTH * Short.BYTES);
            Frame frame =
                    new Frame(
                            ticket.ticket().session(),
                            2,
                            5,
                            new int[] {1, 2},
                            false,
                            HiddenCodec.F16,
                            hidden);
            List<HandoverMessage> messages =
                    new ArrayList<>(
                            List.of(
                                    new StandbyOpen(
                                            new Open(
                                                    ticket,
                                                    2,
                                                    Pool.GREEDY,
                                                    new CachedPrefix(3, 9, 1, 4))),
                                    new StandbyRequest(ticket, 2, 3, 5, 9),
                                    new StandbyRows(ticket, 1, 3, frame),
                                    new HandoverReply(ticket, 1, true),
                                    new HandoverReply(ticket, 2, false)));
            for (HandoverReport.Status status : HandoverReport.Status.values()) {
                messages.add(new HandoverReport(ticket, 1, status, 7));
            }
            for (HandoverMessage sent : messages) {
                Pool.Worker receiver = pool.worker(sent.receiver());
                int before = receiver.inbox.messages.size();
                pool.worker(sent.sender()).send(receiver, sent);
                await().until(() -> receiver.inbox.messages.size() > before);
                assertThat(receiver.inbox.of(HandoverMessage.class).getLast())
                        .usingRecursiveComparison()
                        .withEqualsForType(ByteBuffer::equals, ByteBuffer.class)
                        .isEqualTo(sent);
                assertThat(receiver.ring.directory().sessionCount()).isZero();
                assertThat(
                                pool.worker(sent.sender())
                                        .ring
                                        .directory()
                                        .findTicketFor(receiver.stage.workerId()))
                        .as("the ticket for a relay")
                        .isEqualTo(ticket);
            }
        }
    }

    @Test
    void onlyTheNextStageOfTheTicketMayAskForRows() throws Exception {
        try (Pool pool = new Pool(3)) {
            StandbyRequest request = new StandbyRequest(pool.ticket(1, 2), 1, 1, 0, 9);
            assertThat(pool.worker(0).ring.directory().onMessage(request, 0, "w2"))
                    .singleElement()
                    .isInstanceOf(SessionRouter.Reject.class);
            assertThat(pool.worker(2).ring.directory().onMessage(request, 0, "w1"))
                    .singleElement()
                    .isInstanceOf(SessionRouter.Reject.class);
        }
    }
}
