package coop.sahkar.coordinator.placement;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatNoException;

import coop.sahkar.coordinator.state.AssignedShard;
import coop.sahkar.coordinator.state.Placement;
import coop.sahkar.proto.Cuts;
import coop.sahkar.proto.LlamaRelease;
import coop.sahkar.proto.ShardBuffers;
import coop.sahkar.proto.memory.ModelFootprint;
import coop.sahkar.testing.FootprintFixture;
import coop.sahkar.testing.StricterInCampaign;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Random;
import java.util.TreeMap;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

/** Compares plans for small pools with every possible placement. */
@StricterInCampaign
class OptimumTest {
    private static final long MB = 1_000_000;
    private static final int KV = 256;
    private static final int CAMPAIGN_SEEDS = 300;
    private static final int SEEDS = Boolean.getBoolean("sahkar.campaign") ? CAMPAIGN_SEEDS : 20;
    private static final int MAX_STEPS = 8;

    private static final double MIN_SHARE = 0.9;

    /** The search is a heuristic, so this is a fixed sample and takes no fresh seeds. */
    @ParameterizedTest
    @CsvSource({"1,2,5", "1,3,4", "1,4,3", "2,2,3", "2,3,2"})
    void servesEveryModelThatFitsAndTheFirstNearlyAsFastAsPossible(
            int models, int workers, int units) {
        for (int seed = 0; seed < SEEDS; seed++) {
            assertNearlyOptimal(seed, models, workers, units);
        }
    }

    @ParameterizedTest
    @CsvSource({"62,3,4", "258,4,3", "317,3,4"})
    void findsAChainThatNeedsOtherWorkersAndAnotherOrderAtOnce(int seed, int workers, int units) {
        assertNearlyOptimal(seed, 1, workers, units);
    }

    @ParameterizedTest
    @ValueSource(ints = {139, 154, 181, 225})
    void theFirstModelLeavesRoomForTheSecondAtTheLeastCost(int seed) {
        assertNearlyOptimal(seed, 2, 2, 3);
    }

    @Test
    void aReplicaDoesNotSwapBetweenTwoModelsThatShareAnotherWorker() {
        for (int seed = 0; seed < CAMPAIGN_SEEDS; seed++) {
            Random random = new Random(seed * 31L + 3);
            PlanInput before = pool(random, 2, 3, 3);
            PlanInput after = without(before, Plan.next(before), random.nextInt(3));

            assertThatNoException().isThrownBy(() -> converge(after, new long[1]));
        }
    }

    private static void assertNearlyOptimal(int seed, int models, int workers, int units) {
        PlanInput input = pool(new Random(seed * 31L + workers), models, workers, units);
        ExhaustivePlacements all = new ExhaustivePlacements(input);
        Plan plan = converge(input, new long[1]);
        List<List<AssignedShard>> planned = all.of(plan.assignments());
        double speed = all.chatSpeed(planned);
        double[] best = {0};
        int[] redundant = {0};
        all.forEach(p -> {
            best[0] = Math.max(best[0], all.chatSpeed(p));
            if (models == 1 && all.chatSpeed(p) == speed) {
                redundant[0] = Math.max(redundant[0], all.redundant(p));
            }
        });

        assertThat(plan.shortfalls().isEmpty())
                .as("seed %d, all are served: %s", seed, plan)
                .isEqualTo(best[0] > 0);
        assertThat(speed)
                .as("seed %d, speed of %s", seed, plan)
                .isGreaterThanOrEqualTo(MIN_SHARE * best[0]);
        assertThat(all.redundant(planned))
                .as("seed %d, spares of %s", seed, plan)
                .isGreaterThanOrEqualTo(redundant[0]);
    }

