package coop.sahkar.deploy.cli.doctor;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.deploy.cli.doctor.Finding.Urgency;
import coop.sahkar.proto.v1.ModelCoverage;
import coop.sahkar.proto.v1.ModelState;
import coop.sahkar.proto.v1.PoolStatus;
import coop.sahkar.proto.v1.ReachState;
import coop.sahkar.proto.v1.ShardReport;
import coop.sahkar.proto.v1.ShardState;
import coop.sahkar.proto.v1.SpanMessage;
import coop.sahkar.proto.v1.WorkerHello;
import coop.sahkar.proto.v1.WorkerStatus;
import coop.sahkar.worker.agent.config.Machine;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.function.Consumer;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Diagnoses pools that have one fault each. The first finding must name the cause. */
class DiagnosisTest {
    private static final Instant NOW = Instant.parse("2026-03-01T12:00:00Z");
    private static final long GIB = 1L << 30;

    private final PoolStatus.Builder pool =
            PoolStatus.newBuilder()
                    .setCoordinatorId("alpha")
                    .setLeaderId("alpha")
                    .setSoftware("1.0")
                    .setUnixMillis(NOW.toEpochMilli())
                    .addModels(ModelCoverage.newBuilder().setModelId("tiny@1").setBlockCount(4))
                    .addWorkers(worker("here", 0, 4))
                    .addWorkers(worker("there", 0, 4));
    private long freeBytes = 100 * GIB;
    private Instant certificateExpiry = NOW.plus(Duration.ofDays(20));
    private Optional<Instant> backup = Optional.of(NOW.minus(Duration.ofHours(20)));
    private String certificateFolder = "/data/worker/tls";
    private boolean refused;
    private String connectionError = "";
    private Map<String, Optional<PoolStatus>> others = Map.of();
    @TempDir private Path data;

    @Test
    void aRestoreIsReportedUntilItIsAcknowledged() {
        pool.getRestoreBuilder()
                .setBackupAtMillis(NOW.minus(Duration.ofDays(3)).toEpochMilli())
                .setRestoredAtMillis(NOW.toEpochMilli());
        assertFirst(Urgency.SOON, "backup of 2026-02-26T12:00:00Z (3 days before the restore)");
        assertThat(findings().getFirst().remedy()).contains("keys revoke", "identity revoke");
        RestoreWarning.acknowledge(pool.getRestore(), data);
        assertThat(findings()).isEmpty();
        pool.getRestoreBuilder().setRestoredAtMillis(NOW.toEpochMilli() + 1).setEstimated(true);
        assertFirst(Urgency.SOON, "its last record entry is from 2026-02-26T12:00:00Z");
    }

    @Test
    void missingSegmentsAndANearlyFullRecordAreReported() {
        pool.getRecordBuilder().setSegments(9).setBytes(200 << 20);
        assertThat(findings()).isEmpty();
        pool.getRecordBuilder().setMissingSegments(2);
        assertFirst(Urgency.SOON, "lacks 2 of the public record's 9 segments");
        pool.getRecordBuilder().setNearlyFull(true);
        assertFirst(Urgency.NOW, "at 256 MiB it refuses revocations");
    }

    @Test
    void theRelaysBudgetIsReportedBeforeAndAfterItIsSpent() {
        pool.getRelayBuilder().setBudgetBytes(GIB).setRefusesDownloads(true);
        assertFirst(Urgency.SOON, "relays no downloads for now");
        pool.getRelayBuilder().setRefusesTokens(true);
        assertFirst(Urgency.NOW, "has relayed its monthly 1.0 GiB");
    }

    @Test
    void aRefusedPlacementIsReported() {
        pool.getModelsBuilder(0).getMoveBuilder().setState("refused");
        assertFirst(Urgency.NOW, "refuses its own next placement");
    }

    @Test
    void aRestoreAgesOut() {
        long oldest = NOW.minus(RestoreWarning.MAX_AGE).toEpochMilli();
        pool.getRestoreBuilder().setRestoredAtMillis(oldest);
        assertFirst(Urgency.SOON, "which has no date");
        pool.getRestoreBuilder().setRestoredAtMillis(oldest - 1);
        assertThat(findings()).isEmpty();
    }

    @Test
    void aSwapIsNoAlarmUnlikeALoadThatWaitsForALostWorker() {
        pool.addModelsBuilder()
                .setModelId("next@2")
                .setBlockCount(4)
                .setState(ModelState.MODEL_STATE_LOADING)
                .setExplanation("Worker here is loading layers 0-3.")
                .addMissingBuilder()
                .setEnd(4);
        assertFirst(Urgency.LATER, "next is loading (Worker here is loading");

        pool.addWorkersBuilder().addAssignedBuilder().setModelId("next@2");
        assertFirst(Urgency.NOW, "No worker serves layers 0-3 of next");
    }

