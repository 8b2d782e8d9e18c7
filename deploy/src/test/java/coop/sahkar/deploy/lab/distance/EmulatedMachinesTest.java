package coop.sahkar.deploy.lab.distance;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.deploy.lab.common.Scaling;
import coop.sahkar.deploy.server.network.LinkConditions;
import java.util.List;
import java.util.SplittableRandom;
import java.util.stream.IntStream;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.MethodSource;

/** The production engines must come close to the limit of any ring, without knowing its costs. */
class EmulatedMachinesTest {
    static IntStream seeds() {
        return IntStream.range(0, 40);
    }

    private static double between(SplittableRandom random, double min, double max) {
        return min * Math.pow(max / min, random.nextDouble());
    }

    @ParameterizedTest
    @MethodSource("seeds")
    void aRingReachesItsLimitAndSharesItselfWithAChat(int seed) {
        SplittableRandom random = new SplittableRandom(seed);
        int stages = random.nextInt(2, 7);
        EmulatedRing.Setup setup =
                new EmulatedRing.Setup(
                        stages,
                        2048,
                        new LinkConditions(
                                random.nextInt(40),
                                random.nextBoolean() ? 0 : between(random, 10, 100),
                                0),
                        new EmulatedRing.Costs(
                                between(random, 10, 200), between(random, 0.1, 4), 1),
                        List.of(-1, -1, 0, stages - 1).get(seed % 4));
        Scaling.Workload workload =
                new Scaling.Workload(
                        (int) between(random, 500, 8_000), 32, random.nextInt(5, 33), 1);

        List<Double> shares =
                new EmulatedMachines(setup, workload)
                        .run().stream().map(Scaling::shareOfLimit).toList();

        String ring = shares + " of " + setup + ", " + workload;
        assertThat(shares.subList(0, 4)).as(ring).allMatch(share -> share > 0.85 && share < 1.1);
        assertThat(shares.get(4)).as(ring).isGreaterThan(0.45);
        assertThat(shares.get(5)).as(ring).isGreaterThan(0.2);
    }

    @ParameterizedTest
    @CsvSource({"0, 500", "0, 4000", "3, 500", "3, 4000"})
    void aChatKeepsHalfOfItsSpeedWhereverTheSlowStageIs(int slowStage, int promptTokens) {
        EmulatedRing.Setup setup =
                new EmulatedRing.Setup(
                        4,
                        2048,
                        new LinkConditions(15, 20, 0),
                        new EmulatedRing.Costs(30, 1, 1),
                        slowStage);

        List<Scaling> results =
                new EmulatedMachines(setup, new Scaling.Workload(promptTokens, 32, 16, 1)).run();

        assertThat(results.subList(0, 4)).allMatch(result -> result.shareOfLimit() > 0.9);
        assertThat(results.get(4).shareOfLimit()).isGreaterThan(0.5);
    }
}
