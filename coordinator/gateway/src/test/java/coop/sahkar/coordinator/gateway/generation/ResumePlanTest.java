package coop.sahkar.coordinator.gateway.generation;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.coordinator.gateway.core.GatewayTimeouts;
import coop.sahkar.coordinator.gateway.core.Problems;
import coop.sahkar.coordinator.gateway.generation.GenerationStateMachine.ResumePlan;
import coop.sahkar.coordinator.gateway.generation.GenerationStateMachine.ResumePlan.Decision;
import coop.sahkar.coordinator.gateway.generation.GenerationStateMachine.ResumePlan.EventAction;
import coop.sahkar.proto.ComputeFaults;
import coop.sahkar.proto.Problem;
import coop.sahkar.proto.RouteStage;
import coop.sahkar.proto.SessionId;
import coop.sahkar.proto.Span;
import coop.sahkar.proto.Ticket;
import coop.sahkar.proto.Wire;
import coop.sahkar.proto.v1.Delta;
import coop.sahkar.proto.v1.Finished;
import coop.sahkar.proto.v1.GenerateRequest;
import coop.sahkar.proto.v1.GenerationEvent;
import coop.sahkar.proto.v1.Rerouted;
import coop.sahkar.proto.v1.Started;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.EnumSource;

class ResumePlanTest {
    private static final GatewayTimeouts TIMEOUTS =
            new GatewayTimeouts(
                    60_000, 30_000, 60_000, 10_000, 60_000, 5_000, 100, 5_000, 5_000, 0);

    private final ResumePlan plan = new ResumePlan(TIMEOUTS);

    @Test
    void aFreshPlanHasNoSession() {
        assertThat(plan.session()).isNull();
        assertThat(plan.epoch()).isZero();
        assertThat(plan.workersToAvoid(0)).isEmpty();
    }

    @ParameterizedTest
    @EnumSource(Problem.Kind.class)
    void onlyRetryableFailuresAreRetried(Problem.Kind kind) {
        plan.onRoute(ticket(1));
        Decision next = plan.onFailure(Problem.of(kind, "it failed"), "w1", 0);
        if (kind.retryable()) {
            assertThat(next).isEqualTo(new Decision.Retry(0));
            assertThat(plan.workersToAvoid(0)).containsExactly("w1");
        } else {
            assertThat(next).isEqualTo(new Decision.GiveUp(Problem.of(kind, "it failed")));
        }
    }

    @Test
    void afterAComputeFaultFullWorkersAreAwaitedAndTheModelIsNotBlamed() {
        Problem full = Problem.of(Problem.Kind.OVERLOADED, "All are full.");
        plan.onRoute(ticket(1));
        plan.onFailure(ComputeFaults.of("It produced NaN."), "w1", 0);
        assertThat(plan.onNoRoute(full, true, TIMEOUTS.rerouteMillis() - 1))
                .isInstanceOf(Decision.Retry.class);
        assertThat(plan.workersToAvoid(TIMEOUTS.recoveryMillis())).containsExactly("w1");
        assertThat(plan.onNoRoute(full, true, TIMEOUTS.rerouteMillis()))
                .isEqualTo(
                        new Decision.GiveUp(
                                Problems.workerLost("It produced NaN.").withoutRoute(full)));
    }

    @Test
    void aLossAfterAComputeFaultWaitsForThePoolToHeal() {
        plan.onRoute(ticket(1));
        plan.onFailure(ComputeFaults.of("It produced NaN."), "w1", 0);
        plan.onRoute(ticket(2));
        plan.onFailure(lost(), "w2", 0);
        Problem incomplete = Problem.of(Problem.Kind.MODEL_INCOMPLETE, "Layers are missing.");
        assertThat(plan.onNoRoute(incomplete, true, TIMEOUTS.rerouteMillis()))
                .isInstanceOf(Decision.Retry.class);
    }

    @Test
    void givesUpAfterTheThirdLoss() {
        for (int epoch = 1; epoch < ResumePlan.MAX_ATTEMPTS; epoch++) {
            plan.onRoute(ticket(epoch));
            assertThat(plan.onFailure(lost(), "w" + epoch, epoch))
                    .isInstanceOf(Decision.Retry.class);
        }
        plan.onRoute(ticket(3));
        assertThat(plan.onFailure(lost(), "w3", 3)).isEqualTo(new Decision.GiveUp(lost()));
    }

    @ParameterizedTest
    @EnumSource(names = {"WORKER_LOST", "OVERLOADED"})
    void aWorkerThatFailsAgainAndAgainIsTriedWhileThePoolMayHeal(Problem.Kind kind) {
        Problem problem = Problem.of(kind, "not now");
        plan.onRoute(ticket(1));
        plan.onEvent(started());
        plan.onEvent(delta(7, "a", 1));
        for (int second = 0; second < 60; second++) {
            assertThat(plan.onFailure(problem, "w1", 5_000 + 1_000L * second))
                    .isEqualTo(new Decision.Retry(second < 2 ? 0 : ResumePlan.MAX_BACKOFF_MILLIS));
            plan.onRoute(ticket(2 + second));
        }
        assertThat(plan.onFailure(problem, "w1", 65_000)).isEqualTo(new Decision.GiveUp(problem));
    }

