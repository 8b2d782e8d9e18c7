package coop.sahkar.deploy.lab.simulate;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.testing.SystemStage;
import java.util.stream.LongStream;
import org.junit.jupiter.api.Test;

/** Simulates a few workers that each hold one shard of a model and have memory for another. */
@SystemStage
class SmallPoolTest {
    /** Not every seed yields such workers and loses one during a generation; this one does. */
    private static final long FIRST_SEED = 2;

    /**
     * Later seeds are tried too, because a change to the simulator can change what a seed yields.
     */
    private static final long LAST_SEED = 21;

    @Test
    void aSurvivingWorkerTakesOverASecondStageWithoutLosingTokens() {
        assertThat(
                        LongStream.rangeClosed(FIRST_SEED, LAST_SEED)
                                .mapToObj(seed -> Simulation.run(smallPool(seed), _ -> {}))
                                .anyMatch(report ->
                                        report.multiStageRoutes() > 0 && report.repaired() > 0))
                .isTrue();
    }

    /** A scenario of three workers with frequent faults and little other activity. */
    static Scenario smallPool(long seed) {
        Scenario rough = Scenario.rough(seed);
        return new Scenario(
                seed,
                3,
                1,
                1,
                rough.faultMillis(),
                rough.healMillis(),
                0,
                rough.faultsPerMinute(),
                1,
                rough.targetedFaultFraction(),
                rough.logBytes(),
                rough.logPages(),
                rough.planIntervalMillis(),
                false,
                rough.policy(),
                false,
                null);
    }
}
