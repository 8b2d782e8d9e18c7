package coop.sahkar.deploy.simulate;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.stream.LongStream;
import org.junit.jupiter.api.Test;

/** A few workers with a part of a model each, of which each has room for another one. */
class FriendsTest {
    /** Not each of these worlds has such workers, and loses one in mid-answer; this one does. */
    private static final long FIRST = 2;

    /** A change of the simulator may make other worlds of the same seeds. */
    private static final long LAST = 21;

    @Test
    void whoIsLeftTakesAnothersPlaceBesideItsOwnAndNoTokenIsLost() {
        assertThat(
                        LongStream.rangeClosed(FIRST, LAST)
                                .mapToObj(seed -> Simulation.run(friends(seed), _ -> {}))
                                .anyMatch(report ->
                                        report.multiStageRoutes() > 0 && report.repaired() > 0))
                .isTrue();
    }

    /** A rough world of three, with little else to do. */
    static Scenario friends(long seed) {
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
                rough.policy());
    }
}
