package coop.sahkar.coordinator.placement;

import static coop.sahkar.coordinator.placement.PlannerTest.adopted;
import static coop.sahkar.coordinator.placement.PlannerTest.equalWorkers;
import static coop.sahkar.coordinator.placement.PlannerTest.model;
import static coop.sahkar.coordinator.placement.PlannerTest.plan;
import static coop.sahkar.coordinator.placement.PlannerTest.serving;
import static coop.sahkar.coordinator.placement.PlannerTest.unsourced;
import static coop.sahkar.coordinator.placement.PlannerTest.worker;
import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.coordinator.liveness.HeldShard;
import coop.sahkar.coordinator.state.AssignedShard;
import coop.sahkar.coordinator.state.Placement;
import coop.sahkar.proto.ShardBuffers;
import coop.sahkar.testing.SeededTest;
import coop.sahkar.testing.StricterInCampaign;
import java.util.ArrayList;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Random;
import java.util.Set;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Tests that successive plans for random pools converge. */
@StricterInCampaign
class PlannerConvergenceTest {
    private static final int KV = 1024;

    /** Regression seed: its pool is prone to cycling through three placements. */
    private static final int CYCLING_SEED = 561;

    /** Its repair adds a standby, which then allows a move for speed: eight changes in all. */
    private static final int TWO_MOVES_SEED = 785_136_107;

    /** Two moves in a row, during which every layer keeps its standby: nine changes in all. */
    private static final int TWO_LONG_MOVES_SEED = 154_656_403;

    /** A target that is computed in the middle of its move gives that move up. */
    private static final int KEPT_TARGET_SEED = 104_923_741;

    /** Its served model can move straight to the faster chain, without the repair's chain. */
    private static final int DIRECT_MOVE_SEED = 459_689_674;

    /** A worker serves a new span in two parts, which suffice as its standby. */
    private static final int KEPT_HEAD_PARTS_SEED = 139_387_750;

    private static final int KEPT_MIDDLE_PARTS_SEED = 93_910_723;

    /** A new standby needs a smaller KV cache, and the serving ones keep theirs. */
    private static final int KEPT_CACHE_SEED = 31_436_036;

    private static final int KEPT_CACHES_SEED = 658_088_132;

    /** Its move waits for a download, during which the assignments stay as they are. */
    private static final int PREFETCH_SEED = 460_971_396;

    private static final int FIXED_SEEDS = 3_000;

    /**
     * The pools of the fixed seeds converge within this many plans, even with a new target in each.
     * Others may need two moves of this length, and keep a target until it is reached, as {@link
     * TargetKeeper} does.
     */
    private static final int MAX_PLANS = 8;

    private static final int ROUNDS = Boolean.getBoolean("sahkar.campaign") ? 3_000 : 100;

    /** Slightly more than a shard's memory without its layers. */
    private static final long SHARD = ShardBuffers.of(64, 32, 0).bytes(true, KV) + 100_000;

    @Test
    void keepsItsInvariantsAndConvergesForRandomPools() {
        Random random = new Random(7);
        for (int round = 0; round < ROUNDS; round++) {
            List<PlanModel> models = new ArrayList<>();
            for (int m = 0; m <= random.nextInt(3); m++) {
                int granularity = 1 + 2 * m;
                int blocks = granularity + random.nextInt(20);
                models.add(model("m" + m, blocks, random.nextInt(5), granularity));
            }
            List<PlanWorker> workers = new ArrayList<>();
            for (int w = 0; w < random.nextInt(7); w++) {
                long memory = random.nextInt(4) * SHARD + random.nextInt(640_000);
                workers.add(worker("w" + w, memory, 1 + random.nextInt(100_000_000)));
            }
            Plan plan = plan(Placement.EMPTY, models, workers);
            PlanRules.check(plan, models, workers);
            Plan again = plan(adopted(plan), models, workers);
            assertThat(again.assignments())
                    .as("round %d settles", round)
                    .isEqualTo(plan.assignments());
        }
    }

    @Test
    void aLargeIdleWorkerTakesTheSpareThatNoOtherCanHold() {
        PlanModel small = model("m0", 2, 0, 1);
        PlanModel large = model("m1", 22, 0, 3);
        List<PlanWorker> workers =
                List.of(
                        worker("primary", 54_200_000, 98_000_000),
                        worker("large", 36_150_000, 57_000_000),
                        worker("small", 17_975_000, 52_000_000));

        Plan plan = plan(Placement.EMPTY, List.of(small, large), workers);

        assertThat(plan.of("large")).extracting(AssignedShard::modelId).containsExactly(large.id());
        assertThat(plan.of("small")).extracting(AssignedShard::modelId).containsExactly(small.id());
    }

    /** Workers leave and return; the online ones carry out every plan. */
    @SeededTest(fixed = 100, campaign = FIXED_SEEDS)
    void convergesWithMultiStageWorkers(int seed) {
        assertConverges(seed);
    }