    @Test
    void aReducedContextIsReportedWithTheMissingMemory() {
        pool.getModelsBuilder(0)
                .setWantedContext(65_536)
                .setContextLength(16_384)
                .setContextMissingBytes(3 * GIB);
        assertFirst(Urgency.SOON, "16384 tokens instead of 65536, which need 3.0 GiB more memory");
    }

    @Test
    void libraryMessagesFromOlderNodesAreRewritten() {
        pool.getModelsBuilder(0).setFault("Worker a was lost (UNAVAILABLE: io exception).");
        assertFirst(Urgency.NOW, "Worker a was lost (the connection failed)");
        pool.clearWorkers().getModelsBuilder(0).clearFault();
        pool.getModelsBuilder(0)
                .setExplanation(
                        "Worker a failed with layer 0: recvAddress(..) failed: Broken pipe");
        assertFirst(Urgency.NOW, "Worker a failed with layer 0: Broken pipe");
    }

    @Test
    void aHealthyPoolHasNoFindings() {
        assertThat(findings()).isEmpty();
    }

    @Test
    void disks() {
        freeBytes = GIB;
        assertFirst(Urgency.SOON, "The disk of /data/worker is almost full: 1.0 GiB");
        freeBytes = 0;
        connectionError = "No coordinator answers at 10.0.0.1:7311: nothing listens there.";
        assertFirst(Urgency.NOW, "The disk of /data/worker is full");
        assertThat(findings())
                .hasSize(2)
                .last()
                .satisfies(f -> assertFinding(f, "No coordinator answers"));
    }

    @Test
    void clocks() {
        pool.setUnixMillis(NOW.minus(Duration.ofMinutes(1)).toEpochMilli());
        assertFirst(
                Urgency.LATER,
                "This machine's clock is 1 minute ahead of that of coordinator alpha");
        pool.setUnixMillis(NOW.plus(Duration.ofHours(3)).toEpochMilli());
        assertFirst(Urgency.NOW, "This machine's clock is 3 hours behind");
        pool.setUnixMillis(0);
        assertThat(findings()).as("an older release reports no time").isEmpty();
    }

    @Test
    void certificates() {
        certificateExpiry = NOW.plus(Duration.ofDays(3));
        assertFirst(
                Urgency.SOON,
                "worker/here of forest expires on 2026-03-04 and has not been renewed");
        certificateExpiry = NOW.minus(Duration.ofDays(3));
        assertFirst(Urgency.NOW, "worker/here of forest expired on 2026-02-26");
    }

    @Test
    void aRevokedCertificateIsListedBeforeItsEffects() {
        refused = true;
        change("here", worker -> worker.clearShards());
        change("there", worker -> worker.clearShards());
        assertFirst(Urgency.NOW, "The pool refuses the certificate of worker/here of forest");
        assertThat(findings().getFirst().remedy()).contains("/data/worker/tls");
        certificateExpiry = NOW.minus(Duration.ofDays(3));
        assertFirst(Urgency.NOW, "worker/here of forest expired on");
        assertThat(findings()).noneMatch(found -> found.type() == FindingType.CERTIFICATE_REFUSED);
    }

    @Test
    void coordinators() {
        pool.setLeaderId("");
        assertFirst(Urgency.NOW, "Coordinator alpha cannot reach a majority");
        connectionError = "The coordinator at 10.0.0.1:7311 requires TLS.";
        assertFirst(Urgency.NOW, "The coordinator at 10.0.0.1:7311 requires TLS");
        assertThat(findings().getFirst().remedy()).isEqualTo("sahkar doctor --ca FILE");
    }

    @Test
    void otherCoordinators() {
        PoolStatus.Builder beta = pool.clone().setCoordinatorId("beta");
        others = Map.of("10.0.0.2:7311", Optional.of(beta.build()));
        assertThat(findings()).isEmpty();
        beta.setSoftware("0.9");
        others = Map.of("10.0.0.2:7311", Optional.of(beta.build()));
        assertFirst(Urgency.LATER, "Coordinator beta runs sahkar 0.9, and this is 1.0");
        beta.setUnixMillis(NOW.minus(Duration.ofMinutes(9)).toEpochMilli());
        others = Map.of("10.0.0.2:7311", Optional.of(beta.build()));
        assertFirst(Urgency.NOW, "clock is 9 minutes ahead of that of coordinator beta");
        others = Map.of("10.0.0.2:7311", Optional.empty());
        assertFirst(Urgency.SOON, "The coordinator at 10.0.0.2:7311 does not answer");
    }

