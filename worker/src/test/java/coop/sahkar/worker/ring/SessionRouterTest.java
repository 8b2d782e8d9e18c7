package coop.sahkar.worker.ring;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.proto.Problem;
import coop.sahkar.proto.RouteStage;
import coop.sahkar.proto.SealedTicket;
import coop.sahkar.proto.SessionId;
import coop.sahkar.proto.Span;
import coop.sahkar.proto.Ticket;
import coop.sahkar.worker.ring.SessionRouter.Action;
import coop.sahkar.worker.ring.SessionRouter.Deliver;
import coop.sahkar.worker.ring.SessionRouter.Evict;
import coop.sahkar.worker.ring.SessionRouter.Refuse;
import coop.sahkar.worker.ring.SessionRouter.Reject;
import coop.sahkar.worker.stage.StageMessage;
import coop.sahkar.worker.stage.StageMessage.Close;
import coop.sahkar.worker.stage.StageMessage.Open;
import coop.sahkar.worker.stage.StageMessage.ResendRequest;
import coop.sahkar.worker.stage.StageShape;
import java.util.List;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

class SessionRouterTest {
    private static final SessionId ID = new SessionId(1, 1);
    private static final int LAYERS = 4;
    private static final RingOptions OPTIONS = RingOptions.defaults("tail");

    private final SessionRouter router = new SessionRouter(OPTIONS);
    private final RecordingInbox fromLayer1 = new RecordingInbox();
    private final RecordingInbox fromLayer2 = new RecordingInbox();

    @BeforeEach
    void registerShards() {
        router.register(Pool.MODEL, shape(1), fromLayer1);
        router.register(Pool.MODEL, shape(2), fromLayer2);
    }

    private static StageShape shape(int firstLayer) {
        return new StageShape(new Span(firstLayer, LAYERS), LAYERS, 16, 100, 1024, 8, 64);
    }

    /** Opens the tail of a two-stage route that is split at the given layer. */
    private static Open open(int epoch, int split) {
        List<RouteStage> route =
                List.of(
                        new RouteStage("head", "127.0.0.1:1", new Span(0, split)),
                        new RouteStage("tail", "127.0.0.1:2", new Span(split, LAYERS)));
        Ticket ticket = new Ticket(ID, epoch, Pool.MODEL, LAYERS, route, "", 256, 60_000, 1);
        return new Open(new SealedTicket(ticket, new byte[0], new byte[0], "k"), 1, Pool.GREEDY);
    }

    private List<Action> receive(StageMessage message) {
        return router.onMessage(message, SessionStages.ANY, "head", 0);
    }

    private void assertRefused(Open open, Problem.Kind kind) {
        assertThat(receive(open))
                .singleElement()
                .isInstanceOfSatisfying(
                        Refuse.class,
                        refusal -> {
                            assertThat(refusal.head().workerId()).isEqualTo("head");
                            assertThat(refusal.failure().problem().kind()).isEqualTo(kind);
                        });
    }

    @Test
    void aNewRouteEvictsTheStageThatItOmits() {
        receive(open(1, 1));
        Open rerouted = open(2, 2);
        assertThat(receive(rerouted))
                .containsExactly(
                        new Evict(fromLayer1, new Close(ID, 1)), new Deliver(fromLayer2, rerouted));
        assertThat(receive(new ResendRequest(ID, 1, 0))).isEmpty();
        assertThat(fromLayer1.messages).as("the router never calls an inbox").isEmpty();
    }

    @Test
    void aRepeatedOpenIsDeliveredAndAStaleOneIsRefused() {
        Open open = open(2, 1);
        receive(open);
        assertThat(receive(open)).containsExactly(new Deliver(fromLayer1, open));
        assertRefused(open(1, 1), Problem.Kind.UNAUTHORIZED);
    }

    @Test
    void onlyThePreviousStageMayOpenASession() {
        assertThat(router.onMessage(open(1, 1), 1, "other", 0))
                .singleElement()
                .isInstanceOf(Reject.class);
        assertThat(router.sessionCount()).isZero();
    }

    @Test
    void anUnregisteredShardLosesItsSessionsAndRefusesNewOnes() {
        receive(open(1, 1));
        router.unregister(Pool.MODEL, new Span(1, LAYERS));
        assertThat(router.sessionCount()).isZero();
        assertRefused(open(2, 1), Problem.Kind.MODEL_INCOMPLETE);
    }

    @Test
    void aCloseIsDeliveredOnce() {
        receive(open(1, 1));
        Close close = new Close(ID, 1);
        assertThat(receive(close)).containsExactly(new Deliver(fromLayer1, close));
        assertThat(receive(close)).isEmpty();
    }

    /** A tail gets nothing else during the hours that an earlier stage may replay. */
    @Test
    void probesKeepASessionFromExpiring() {
        Open open = open(1, 1);
        receive(open);
        long idleMillis = OPTIONS.sessionIdleMillis();
        router.onMessage(new StageMessage.Probe(open.ticket(), 1, 1), 1, "head", idleMillis);
        assertThat(router.idleSessions(2 * idleMillis)).isEmpty();
        assertThat(router.idleSessions(2 * idleMillis + 1)).hasSize(1);
    }

    @Test
    void aMessageRestartsTheIdleTimeout() {
        receive(open(1, 1));
        router.onMessage(new ResendRequest(ID, 1, 0), 1, "head", 500);
        assertThat(router.idleSessions(500 + OPTIONS.sessionIdleMillis())).isEmpty();
        assertThat(router.idleSessions(501 + OPTIONS.sessionIdleMillis())).hasSize(1);
    }
}
