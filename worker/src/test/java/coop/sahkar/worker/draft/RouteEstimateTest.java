package coop.sahkar.worker.draft;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.proto.SessionId;
import coop.sahkar.worker.stage.RouteCost;
import coop.sahkar.worker.stage.Routes;
import coop.sahkar.worker.stage.StageMessage.CostSurvey;
import java.util.List;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class RouteEstimateTest {
    @ParameterizedTest
    @CsvSource({"1, 10", "300, 5"})
    void aRowCostsAllStagesOfAShortRingAndTheSlowestOfADistantOne(
            int networkMillis, int rowMillis) {
        RouteCost cost =
                RouteCost.ofStage(4, 20e6, 5e6, 1e6).plus(RouteCost.ofStage(4, 20e6, 3e6, 1e6));
        RouteEstimate route = new RouteEstimate();
        int round = route.nextSurvey(1, 0).orElseThrow();
        SessionId session = Routes.ticket(1, 1, Routes.even(2), 8).ticket().session();

        route.onSurvey(
                new CostSurvey(session, 1, round, cost, List.of(), 0),
                TimeUnit.MILLISECONDS.toNanos(networkMillis));

        assertThat(route.rowNanos()).isEqualTo(rowMillis * 1e6);
    }
}