    @Test
    void aRequestThatFindsOnlyFullWorkersIsGivenBackToTheQueue() {
        Problem full = Problem.of(Problem.Kind.OVERLOADED, "full");
        for (int epoch = 1; epoch < ResumePlan.MAX_ATTEMPTS; epoch++) {
            plan.onRoute(ticket(epoch));
            assertThat(plan.onFailure(full, "w1", 0)).isEqualTo(new Decision.Retry(0));
        }
        plan.onRoute(ticket(3));
        assertThat(plan.onFailure(full, "w1", 0)).isEqualTo(new Decision.GiveUp(full));
    }

    @Test
    void aLostWorkerMayComeBack() {
        plan.onRoute(ticket(1));
        plan.onFailure(lost(), "w1", 1_000);
        assertThat(plan.workersToAvoid(5_999)).containsExactly("w1");
        assertThat(plan.workersToAvoid(6_000)).isEmpty();
    }

    /**
     * Columns: the earlier failure, the routing failure, whether tokens were delivered, the
     * milliseconds since the earlier failure, and the outcome.
     */
    @ParameterizedTest
    @CsvSource({
        "         , MODEL_INCOMPLETE, false,     0, MODEL_INCOMPLETE",
        "         , OVERLOADED,       false,     0, OVERLOADED",
        "         , MODEL_NOT_FOUND,  false,     0, MODEL_NOT_FOUND",
        "OVERLOADED, MODEL_INCOMPLETE, false,    0, OVERLOADED",
        "OVERLOADED, MODEL_INCOMPLETE, true,     0, again",
        "WORKER_LOST, MODEL_INCOMPLETE, false,   0, again",
        "WORKER_LOST, MODEL_INCOMPLETE, true, 9999, again",
        "WORKER_LOST, OVERLOADED,       true, 9999, again",
        "WORKER_LOST, MODEL_INCOMPLETE, true, 10000, WORKER_LOST",
        "WORKER_LOST, MODEL_NOT_FOUND,  true,    0, MODEL_NOT_FOUND",
    })
    void withoutARoute(
            Problem.Kind before, Problem.Kind noRoute, boolean tokens, long since, String outcome) {
        if (before != null) {
            plan.onRoute(ticket(1));
            if (tokens) {
                plan.onEvent(started());
                plan.onEvent(delta(7, "a", 1));
            }
            plan.onFailure(Problem.of(before, "Worker w1 was lost."), "w1", 0);
        }
        Decision next = plan.onNoRoute(Problem.of(noRoute, "Nobody holds [0, 6)."), false, since);
        if (outcome.equals("again")) {
            assertThat(next).isInstanceOf(Decision.Retry.class);
        } else {
            Problem given = ((Decision.GiveUp) next).problem();
            assertThat(given.kind()).hasToString(outcome);
            assertThat(given.message()).contains("[0, 6)");
        }
    }

    @Test
    void waitsLongerOnlyWhileThePoolRecovers() {
        plan.onRoute(ticket(1));
        plan.onFailure(lost(), "w1", 0);
        Problem none = Problem.of(Problem.Kind.MODEL_INCOMPLETE, "none");
        assertThat(plan.onNoRoute(none, true, 10_000)).isInstanceOf(Decision.Retry.class);
        assertThat(plan.onNoRoute(none, true, 59_999)).isInstanceOf(Decision.Retry.class);
        assertThat(plan.onNoRoute(none, false, 10_000)).isInstanceOf(Decision.GiveUp.class);
        assertThat(plan.onNoRoute(none, true, 60_000)).isInstanceOf(Decision.GiveUp.class);
    }

    @Test
    void headWithoutASpareHasUsedUpTheRerouteTimeout() {
        plan.onRoute(ticket(1));
        assertThat(plan.onHeadFoundNoRoute(lost(), "w2", 20_000)).isEqualTo(new Decision.Retry(0));
        assertThat(plan.headFoundNoRoute()).isTrue();
        assertThat(plan.workersToAvoid(20_000)).containsExactly("w2");
        Problem none = Problem.of(Problem.Kind.MODEL_INCOMPLETE, "none");
        assertThat(plan.onNoRoute(none, true, 20_000)).isInstanceOf(Decision.Retry.class);
        assertThat(plan.onNoRoute(none, false, 20_000)).isInstanceOf(Decision.GiveUp.class);
        plan.onRoute(ticket(2));
        assertThat(plan.headFoundNoRoute()).isFalse();
    }

    @Test
    void backoffGrowsToAMaximum() {
        plan.onRoute(ticket(1));
        plan.onFailure(lost(), "w1", 0);
        Problem none = Problem.of(Problem.Kind.MODEL_INCOMPLETE, "none");
        assertThat(List.of(1, 2, 3, 4, 5, 6))
                .map(i -> ((Decision.Retry) plan.onNoRoute(none, false, i)).backoffMillis())
                .containsExactly(100, 200, 400, 800, 1_000, 1_000);
    }