    @Test
    void aFailingModelIsReportedOnceWhicheverCoordinatorsSawIt() {
        PoolStatus.Builder beta = pool.clone().setCoordinatorId("beta");
        beta.getModelsBuilder(0).setFault("It produced NaN.");
        others = Map.of("10.0.0.2:7311", Optional.of(beta.build()));
        assertFirst(Urgency.NOW, "Model tiny failed on every route: It produced NaN");
        pool.getModelsBuilder(0).setFault("It produced infinity.");
        assertThat(findings()).hasSize(1);
    }

    @Test
    void layerCoverage() {
        change("there", worker -> worker.clearShards());
        assertFirst(Urgency.SOON, "Only one worker serves layers 0-3 of tiny");
        change("here", worker -> worker.clearShards());
        pool.getModelsBuilder(0).setExplanation("no worker has room for it.");
        assertFirst(Urgency.NOW, "No worker serves layers 0-3 of tiny (no worker has room for it)");
        String twice =
                "No worker serves blocks 0 to 3 of qwen2.5 (4 in all). It waits for workers.";
        pool.addModels(0, pool.getModels(0).toBuilder().setModelId("a").setExplanation("other."));
        pool.getModelsBuilder(1).setModelId("qwen2.5@1").setExplanation(twice);
        assertThat(findings())
                .anySatisfy(f ->
                        assertFinding(
                                f,
                                "No worker serves layers 0-3 of qwen2.5 (It waits for workers)"));
    }

    /**
     * Another worker does not help while the assigned one is downloading, or if no source has the
     * weights.
     */
    @Test
    void theRemedyDependsOnWhyLayersAreUnserved() {
        pool.clearWorkers();
        Map.of(
                        "Worker a is fetching blocks 0 to 3 (60 %).", "wait",
                        "It waits for workers: no worker has them and no publisher offers them.",
                                "sahkar publish",
                        "Worker a, which is to serve blocks 0 to 3, is offline.",
                                "start that worker",
                        "Worker a, which is assigned layers 0 to 3, is offline.",
                                "start that worker",
                        "Worker a failed with blocks 0 to 3: no disk.", "that worker's machine",
                        "It needs 3 GB more.", "sahkar worker")
                .forEach((explanation, remedy) -> {
                    pool.getModelsBuilder(0).setExplanation(explanation);
                    assertThat(findings().getFirst().remedy()).contains(remedy);
                });
    }

    @Test
    void anExcludedWorkerMayExplainMissingLayers() {
        change("there", worker -> worker.setExcluded("an operator has decided so."));
        assertThat(findings()).isEmpty();
        change("here", worker -> worker.setExcluded("its answers differ."));
        assertFirst(Urgency.SOON, "This machine's worker here is excluded: its answers differ");
        change("here", worker -> worker.clearExcluded().clearShards());
        change("there", WorkerStatus.Builder::clearShards);
        assertFirst(Urgency.NOW, "Worker there is excluded: an operator has decided so");
    }

    @Test
    void workers() {
        change("there", worker -> worker.setAttachments(7));
        assertFirst(Urgency.SOON, "Worker there keeps reconnecting: 7 times");
        change("there", worker -> worker.getHelloBuilder().setName("attic"));
        assertFirst(Urgency.SOON, "Worker attic keeps reconnecting");
        change("there", worker -> worker.setAttachments(1));
        change("here", worker -> worker.setReach(ReachState.REACH_STATE_UNREACHABLE));
        assertFirst(Urgency.SOON, "Other machines cannot reach this machine's worker at here:7400");
        change("here", worker -> worker.setReach(ReachState.REACH_STATE_RELAYED));
        assertThat(findings()).as("it holds the whole model").isEmpty();
        change("here", worker -> worker.addAllShards(worker("here", 0, 2).getShardsList()));
        assertFirst(Urgency.LATER, "every token goes through a relay");
        change("here", worker -> worker.getHelloBuilder().setEndpoint("127.0.0.1:40112"));
        assertFirst(Urgency.LATER, "listens at 127.0.0.1:40112, which other machines cannot reach");
        assertThat(findings().getFirst().remedy()).contains("--listen ADDRESS");
        certificateFolder = "/data/coordinator/tls";
        assertThat(findings()).as("the relay is on this machine").isEmpty();
        change("here", worker -> worker.setReach(ReachState.REACH_STATE_DIRECT));
        change("here", worker -> worker.getHelloBuilder().setMemoryBytes(900 * GIB));
        assertFirst(Urgency.SOON, "offers 900.0 GiB of memory, but the machine has 8.0 GiB");
    }

