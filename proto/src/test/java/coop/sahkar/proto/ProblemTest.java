package coop.sahkar.proto;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.proto.Problem.Kind;
import org.junit.jupiter.api.Test;

class ProblemTest {
    @Test
    void reportsAMissingRouteOnceWhenHeadAndGatewayBothSearched() {
        Problem reported =
                new Problem(Kind.WORKER_LOST, "Lost.", "", 0)
                        .withoutRoute(new Problem(Kind.OVERLOADED, "Full.", "", 500))
                        .withoutRoute(new Problem(Kind.MODEL_INCOMPLETE, "Gone.", "", 0));

        assertThat(reported)
                .isEqualTo(
                        new Problem(
                                Kind.WORKER_LOST,
                                "Lost. No other route was found: Gone.",
                                "",
                                500));
    }
}