    @Test
    void anotherHeadResumesWhereTheFirstStopped() {
        plan.onRoute(ticket(1));
        assertThat(plan.onEvent(started())).isInstanceOf(EventAction.Forward.class);
        assertThat(plan.onEvent(delta(7, "ä", 101))).isInstanceOf(EventAction.Forward.class);
        assertThat(plan.onEvent(delta(8, "", 102, 103))).isInstanceOf(EventAction.Forward.class);
        plan.onFailure(lost(), "w1", 0);
        plan.onRoute(ticket(2));
        assertThat(plan.session()).isEqualTo(new SessionId(1, 2));
        assertThat(plan.epoch()).isEqualTo(2);
        assertThat(plan.committed()).containsExactly(101, 102, 103);
        assertThat(plan.deliveredBytes()).isEqualTo(2);
        assertThat(plan.isPrefilling()).isTrue();
        assertThat(plan.onEvent(started())).isEqualTo(new EventAction.Drop());
        assertThat(plan.onEvent(delta(10, "b", 104))).isInstanceOf(EventAction.Forward.class);
        assertThat(plan.isPrefilling()).isFalse();
        Finished own = Finished.newBuilder().setCompletionTokens(1).build();
        assertThat(plan.finish(own, GenerateRequest.getDefaultInstance()).getCompletionTokens())
                .isEqualTo(4);
        Finished all = Finished.newBuilder().setCompletionTokens(5).build();
        assertThat(plan.finish(all, GenerateRequest.getDefaultInstance()).getCompletionTokens())
                .isEqualTo(5);
    }

    @Test
    void rerouteByTheHeadIsRecordedButNotForwarded() {
        plan.onRoute(ticket(1));
        plan.onEvent(started());
        assertThat(plan.onEvent(rerouted(3, "w1", 6))).isEqualTo(new EventAction.Drop());
        assertThat(plan.epoch()).isEqualTo(3);
        assertThat(plan.nextEpoch()).isEqualTo(3 + ResumePlan.UNSEEN_REPAIRS);
        assertThat(plan.onEvent(rerouted(3, "w1", 6))).isInstanceOf(EventAction.Violation.class);
        assertThat(plan.onEvent(rerouted(4, "w1", 5))).isInstanceOf(EventAction.Violation.class);
    }

    @Test
    void progressResetsTheAttemptCount() {
        for (int i = 0; i < 3 * ResumePlan.MAX_ATTEMPTS; i++) {
            plan.onRoute(ticket(1 + i));
            plan.onEvent(started());
            plan.onEvent(delta(7 + i, "x", i));
            assertThat(plan.onFailure(lost(), "w1", i)).isEqualTo(new Decision.Retry(0));
        }
    }

    private static GenerationEvent rerouted(int epoch, String worker, int blocks) {
        return GenerationEvent.newBuilder()
                .setRerouted(
                        Rerouted.newBuilder()
                                .setEpoch(epoch)
                                .addRoute(
                                        Wire.toWire(
                                                new RouteStage(
                                                        worker, "h:1", new Span(0, blocks)))))
                .build();
    }

    @ParameterizedTest
    @CsvSource({"6, repeats", "8, skips", "0, starts over"})
    void tokensAtTheWrongPositionAreAViolation(int position, String description) {
        plan.onRoute(ticket(1));
        plan.onEvent(started());
        assertThat(plan.onEvent(delta(position, "x", 1)))
                .as(description)
                .isInstanceOf(EventAction.Violation.class);
        assertThat(plan.committed()).isEmpty();
    }

    @Test
    void otherProtocolViolations() {
        plan.onRoute(ticket(1));
        assertThat(plan.onEvent(delta(0, "x", 1))).isInstanceOf(EventAction.Violation.class);
        plan.onEvent(started());
        assertThat(plan.onEvent(started())).isInstanceOf(EventAction.Violation.class);
        assertThat(plan.onEvent(GenerationEvent.getDefaultInstance()))
                .isInstanceOf(EventAction.Violation.class);
        assertThat(plan.onEvent(delta(7, "x", new int[14])))
                .isInstanceOf(EventAction.Violation.class);
    }

    private static Problem lost() {
        return Problem.of(Problem.Kind.WORKER_LOST, "Worker w1 was lost.");
    }

    private static Ticket ticket(int epoch) {
        return new Ticket(
                new SessionId(1, 2),
                epoch,
                "m@d",
                6,
                List.of(new RouteStage("w1", "127.0.0.1:1", new Span(0, 6))),
                "",
                20,
                Long.MAX_VALUE,
                1);
    }

    private static GenerationEvent started() {
        return GenerationEvent.newBuilder()
                .setStarted(Started.newBuilder().setPromptTokens(7))
                .build();
    }

    private static GenerationEvent delta(int position, String text, int... tokens) {
        Delta.Builder delta = Delta.newBuilder().setPosition(position).setText(text);
        for (int token : tokens) {
            delta.addTokens(token);
        }
        return GenerationEvent.newBuilder().setDelta(delta).build();
    }
}
