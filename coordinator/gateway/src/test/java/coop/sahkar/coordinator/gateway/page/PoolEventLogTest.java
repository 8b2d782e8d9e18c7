package coop.sahkar.coordinator.gateway.page;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.coordinator.gateway.page.PoolEventLog.Event;
import coop.sahkar.coordinator.gateway.page.PoolEventLog.EventType;
import coop.sahkar.proto.v1.PoolStatus;
import coop.sahkar.proto.v1.RepairStage;
import coop.sahkar.proto.v1.RepairStatus;
import coop.sahkar.proto.v1.RepairsStatus;
import coop.sahkar.proto.v1.WorkerHello;
import coop.sahkar.proto.v1.WorkerStatus;
import java.util.List;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;

class PoolEventLogTest {
    private static final WorkerStatus ONLINE = worker("here").setPresent(true).build();

    private final PoolEventLog log = new PoolEventLog();

    @Test
    void recordsJoinsDeparturesAndExclusions() {
        log.update(pool(worker("a").setPresent(true)), 1_000);
        assertThat(log.events()).as("workers in the first snapshot").isEmpty();
        log.update(pool(worker("a").setLeaving(true), worker("b").setPresent(true)), 2_000);
        assertThat(log.sinceMillis("a")).isEqualTo(1_000);
        log.update(pool(worker("a"), worker("b").setExcluded("wrong")), 3_000);
        assertThat(log.events())
                .containsExactlyInAnyOrder(
                        new Event(2_000, EventType.JOINED, List.of("b"), 1),
                        new Event(2_000, EventType.LEAVING, List.of("a"), 1),
                        new Event(3_000, EventType.LEFT, List.of("a"), 1),
                        new Event(3_000, EventType.EXCLUDED, List.of("b"), 1));
        assertThat(log.sinceMillis("a")).isEqualTo(3_000);
    }

    @Test
    void aMassJoinIsOneEventAndOldEventsAreDropped() {
        log.update(pool(), 0);
        WorkerStatus.Builder[] crowd =
                IntStream.range(0, 10_000)
                        .mapToObj(i -> worker("w" + i).setPresent(true))
                        .toArray(WorkerStatus.Builder[]::new);
        log.update(pool(crowd), 1);
        assertThat(log.events()).containsExactly(new Event(1, EventType.JOINED, List.of(), 10_000));
        for (int i = 0; i < PoolEventLog.MAX_EVENTS; i++) {
            log.update(pool(), 2 + 2 * i);
            log.update(pool(worker("a").setPresent(true)), 3 + 2 * i);
        }
        assertThat(log.events()).hasSize(PoolEventLog.MAX_EVENTS);
    }

    @Test
    void eachRepairIsRecordedOnce() {
        log.update(repaired(1, "a"), 0);
        log.update(repaired(2, "b", "a"), 1);
        log.update(repaired(2, "b", "a"), 2);
        assertThat(log.events()).containsExactly(new Event(1, EventType.REPAIRED, List.of("b"), 1));
    }

    @Test
    void aFailedRepairIsRecordedAsBrokenOff() {
        log.update(repairs(), 0);
        RepairStatus.Builder first = repair(RepairStage.REPAIR_STAGE_FINISHED, 1, "a");
        log.update(repairs(first), 1);
        RepairStatus.Builder second = repair(RepairStage.REPAIR_STAGE_FAILED, 2, "b");
        log.update(repairs(second, first), 2);
        assertThat(log.events())
                .containsExactly(
                        new Event(2, EventType.BROKEN_OFF, List.of("b"), 1),
                        new Event(1, EventType.REPAIRED, List.of("a"), 1));
    }

    @Test
    void noRepairIsRecordedWhenNoWorkerIsLeft() {
        log.update(repairs(), 0);
        PoolStatus repaired = repairs(repair(RepairStage.REPAIR_STAGE_FINISHED, 1, "a"));
        log.update(repaired.toBuilder().clearWorkers().build(), 1);
        assertThat(log.events()).isEmpty();
    }

    @Test
    void aLostResponseIsRecordedBesideARepairedOne() {
        log.update(repairs(), 0);
        log.update(
                repairs(
                        repair(RepairStage.REPAIR_STAGE_FINISHED, 2, "b"),
                        repair(RepairStage.REPAIR_STAGE_FAILED, 1, "a")),
                1);
        assertThat(log.events())
                .containsExactly(
                        new Event(1, EventType.REPAIRED, List.of("b"), 1),
                        new Event(1, EventType.BROKEN_OFF, List.of("a"), 1));
    }

    private static RepairStatus.Builder repair(RepairStage stage, int epoch, String lost) {
        return RepairStatus.newBuilder().setStage(stage).setEpoch(epoch).addLostWorkers(lost);
    }

    private static PoolStatus repairs(RepairStatus.Builder... newestFirst) {
        RepairsStatus.Builder repairs = RepairsStatus.newBuilder();
        for (RepairStatus.Builder repair : newestFirst) {
            repairs.addLast(repair);
        }
        repairs.setFinished(count(repairs, RepairStage.REPAIR_STAGE_FINISHED));
        repairs.setFailed(count(repairs, RepairStage.REPAIR_STAGE_FAILED));
        return PoolStatus.newBuilder().addWorkers(ONLINE).setRepairs(repairs).build();
    }

    private static long count(RepairsStatus.Builder repairs, RepairStage stage) {
        return repairs.getLastList().stream().filter(one -> one.getStage() == stage).count();
    }

    private static PoolStatus repaired(int finished, String... lost) {
        RepairsStatus.Builder repairs = RepairsStatus.newBuilder().setFinished(finished);
        for (String worker : lost) {
            repairs.addLast(
                    RepairStatus.newBuilder()
                            .setStage(RepairStage.REPAIR_STAGE_FINISHED)
                            .addLostWorkers(worker));
        }
        return PoolStatus.newBuilder().addWorkers(ONLINE).setRepairs(repairs).build();
    }

    private static WorkerStatus.Builder worker(String id) {
        return WorkerStatus.newBuilder().setHello(WorkerHello.newBuilder().setWorkerId(id));
    }

    private static PoolStatus pool(WorkerStatus.Builder... workers) {
        PoolStatus.Builder status = PoolStatus.newBuilder();
        for (WorkerStatus.Builder worker : workers) {
            status.addWorkers(worker);
        }
        return status.build();
    }
}
