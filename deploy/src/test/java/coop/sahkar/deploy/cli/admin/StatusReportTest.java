package coop.sahkar.deploy.cli.admin;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.proto.v1.PoolStatus;
import coop.sahkar.proto.v1.ShardReport;
import coop.sahkar.proto.v1.ShardState;
import coop.sahkar.proto.v1.SpanMessage;
import coop.sahkar.proto.v1.WorkerHello;
import coop.sahkar.proto.v1.WorkerStatus;
import java.util.List;
import java.util.Set;
import org.junit.jupiter.api.Test;

class StatusReportTest {
    @Test
    void aHeadShowsItsDraftModelOrWhyItHasNone() {
        PoolStatus status =
                PoolStatus.newBuilder()
                        .addWorkers(worker("w1", head().setDraftModel("small@12")))
                        .addWorkers(worker("w2", head().setDraftProblem("it needs 1.0 GiB more")))
                        .addWorkers(worker("w3", head()))
                        .build();
        assertThat(StatusReport.details(status, Set.of()).lines())
                .anyMatch(line -> line.matches("w1 .* large .* serving, draft model small"))
                .anyMatch(line -> line.matches("w2 .* large .* serving"))
                .contains("w2 has no draft model for large: it needs 1.0 GiB more")
                .anyMatch(line -> line.matches("w3 .* large .* serving"))
                .noneMatch(line -> line.startsWith("w3 has no"));
    }

    @Test
    void anEngineIsShownInsteadOfMemory() {
        WorkerStatus.Builder worker = worker("w1", head()).toBuilder();
        worker.getHelloBuilder().setLendsEngine(true);
        worker.addEnginesBuilder()
                .setProduct("Ollama")
                .setOwnWeights(true)
                .setShard(head().setMaxSessions(4).setKvCells(4096));
        PoolStatus status = PoolStatus.newBuilder().addWorkers(worker).build();
        assertThat(
                        List.of(
                                StatusReport.details(status, Set.of()),
                                StatusSummary.of(status, Set.of())))
                .allSatisfy(text ->
                        assertThat(text)
                                .contains(
                                        "an engine",
                                        "w1 serves large with Ollama: own copy, 0 of 4 slots in use, 4096 tokens each"));
    }

    @Test
    void gpuMemoryCountsAsLent() {
        WorkerStatus worker =
                worker("w1", head()).toBuilder()
                        .setHello(WorkerHello.newBuilder().setMemoryBytes(4L << 30))
                        .setCardBytes(8L << 30)
                        .build();
        assertThat(
                        StatusReport.details(
                                PoolStatus.newBuilder().addWorkers(worker).build(), Set.of()))
                .contains("12.0 GiB");
    }

    @Test
    void aMissingCapabilityIsListedWithItsRemedy() {
        WorkerStatus old =
                worker("old", head()).toBuilder()
                        .addMissingCapabilities("future")
                        .addMissingCapabilities("encoders")
                        .build();
        PoolStatus status =
                PoolStatus.newBuilder().addWorkers(old).addWorkers(worker("new", head())).build();
        assertThat(
                        StatusReport.details(status, Set.of())
                                .lines()
                                .filter(line -> line.contains("lacks")))
                .containsExactly(
                        "old lacks support for encoder models; let it use the bundled llama.cpp");
    }

    private static ShardReport.Builder head() {
        return ShardReport.newBuilder()
                .setModelId("large@34")
                .setSpan(SpanMessage.newBuilder().setEnd(6))
                .setState(ShardState.SHARD_STATE_SERVING);
    }

    private static WorkerStatus worker(String id, ShardReport.Builder shard) {
        return WorkerStatus.newBuilder()
                .setHello(WorkerHello.newBuilder().setWorkerId(id))
                .setPresent(true)
                .addShards(shard)
                .build();
    }
}
