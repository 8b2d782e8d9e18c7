package coop.sahkar.coordinator.routing;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.coordinator.routing.RepairLog.Status;
import coop.sahkar.proto.SessionId;
import java.util.List;
import org.junit.jupiter.api.Test;

class RepairLogTest {
    private static final SessionId SESSION = new SessionId(1, 1);

    private long nowMillis = 1_000;
    private final RepairLog log = new RepairLog(() -> nowMillis);

    @Test
    void followsARepairToItsEnd() {
        begin(SESSION, 2);
        assertThat(log.view().running()).isEqualTo(1);
        nowMillis += 40;
        log.onFinished(SESSION, 2);
        RepairLog.View view = log.view();
        assertThat(view.running()).isZero();
        assertThat(view.finished()).isEqualTo(1);
        RepairLog.Entry entry = view.recent().getFirst();
        assertThat(entry.status()).isEqualTo(Status.FINISHED);
        assertThat(entry.agoMillis()).isEqualTo(40);
        assertThat(entry.lost()).containsExactly("w");
    }

    @Test
    void retriesWithoutARouteCountAsOneFailure() {
        for (int i = 0; i < 20; i++) {
            begin(SESSION, 2);
            log.onNoRoute(SESSION, 2, "no spare");
            nowMillis += 500;
        }
        assertThat(log.view().recent()).hasSize(1);
        assertThat(log.view().running()).isEqualTo(1);
        assertThat(log.view().recent().getFirst().cause()).isEqualTo("no spare");
        nowMillis += RepairLog.QUIET_MILLIS;
        assertThat(log.view().failed()).as("it may wait for a load").isZero();
        log.onSessionEnded(SESSION, false);
        assertThat(log.view().failed()).isEqualTo(1);
        assertThat(log.view().finished()).isZero();
    }

    @Test
    void aRepairNamesEveryWorkerThatItsRequestsReported() {
        begin(SESSION, 2);
        log.onStarted(SESSION, "m", 2, List.of("v", "w"), "both are lost");
        log.onStarted(SESSION, "m", 2, List.of(), "either may have returned");
        assertThat(log.view().recent().getFirst().lost()).containsExactly("w", "v");
    }

    @Test
    void aReplacedHeadIsDistinguishedFromItsSuccessor() {
        begin(SESSION, 17);
        assertThat(log.isSuperseded(SESSION, 2)).as("requested by the head of epoch 1").isTrue();
        assertThat(log.isSuperseded(SESSION, 17)).as("the same repair").isFalse();
        assertThat(log.isSuperseded(SESSION, 18)).as("by the head of epoch 17").isFalse();
        assertThat(log.isSuperseded(new SessionId(1, 2), 2)).isFalse();
    }

    @Test
    void aSuccessfulRetryIsNotAFailure() {
        begin(SESSION, 2);
        log.onNoRoute(SESSION, 2, "no spare");
        begin(SESSION, 2);
        log.onFinished(SESSION, 2);
        assertThat(log.view().finished()).isEqualTo(1);
        assertThat(log.view().failed()).isZero();
    }

    @Test
    void aSessionThatSucceedsWithoutANewRouteLeavesNoEntry() {
        begin(SESSION, 2);
        log.onNoRoute(SESSION, 2, "nobody can stand in for who leaves");
        log.onSessionEnded(SESSION, true);
        assertThat(log.view().recent()).isEmpty();
        assertThat(log.view().failed()).isZero();
        assertThat(log.view().finished()).isZero();
    }

    @Test
    void aFailedSessionCountsAsAFailedRepair() {
        begin(SESSION, 2);
        log.onNoRoute(SESSION, 2, "no spare");
        log.onSessionEnded(SESSION, false);
        log.onSessionEnded(SESSION, false);
        assertThat(log.view().failed()).isEqualTo(1);
        begin(new SessionId(1, 2), 2);
        log.onSessionEnded(new SessionId(1, 2), true);
        assertThat(log.view().finished()).isEqualTo(1);
        assertThat(log.view().running()).isZero();
    }

    @Test
    void anotherAttemptIsNoFailureUntilTheSessionFails() {
        begin(SESSION, 2);
        nowMillis += 100;
        begin(SESSION, 3);
        assertThat(log.view().failed()).isZero();
        assertThat(log.view().running()).isEqualTo(1);
        log.onSessionEnded(SESSION, false);
        assertThat(log.view().failed()).isEqualTo(1);
    }

    @Test
    void aRepairCountsAsFinishedAfterAQuietPeriod() {
        begin(SESSION, 2);
        nowMillis += RepairLog.QUIET_MILLIS - 1;
        assertThat(log.view().running()).isEqualTo(1);
        nowMillis += 1;
        begin(SESSION, 3);
        assertThat(log.view().finished()).isEqualTo(1);
        assertThat(log.view().failed()).isZero();
    }

    @Test
    void remembersTheLastFewAndCountsAll() {
        for (int i = 0; i < RepairLog.MAX_HISTORY + 5; i++) {
            begin(new SessionId(2, i), 2);
        }
        assertThat(log.view().recent()).hasSize(RepairLog.MAX_HISTORY);
        assertThat(log.view().finished()).isEqualTo(5);
    }

    private void begin(SessionId session, int epoch) {
        log.onStarted(session, "m@1", epoch, List.of("w"), "its link closed");
    }
}