    @ParameterizedTest
    @ValueSource(
            ints = {
                0,
                CYCLING_SEED,
                TWO_MOVES_SEED,
                TWO_LONG_MOVES_SEED,
                KEPT_TARGET_SEED,
                DIRECT_MOVE_SEED,
                KEPT_HEAD_PARTS_SEED,
                KEPT_MIDDLE_PARTS_SEED,
                KEPT_CACHE_SEED,
                KEPT_CACHES_SEED,
                PREFETCH_SEED
            })
    void convergesForPinnedSeeds(int seed) {
        assertConverges(seed);
    }

    /** After the loss, these pools serve their model only by a route that uses a worker twice. */
    @ParameterizedTest
    @ValueSource(ints = {DIRECT_MOVE_SEED, KEPT_HEAD_PARTS_SEED, KEPT_MIDDLE_PARTS_SEED})
    void aServedModelMovesStraightToItsFinalChain(int seed) {
        Pool pool = randomPool(seed);
        List<PlanModel> models = pool.models();
        Placement placement = converge("all", true, Placement.EMPTY, models, pool.workers());
        List<PlanWorker> fewer = pool.workers().subList(1, pool.workers().size());

        Set<List<Replica>> chains = new LinkedHashSet<>();
        for (int i = 0; i < MAX_PLANS; i++) {
            Target target = plan(placement, models, serving(placement, fewer)).target();
            chains.add(target.primary(models.getFirst().id()));
            placement = new Placement(1, 0, target.assignments());
        }

        assertThat(chains)
                .as("the targets' chains of distinct workers")
                .filteredOn(chain ->
                        chain.stream().map(Replica::workerId).distinct().count() == chain.size())
                .hasSize(1);
    }

    private record Pool(List<PlanModel> models, List<PlanWorker> workers) {}

    private static Pool randomPool(int seed) {
        Random random = new Random(seed);
        List<PlanModel> models = new ArrayList<>();
        for (int m = 0; m <= random.nextInt(2); m++) {
            models.add(model("m" + m, 3 + random.nextInt(12), 1 + random.nextInt(4), 1));
        }
        List<PlanWorker> workers = new ArrayList<>();
        for (int w = 0; w < 2 + random.nextInt(4); w++) {
            long memory = SHARD + random.nextInt(5) * SHARD / 2;
            workers.add(worker("w" + w, memory, 1 + random.nextInt(100_000_000)));
        }
        return new Pool(models, workers);
    }

    private static void assertConverges(int seed) {
        Pool pool = randomPool(seed);
        List<PlanModel> models = pool.models();
        List<PlanWorker> workers = pool.workers();
        boolean strict = seed <= FIXED_SEEDS;
        Placement whole = converge("seed " + seed, strict, Placement.EMPTY, models, workers);
        List<PlanWorker> fewer = workers.subList(1, workers.size());
        Placement without = converge("seed " + seed + ", one gone", strict, whole, models, fewer);
        converge("seed " + seed + ", back again", strict, without, models, workers);
    }

    private static Placement converge(
            String description,
            boolean strict,
            Placement before,
            List<PlanModel> models,
            List<PlanWorker> workers) {
        Placement placement = before;
        StringBuilder steps = new StringBuilder("\n" + before.assignments());
        Plan plan = null;
        for (int step = 0; step < (strict ? MAX_PLANS : 2 * MAX_PLANS); step++) {
            List<PlanWorker> reporting = serving(placement, workers);
            PlanInput input =
                    new PlanInput(
                            strict || plan == null ? reporting : plan.downloaded(reporting),
                            List.of(),
                            models,
                            placement,
                            KV,
                            64);
            plan = strict || plan == null ? Plan.next(input) : plan.advance(input);
            Placement next = adopted(plan);
            if (next.assignments().equals(placement.assignments())
                    && (strict || plan.prefetches().isEmpty())) {
                return placement;
            }
            placement = next;
            steps.append('\n').append(next.assignments());
        }
        throw new AssertionError(description + " does not converge:" + steps);
    }

    /** Each survivor has the lost shard on its disk from an earlier assignment. */
    @Test
    void usesShardsCachedOnTheSurvivorsDisks() {
        PlanModel six = model("six", 6, 0, 1);
        PlanModel model = unsourced(model("six", 6, 3, 1));
        Placement whole = adopted(plan(Placement.EMPTY, List.of(six), equalWorkers("a", "b", "c")));
        HeldShard lost = new HeldShard(six.id(), whole.of("b").getFirst().span());
        List<PlanWorker> left =
                serving(whole, equalWorkers("a", "c")).stream()
                        .map(worker -> worker.withOnDisk(List.of(lost)))
                        .toList();
        Plan without = plan(whole, List.of(model), left);
        assertThat(without.shortfalls()).isEmpty();
        Placement repaired = converge("the remaining pool", true, whole, List.of(model), left);
        assertThat(repaired.assignments()).containsOnlyKeys("a", "c");
    }
}