    @Test
    void versionsAndBackups() {
        pool.setSoftware("0.9");
        assertFirst(Urgency.LATER, "Coordinator alpha runs sahkar 0.9, and this is 1.0");
        pool.setSoftware("1.0");
        change("there", worker -> worker.getHelloBuilder().setSoftware("0.8"));
        assertFirst(Urgency.LATER, "1 worker runs sahkar 0.8, and this is 1.0");
        change("there", worker -> worker.getHelloBuilder().setSoftware("1.0"));
        backup = Optional.of(NOW.minus(Duration.ofDays(5)));
        assertFirst(Urgency.LATER, "The newest backup is from 2026-02-24");
        backup = Optional.empty();
        assertFirst(Urgency.LATER, "There is no backup");
    }

    @Test
    void anOlderWorkersMissingFeaturesAreNamed() {
        pool.setSoftware("1.1.0");
        change(
                "there",
                worker ->
                        worker.addMissingCapabilities("encoders")
                                .getHelloBuilder()
                                .setSoftware("1.1.0"));
        assertThat(findings()).noneMatch(found -> found.type() == FindingType.WORKER_FEATURES);

        change("there", worker -> worker.getHelloBuilder().setSoftware("0.1.0"));
        assertThat(findings())
                .map(Finding::message)
                .contains("1 worker runs sahkar 0.1.0, without support for: encoder models");
    }

    @Test
    void anOlderReleaseIsNotBlamedForWhatItsLlamaCppLacks() {
        pool.setSoftware("1.1.0");
        change(
                "there",
                worker ->
                        worker.addMissingCapabilities("image_encoder")
                                .getHelloBuilder()
                                .setSoftware("0.1.0")
                                .setLibrary("llama.cpp v0.9.0"));
        assertThat(findings()).noneMatch(found -> found.type() == FindingType.WORKER_FEATURES);

        change("there", worker -> worker.getHelloBuilder().setLibrary("llama.cpp v1.0.0"));
        assertThat(findings())
                .map(Finding::message)
                .contains("1 worker runs sahkar 0.1.0, without support for: image encoding");
    }

    @Test
    void findingsCarryStructuredValuesWithTheMessage() {
        freeBytes = GIB;
        assertThat(findings().getFirst().fields())
                .containsEntry("code", "disk_fills")
                .containsEntry("what", "The disk of /data/worker is almost full: 1.0 GiB are free")
                .containsEntry("values", Map.of("folder", "/data/worker", "free_bytes", GIB));
    }

    private void assertFirst(Urgency urgency, String expected) {
        assertThat(findings())
                .first()
                .satisfies(finding -> {
                    assertThat(finding.urgency()).isEqualTo(urgency);
                    assertFinding(finding, expected);
                });
    }

    private static void assertFinding(Finding finding, String expected) {
        assertThat(finding.message()).contains(expected).doesNotEndWith(".").doesNotContain("{");
        assertThat(finding.remedy()).isNotBlank().doesNotContain("{");
    }

    private List<Finding> findings() {
        return Diagnosis.of(
                new HealthSnapshot(
                        RestoreWarning.acknowledgedMillis(data),
                        NOW,
                        "1.0",
                        List.of(new HealthSnapshot.Disk(Path.of("/data/worker"), freeBytes)),
                        List.of(certificate()),
                        refused ? List.of(certificate()) : List.of(),
                        new Machine(8 * GIB, 5 * GIB, 2),
                        "here",
                        backup,
                        true,
                        connectionError,
                        connectionError.isEmpty() ? Optional.of(pool.build()) : Optional.empty(),
                        others,
                        Map.of()));
    }

    private HealthSnapshot.Certificate certificate() {
        return new HealthSnapshot.Certificate(
                "worker/here of forest", Path.of(certificateFolder), certificateExpiry);
    }

    private void change(String id, Consumer<WorkerStatus.Builder> edit) {
        pool.getWorkersBuilderList().stream()
                .filter(worker -> worker.getHello().getWorkerId().equals(id))
                .forEach(edit);
    }

    private static WorkerStatus worker(String id, int first, int end) {
        return WorkerStatus.newBuilder()
                .setHello(
                        WorkerHello.newBuilder()
                                .setWorkerId(id)
                                .setEndpoint(id + ":7400")
                                .setMemoryBytes(4 * GIB))
                .setPresent(true)
                .setReach(ReachState.REACH_STATE_DIRECT)
                .setAttachments(1)
                .addShards(
                        ShardReport.newBuilder()
                                .setModelId("tiny@1")
                                .setState(ShardState.SHARD_STATE_SERVING)
                                .setSpan(SpanMessage.newBuilder().setFirst(first).setEnd(end)))
                .build();
    }
}