    @ParameterizedTest
    @CsvSource({"1,3,5", "1,4,4", "1,5,3", "2,3,3", "2,4,2"})
    void fetchesLittleMoreThanTheMinimum(int models, int workers, int units) {
        long moved = 0;
        long required = 0;
        for (int seed = 0; seed < SEEDS; seed++) {
            Random random = new Random(seed * 31L + workers);
            PlanInput before = pool(random, models, workers, units);
            Plan initialPlan = Plan.next(before);
            if (!initialPlan.shortfalls().isEmpty()) {
                continue;
            }
            PlanInput after = without(before, initialPlan, random.nextInt(workers));
            ExhaustivePlacements all = new ExhaustivePlacements(after);
            long[] steps = {0};
            Plan plan = converge(after, steps);
            if (!plan.shortfalls().isEmpty()) {
                continue;
            }
            List<List<AssignedShard>> planned = all.of(plan.assignments());
            double served = all.chatSpeed(planned);
            int redundant = all.redundant(planned);
            long[] min = {all.bytesToFetch(planned)};
            all.forEach(p -> {
                if (all.bytesToFetch(p) < min[0]
                        && all.redundant(p) >= redundant
                        && all.chatSpeed(p) >= served * 0.999) {
                    min[0] = all.bytesToFetch(p);
                }
            });
            moved += steps[0];
            required += min[0];
        }
        assertThat((double) moved).isLessThanOrEqualTo(1.3 * required);
    }

    /**
     * Returns the final plan. Some changes take several plans, each made once the previous one's
     * shards are serving.
     *
     * @param moved accumulates the bytes fetched along the way
     */
    private static Plan converge(PlanInput initial, long[] moved) {
        PlanInput input = initial;
        for (int step = 0; step < MAX_STEPS; step++) {
            Plan plan = Plan.next(input);
            if (plan.assignments().equals(input.current().assignments())) {
                return plan;
            }
            ExhaustivePlacements all = new ExhaustivePlacements(input);
            moved[0] += all.bytesToFetch(all.of(plan.assignments()));
            Placement placement = new Placement(1, 0, new TreeMap<>(plan.assignments()));
            List<PlanWorker> workers =
                    input.workers().stream().map(w -> w.serving(placement.of(w.id()))).toList();
            input = new PlanInput(workers, List.of(), input.models(), placement, KV, KV);
        }
        throw new AssertionError("does not converge: " + input);
    }

    /** Returns the pool after one worker has left, with all others serving their assignments. */
    private static PlanInput without(PlanInput input, Plan plan, int gone) {
        List<PlanWorker> left = new ArrayList<>();
        for (PlanWorker worker : input.workers()) {
            left.add(worker.serving(plan.assignments().getOrDefault(worker.id(), List.of())));
        }
        left.remove(gone);
        Placement placement = new Placement(1, 0, new TreeMap<>(plan.assignments()));
        return new PlanInput(left, List.of(), input.models(), placement, KV, KV);
    }

    private static PlanInput pool(Random random, int models, int workers, int units) {
        List<PlanModel> some = new ArrayList<>();
        long all = 0;
        for (int m = 0; m < models; m++) {
            PlanModel model = model(random, m, units);
            some.add(model);
            all += PlanFixtures.costs(model).memoryBytes(new coop.sahkar.proto.Span(0, units), KV);
        }
        List<PlanWorker> many = new ArrayList<>();
        for (int w = 0; w < workers; w++) {
            long memory = (long) (all * (0.35 + random.nextDouble()));
            long speed = 200 * MB + random.nextLong(2000 * MB);
            many.add(new PlanWorker("w" + w, memory, speed, LlamaRelease.B4916));
        }
        return new PlanInput(many, List.of(), some, Placement.EMPTY, KV, KV);
    }

    private static PlanModel model(Random random, int number, int units) {
        long block = 20 * MB + random.nextLong(80 * MB);
        ModelFootprint footprint =
                FootprintFixture.of(
                        Collections.nCopies(units, block),
                        block,
                        block / 2,
                        false,
                        4096,
                        1024,
                        new ShardBuffers(64, 32, 1));
        return PlanModelFixture.of(
                "m" + number,
                "m" + number,
                footprint,
                new Cuts(units, 1),
                LlamaRelease.B4916,
                0,
                true,
                1 + random.nextInt(4));
    }
}
