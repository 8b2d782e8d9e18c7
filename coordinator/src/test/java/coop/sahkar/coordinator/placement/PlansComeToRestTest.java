package coop.sahkar.coordinator.placement;

import static coop.sahkar.coordinator.placement.PlannerTest.adopted;
import static coop.sahkar.coordinator.placement.PlannerTest.equal;
import static coop.sahkar.coordinator.placement.PlannerTest.model;
import static coop.sahkar.coordinator.placement.PlannerTest.plan;
import static coop.sahkar.coordinator.placement.PlannerTest.serving;
import static coop.sahkar.coordinator.placement.PlannerTest.unsourced;
import static coop.sahkar.coordinator.placement.PlannerTest.worker;
import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.coordinator.liveness.HeldShard;
import coop.sahkar.coordinator.state.Placement;
import coop.sahkar.proto.ShardBuffers;
import java.util.ArrayList;
import java.util.List;
import java.util.Random;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;

/** Whether plans for random pools, carried out one after the other, come to an end. */
class PlansComeToRestTest {
    private static final int KV = 1024;

    /** A seed whose pool went round three placements for ever. */
    private static final int LED_IN_CIRCLES = 561;

    /** In which any pool of these comes to rest. */
    private static final int MOST_PLANS = 8;

    private static final int ROUNDS = Boolean.getBoolean("sahkar.campaign") ? 3_000 : 100;

    /** A little more than a shard takes without its blocks. */
    private static final long SHARD = ShardBuffers.of(64, 32, 0).bytes(true, KV) + 100_000;

    @Test
    void holdsItsRulesOverRandomPoolsAndSettles() {
        Random random = new Random(7);
        for (int round = 0; round < ROUNDS; round++) {
            List<PlanModel> models = new ArrayList<>();
            for (int m = 0; m <= random.nextInt(3); m++) {
                int grain = 1 + 2 * m;
                int blocks = grain + random.nextInt(20);
                models.add(model("m" + m, blocks, random.nextInt(5), grain));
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

    /** Workers come and go; those who are there do each time what was planned. */
    @Test
    void comesToRestWhereWorkersTakeSeveralStages() {
        IntStream.concat(IntStream.range(0, ROUNDS), IntStream.of(LED_IN_CIRCLES))
                .forEach(PlansComeToRestTest::comesToRest);
    }

    private static void comesToRest(int seed) {
        Random random = new Random(seed);
        List<PlanModel> models = new ArrayList<>();
        for (int m = 0; m <= random.nextInt(2); m++) {
            models.add(model("m" + m, 3 + random.nextInt(12), 1 + random.nextInt(4), 1));
        }
        List<PlanWorker> workers = new ArrayList<>();
        for (int w = 0; w < 2 + random.nextInt(4); w++) {
            long memory = SHARD + random.nextInt(5) * SHARD / 2;
            workers.add(worker("w" + w, memory, 1 + random.nextInt(100_000_000)).withMultiStage());
        }
        Placement whole = rest("seed " + seed, Placement.EMPTY, models, workers);
        List<PlanWorker> fewer = workers.subList(1, workers.size());
        Placement without = rest("seed " + seed + ", one gone", whole, models, fewer);
        rest("seed " + seed + ", back again", without, models, workers);
    }

    private static Placement rest(
            String what, Placement before, List<PlanModel> models, List<PlanWorker> workers) {
        Placement placement = before;
        for (int step = 0; step < MOST_PLANS; step++) {
            Placement next = adopted(plan(placement, models, serving(placement, workers)));
            if (next.assignments().equals(placement.assignments())) {
                return placement;
            }
            placement = next;
        }
        throw new AssertionError(what + " does not converge: " + placement);
    }

    /** Each has served another part before, and kept it on its disk. */
    @Test
    void servesWhatLiesOnTheDisksOfThoseWhoAreLeft() {
        PlanModel six = model("six", 6, 0, 1);
        PlanModel model = unsourced(model("six", 6, 3, 1));
        Placement whole = adopted(plan(Placement.EMPTY, List.of(six), equal("a", "b", "c")));
        HeldShard lost = new HeldShard(six.id(), whole.of("b").getFirst().span());
        List<PlanWorker> left =
                serving(whole, equal("a", "c")).stream()
                        .map(worker -> worker.withOnDisk(List.of(lost)))
                        .toList();
        Plan without = plan(whole, List.of(model), left);
        assertThat(without.shortfalls()).isEmpty();
        Placement mended = rest("the remaining pool", whole, List.of(model), left);
        assertThat(mended.assignments()).containsOnlyKeys("a", "c");
    }
}
