package coop.sahkar.coordinator.gateway;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.coordinator.gateway.core.Problems;
import coop.sahkar.coordinator.gateway.generation.GenerationStateMachine.ResumePlan;
import coop.sahkar.coordinator.routing.RouteOutlook;
import coop.sahkar.proto.ComputeFaults;
import coop.sahkar.proto.Problem;
import java.net.http.HttpRequest;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;

/** Workers that report compute faults. The fixture's clock is paused, so any wait would hang. */
class ComputeFaultTest {
    private static final Problem FAULT = ComputeFaults.of("It produced NaN.");

    @RegisterExtension static final GatewayFixture.Shared SERVER = new GatewayFixture.Shared();

    private final GatewayFixture fixture = SERVER.get();

    static List<Problem> faults() {
        return List.of(
                FAULT,
                ComputeFaults.inFrame("It sent NaN."),
                Problem.of(
                        Problem.Kind.INTERNAL,
                        "Worker a could not compute positions 0 to 7: the model's output for position 7 is not a number; its weights or an upstream stage are damaged"));
    }

    private void failing(String worker, Problem problem) {
        fixture.head(
                worker,
                (_, call) -> {
                    call.started();
                    call.out.onNext(Problems.failedEvent(problem, worker));
                    call.out.onCompleted();
                });
    }

    private Caller.Reply chat() {
        return fixture.caller.send(
                HttpRequest.newBuilder(
                                fixture.caller.postRequest(
                                        "/v1/chat/completions", GatewayFixture.chat("")),
                                (_, _) -> true)
                        .header("authorization", "Bearer " + ScriptedPool.HOST_KEY)
                        .build());
    }

    @ParameterizedTest
    @MethodSource("faults")
    void oneBadWorkerIsRoutedAround(Problem fault) {
        failing("a", fault);
        fixture.head("b", ScriptedHead.replying("fine"));
        assertThat(chat().body()).contains("fine");
        assertThat(fixture.pool.modelFailures).isEmpty();
    }

    @ParameterizedTest
    @MethodSource("faults")
    void aFaultOnEveryRouteFailsWithoutWaiting(Problem fault) {
        fixture.pool.outlook = RouteOutlook.HEALING;
        failing("a", fault);
        failing("b", fault);
        Caller.Reply reply = chat();
        assertThat(reply.status()).isEqualTo(500);
        assertThat(reply.body()).contains("workers: a, b.").contains(fault.message());
        assertThat(fixture.pool.modelFailures).containsExactly(fault.message());
    }

    @Test
    void aLargePoolIsNotTriedWorkerByWorker() {
        List.of("a", "b", "c", "d", "e").forEach(worker -> failing(worker, FAULT));
        assertThat(chat().status()).isEqualTo(500);
        assertThat(fixture.pool.selections).hasSize(ResumePlan.MAX_ATTEMPTS);
    }

    @Test
    void aFailureOfTheRequestItselfIsNeitherRetriedNorBlamedOnTheModel() {
        failing("a", Problem.of(Problem.Kind.INTERNAL, "nothing to choose from"));
        fixture.head("b", ScriptedHead.replying("fine"));
        assertThat(chat().body()).contains("nothing to choose from");
        assertThat(fixture.pool.modelFailures).isEmpty();
    }

    @Test
    void aGuestsWorkerCannotMarkTheModelAsFailing() {
        failing("a", FAULT);
        fixture.pool.markAsGuests("a");

        assertThat(chat().status()).isEqualTo(500);
        assertThat(fixture.pool.modelFailures).isEmpty();
    }
}
