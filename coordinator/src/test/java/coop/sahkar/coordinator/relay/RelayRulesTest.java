package coop.sahkar.coordinator.relay;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.coordinator.common.HmacSecret;
import coop.sahkar.proto.Problem;
import coop.sahkar.proto.RouteStage;
import coop.sahkar.proto.SessionId;
import coop.sahkar.proto.Span;
import coop.sahkar.proto.Ticket;
import java.util.List;
import org.junit.jupiter.api.Test;

class RelayRulesTest {
    private static final Ticket TICKET =
            new Ticket(
                    new SessionId(1, 2),
                    1,
                    "m@" + "0".repeat(64),
                    4,
                    List.of(
                            new RouteStage("a", "a:1", new Span(0, 2)),
                            new RouteStage("b", "relay://c:1/b", new Span(2, 4))),
                    "",
                    64,
                    1_000,
                    1);

    @Test
    void workersOfOneSessionAreConnectedEitherWay() {
        assertThat(RelayRules.checkCall("a", "b", TICKET)).isEmpty();
        assertThat(RelayRules.checkCall("b", "a", TICKET)).isEmpty();
    }

    @Test
    void otherCallsAreRefused() {
        assertThat(RelayRules.checkCall("x", "b", TICKET).orElseThrow().kind())
                .isEqualTo(Problem.Kind.UNAUTHORIZED);
        assertThat(RelayRules.checkCall("a", "x", TICKET).orElseThrow().kind())
                .isEqualTo(Problem.Kind.UNAUTHORIZED);
        assertThat(RelayRules.checkCall("a", "a", TICKET).orElseThrow().kind())
                .isEqualTo(Problem.Kind.PROTOCOL);
    }

    @Test
    void withoutATicketOnlyAssignedShardsMayBeFetched() {
        assertThat(RelayRules.checkCallWithoutTicket("a", "b", true)).isEmpty();
        assertThat(RelayRules.checkCallWithoutTicket("a", "b", false).orElseThrow().kind())
                .isEqualTo(Problem.Kind.UNAUTHORIZED);
    }

    @Test
    void aTokenIsValidForOneWorkerAndOneCoordinatorProcess() {
        RelayTokens tokens = new RelayTokens(new HmacSecret(new byte[32]));
        RelayTokens restarted =
                new RelayTokens(new HmacSecret(new byte[] {1, 2, 3, 4, 5, 6, 7, 8, 9, 10}));

        assertThat(tokens.verify("a", tokens.tokenFor("a"))).isTrue();
        assertThat(tokens.verify("b", tokens.tokenFor("a"))).isFalse();
        assertThat(tokens.verify("a", new byte[0])).isFalse();
        assertThat(restarted.verify("a", tokens.tokenFor("a"))).isFalse();
    }
}
