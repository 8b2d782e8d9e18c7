package coop.sahkar.coordinator.gateway.generation;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.coordinator.gateway.ScriptedPool;
import coop.sahkar.coordinator.routing.RouteQuery;
import coop.sahkar.coordinator.routing.RouteResult;
import coop.sahkar.proto.Problem;
import coop.sahkar.testing.ManualTime;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Test;

class AdmissionControllerTest {
    @Test
    void restrictedRequestWaitsForItsWorkersWithoutBlockingOthers() {
        try (ManualTime time = new ManualTime(ManualTime.START, 1)) {
            ScriptedPool pool = new ScriptedPool(time);
            pool.add("a", "127.0.0.1:1");
            pool.maxWaiting = 4;
            pool.restrictedRefusal = Problem.of(Problem.Kind.OVERLOADED, "Full.");
            AdmissionController admission =
                    new AdmissionController(
                            pool, time.newScheduler("admission"), time::monotonicMillis);
            RouteQuery query = RouteQuery.newSession(ScriptedPool.NAME, 1);
            List<RouteResult> restricted = new ArrayList<>();
            List<RouteResult> other = new ArrayList<>();

            admission.enqueue(restricted::add, "asha", query.withServedBy(List.of("asha")));
            admission.enqueue(other::add, "bela", query);

            assertThat(restricted).isEmpty();
            assertThat(other).singleElement().isInstanceOf(RouteResult.Found.class);
        }
    }
}
