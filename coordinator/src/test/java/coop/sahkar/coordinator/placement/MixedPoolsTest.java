package coop.sahkar.coordinator.placement;

import static coop.sahkar.coordinator.placement.RealSizeModels.CONTEXT;
import static coop.sahkar.coordinator.placement.RealSizeModels.DENSE_70B;
import static coop.sahkar.coordinator.placement.RealSizeModels.REGIONS;
import static coop.sahkar.coordinator.placement.RealSizeModels.donor;
import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.testing.CampaignOnly;
import coop.sahkar.testing.StricterInCampaign;
import coop.sahkar.testing.SystemStage;
import java.lang.management.ManagementFactory;
import java.util.ArrayList;
import java.util.DoubleSummaryStatistics;
import java.util.List;
import java.util.stream.DoubleStream;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;

/** One chat's speed and context in seeded pools of mixed donors, placed at once and grown. */
@StricterInCampaign
@SystemStage
class MixedPoolsTest {
    private static final boolean CAMPAIGN = Boolean.getBoolean("sahkar.campaign");

    /** In seeds 16 and 18, a larger cache and a standby take memory that a handover needs. */
    private static final int[] SEEDS =
            CAMPAIGN ? IntStream.rangeClosed(1, 20).toArray() : new int[] {16, 18};

    private static final List<Integer> SIZES =
            CAMPAIGN ? List.of(5, 6, 7, 8, 12, 16, 30, 100, 300) : List.of(5, 6, 7, 30);
    private static final int MAX_SEARCHED = 8;
    private static final double MIN_SHARE = 0.9;

    @ParameterizedTest
    @MethodSource("coop.sahkar.coordinator.placement.RealSizeModels#all")
    void oneChatGetsNearlyTheBestRingWhateverTheOrderOfJoining(PlanModel model) {
        DoubleSummaryStatistics ofGreedy = new DoubleSummaryStatistics();
        DoubleSummaryStatistics ofOptimum = new DoubleSummaryStatistics();
        for (int seed : SEEDS) {
            PlannedPool grown = new PlannedPool(REGIONS, model);
            int lastContext = 0;
            double lastSpeed = 0;
            for (int size : SIZES) {
                List<PlanWorker> donors = RealSizeModels.mixed(seed, size);
                PlannedPool fresh = new PlannedPool(REGIONS, model).settle(donors);
                int context = grown.settle(donors).context(donors);
                String pool = "seed %d, %d donors".formatted(seed, size);
                assertThat(context)
                        .as(pool)
                        .isEqualTo(fresh.context(donors))
                        .isGreaterThanOrEqualTo(lastContext);
                if (context < CONTEXT && size <= MAX_SEARCHED) {
                    assertThat(new ChatSpeeds(model, Math.max(256, 2 * context), donors).optimum())
                            .as("%s: a longer context than %d", pool, context)
                            .isZero();
                }
                if (context == 0) {
                    continue;
                }
                ChatSpeeds speeds = new ChatSpeeds(model, context, donors);
                double speed = speeds.of(grown.placement);
                double slower = Math.min(speed, speeds.of(fresh.placement));
                double greedy = speeds.greedy();
                double optimum = size <= MAX_SEARCHED ? speeds.optimum() : 0;
                assertThat(slower)
                        .as("%s: grown %s, greedy %s, optimum %s", pool, speed, greedy, optimum)
                        .isGreaterThanOrEqualTo(MIN_SHARE * Math.max(greedy, optimum));
                assertThat(speed)
                        .as(pool)
                        .isGreaterThanOrEqualTo(context == lastContext ? lastSpeed : 0);
                assertThat(grown.stoppedForDownload).as(pool).isFalse();
                DoubleStream.of(greedy)
                        .filter(peer -> peer > 0)
                        .forEach(peer -> ofGreedy.accept(slower / peer));
                DoubleStream.of(optimum)
                        .filter(peer -> peer > 0)
                        .forEach(peer -> ofOptimum.accept(slower / peer));
                lastContext = context;
                lastSpeed = speed;
            }
            assertThat(lastContext).isEqualTo(CONTEXT);
        }
        System.out.printf(
                "%s: of the greedy ring %s; of the optimum %s%n",
                model.name(), ofGreedy, ofOptimum);
    }

    @Test
    void aLargeCpuMachineLeavesTheModelOnTheGpus() {
        List<PlanWorker> donors = new ArrayList<>(List.of(donor("cpu.0", 64, 50, 0, 0)));
        IntStream.range(0, 8).forEach(i -> donors.add(donor("gpu" + i + ".0", 16, 40, 22, 700)));
        PlannedPool pool = new PlannedPool(REGIONS, DENSE_70B).settle(donors);
        ChatSpeeds gpusOnly = new ChatSpeeds(DENSE_70B, CONTEXT, donors.subList(1, 9));

        assertThat(gpusOnly.of(pool.placement)).isGreaterThan(0.95 * gpusOnly.greedy());
    }

    @ParameterizedTest
    @CampaignOnly
    @MethodSource("coop.sahkar.coordinator.placement.RealSizeModels#all")
    void aPlanForAThousandDonorsTakesUnderASecond(PlanModel model) {
        List<PlanWorker> donors = RealSizeModels.mixed(1, 1000);
        PlannedPool pool = new PlannedPool(REGIONS, model);
        PlanInput empty = pool.input(donors);
        pool.settle(donors); // Also warms up the JIT, whichever tests ran before.
        double first = cpuSeconds(empty);
        double afterLoss = cpuSeconds(pool.input(donors.subList(3, donors.size())));

        System.out.printf(
                "%s on 1,000 donors: first plan %.2f s, after a loss %.2f s%n",
                model.name(), first, afterLoss);
        assertThat(Math.max(first, afterLoss)).isLessThan(1);
    }

    private static double cpuSeconds(PlanInput input) {
        long start = ManagementFactory.getThreadMXBean().getCurrentThreadCpuTime();
        assertThat(Plan.next(input).shortfalls()).isEmpty();
        return (ManagementFactory.getThreadMXBean().getCurrentThreadCpuTime() - start) / 1e9;
    }
}
