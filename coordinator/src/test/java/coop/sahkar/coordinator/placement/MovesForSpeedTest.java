package coop.sahkar.coordinator.placement;

import static coop.sahkar.coordinator.placement.ControlledPool.GB;
import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.coordinator.cost.Turn;
import coop.sahkar.coordinator.liveness.GpuMemory;
import coop.sahkar.coordinator.placement.ControlledPool.Machine;
import coop.sahkar.coordinator.state.Placement;
import java.util.List;
import java.util.Objects;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

/** A model of 16 GB fits on one GPU, but not beside a half of itself. */
class MovesForSpeedTest {

    private static final Turn AGENT = new Turn(0, 4_000, 100);

    private final ControlledPool pool = new ControlledPool();
    private final String model = pool.publish("m", 16, 0);

    private Machine joinGpu(String id) {
        Machine machine = pool.join(id, 32, 50);
        machine.gpu = new GpuMemory(22 * GB, 500 * GB);
        pool.settle();
        return machine;
    }

    private int longestShard() {
        return pool.placement.of("a").stream()
                .mapToInt(shard -> shard.span().length())
                .max()
                .orElse(0);
    }

    @ParameterizedTest
    @CsvSource({"4000, 300, 8", "50, 300, 16", "4000, 15000, 16", "4000, 0, 16"})
    void aSecondGpuTakesHalfOnlyForLongPromptsOnALan(int prompt, long micros, int layers) {
        pool.distances = (_, _) -> micros;
        joinGpu("a").finish(20, new Turn(0, prompt, 100));

        joinGpu("b");

        assertThat(longestShard()).isEqualTo(layers);
    }

    @Test
    void aLanThatIsMeasuredLateIsUsedToo() {
        pool.distances = (_, _) -> 20_000;
        joinGpu("a").finish(20, AGENT);
        joinGpu("b");

        pool.distances = (_, _) -> 300;
        pool.settle();

        assertThat(longestShard()).isEqualTo(8);
    }

    @ParameterizedTest
    @CsvSource({"5, 0, 8", "5, 100000, 16", "50, 100000, 8"})
    void theGainMustRepayTheLostCaches(int turns, int cachedTokens, int layers) {
        Machine first = joinGpu("a");
        joinGpu("b");

        first.cachedTokens = cachedTokens;
        first.finish(turns, AGENT);
        pool.run(10, 1);

        assertThat(longestShard()).isEqualTo(layers);
    }

    @Test
    void aLongResponseHoldsBackNewRequestsOnlyBriefly() {
        Machine first = joinGpu("a");
        joinGpu("b");
        first.sessions = 1;
        first.finish(20, AGENT);

        pool.run(5, 1);
        assertThat(pool.controller.draining()).containsExactly(model);
        pool.run(2, 60);

        assertThat(pool.controller.draining()).isEmpty();
        assertThat(pool.move(model).state()).isEqualTo(Move.State.RESPONSES);
        assertThat(longestShard()).isEqualTo(16);
    }

    @ParameterizedTest
    @CsvSource({"5, false", "15, true"})
    void onlyALastingChangeInSpeedMovesLayers(int slowMinutes, boolean moves) {
        Machine first = pool.join("a", 16, 100);
        pool.join("b", 16, 100);
        pool.settle();
        Placement before = pool.placement;
        for (Machine machine : pool.machines.values()) {
            machine.layerNanos = 10e6;
            machine.sessions = 1;
        }
        pool.run(24, 5);

        first.layerNanos = 50e6;
        pool.run(12 * slowMinutes, 5);
        pool.machines.values().forEach(machine -> machine.sessions = 0);
        pool.settle();

        assertThat(pool.placement.equals(before)).isNotEqualTo(moves);
    }

    @Test
    void aForecastFollowsTheMeasuredTimes() {
        Machine first = joinGpu("a");
        first.finish(20, AGENT);
        first.layerNanos = 5e6;
        first.sessions = 1;
        pool.run(2, 1);
        PlanInput input = Objects.requireNonNull(pool.controller.lastInput());

        Forecast forecast = Forecast.of(input, input.models().getFirst());

        assertThat(forecast.turn()).isEqualTo(AGENT);
        // 100 tokens and 8 batches of 80 ms, and 4,000 rows of 3.2 ms.
        assertThat(forecast.turnSeconds()).isBetween(21.3, 21.5);
    }

    /** Equal machines claim different speeds if they were busy at their start. */
    @ParameterizedTest
    @ValueSource(ints = {100, 75, 60})
    void anUnusedSpareDoesNotSeemFasterThanItsMeasuredEquals(int claimedSpeed) {
        ControlledPool equals = new ControlledPool();
        equals.publish("m", 24, 0);
        List<Machine> chain = List.of(equals.join("a", 24, 100), equals.join("b", 24, 100));
        equals.settle();
        equals.join("c", 24, claimedSpeed);
        equals.settle();
        Placement before = equals.placement;

        for (Machine machine : chain) {
            machine.layerNanos = 45e6;
            machine.sessions = 1;
            machine.finish(20, new Turn(0, 50, 100));
        }
        equals.run(24, 5);
        chain.forEach(machine -> machine.sessions = 0);
        equals.settle();

        assertThat(equals.placement).isEqualTo(before);
    }
}
