package coop.sahkar.coordinator.placement;

import static coop.sahkar.coordinator.placement.ControlledPool.CONTEXT;
import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.coordinator.liveness.WorkerPresence.State;
import coop.sahkar.coordinator.placement.ControlledPool.Machine;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** One of two PCs sleeps. The other holds the model with a quarter of its context. */
class WaitsTest {

    private final ControlledPool pool = new ControlledPool();
    private final String model = pool.publish("m", 6, 0);
    private final Machine first = pool.join("a", 6.6, 50);
    private final Machine second = pool.join("b", 5, 50);

    @BeforeEach
    void sleep() {
        pool.settle();
        assertThat(pool.context(model)).isEqualTo(CONTEXT);
        second.stop();
        pool.tick(1);
    }

    private void wakeDuringAResponse() {
        pool.settle();
        assertThat(pool.context(model)).isEqualTo(CONTEXT / 4);
        first.sessions = 1;
        first.cachedTokens = 4096;
        second.state = State.CONNECTED;
        pool.run(5, 1);
    }

    @Test
    void aContextIsRestoredOnceTheRunningResponsesHaveEnded() {
        wakeDuringAResponse();

        assertThat(pool.context(model)).isEqualTo(CONTEXT / 4);
        assertThat(pool.move(model).goal()).isEqualTo(Move.Goal.CONTEXT);
        assertThat(pool.move(model).state()).isEqualTo(Move.State.RESPONSES);
        assertThat(pool.controller.draining()).as("new requests wait").containsExactly(model);
        assertThat(pool.controller.outgoing()).containsOnlyKeys(first.id);

        first.sessions = 0;
        pool.run(2, 1);

        assertThat(pool.context(model)).isEqualTo(CONTEXT);
        assertThat(pool.controller.draining()).isEmpty();
        assertThat(pool.controller.outgoing()).isEmpty();
    }

    @Test
    void aRestartDoesNotRenewAWaitForResponses() {
        wakeDuringAResponse();
        Move wait = pool.move(model);

        pool.tick(600);
        pool.restart();
        pool.run(5, 1);

        assertThat(pool.move(model)).isEqualTo(wait);
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void theAbsentWorkerIsAwaitedUntilTheAnnouncedDeadline(boolean restarts) {
        Move wait = pool.move(model);
        assertThat(wait.state()).isEqualTo(Move.State.ABSENT_WORKER);
        assertThat(wait.deadlineMillis() - pool.now)
                .as("3 GB at 200 Mbit/s")
                .isBetween(118_000L, 122_000L);

        while (pool.now < wait.deadlineMillis()) {
            assertThat(pool.move(model)).isEqualTo(wait);
            if (restarts) {
                pool.restart();
            }
            pool.tick(20);
        }

        assertThat(pool.move(model).state()).isEqualTo(Move.State.DOWNLOADING);
    }

    @Test
    void aWorkerThatHasLongGoneIsNotAwaitedAfterARestart() {
        pool.withoutSource.add(model);
        first.files.removeIf(file -> !file.span().isHead());
        pool.run(3, 600);

        pool.restart();
        pool.withoutSource.clear();
        pool.tick(1);

        assertThat(pool.move(model).state()).isEqualTo(Move.State.DOWNLOADING);
    }

    @Test
    void aSecondAbsenceIsAwaitedLikeTheFirst() {
        long duration = pool.move(model).deadlineMillis() - pool.now;
        second.state = State.CONNECTED;
        pool.settle();

        second.stop();
        pool.tick(1);

        assertThat(pool.move(model).deadlineMillis() - pool.now).isEqualTo(duration);
    }
}
