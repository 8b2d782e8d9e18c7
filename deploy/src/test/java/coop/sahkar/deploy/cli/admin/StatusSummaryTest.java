package coop.sahkar.deploy.cli.admin;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.deploy.cli.InProcessCli;
import coop.sahkar.proto.v1.AuditsStatus;
import coop.sahkar.proto.v1.ModelCoverage;
import coop.sahkar.proto.v1.PeerLatency;
import coop.sahkar.proto.v1.PoolGrpc;
import coop.sahkar.proto.v1.PoolStatus;
import coop.sahkar.proto.v1.PoolStatusRequest;
import coop.sahkar.proto.v1.RepairStatus;
import coop.sahkar.proto.v1.RepairsStatus;
import coop.sahkar.proto.v1.ShardReport;
import coop.sahkar.proto.v1.ShardState;
import coop.sahkar.proto.v1.SpanMessage;
import coop.sahkar.proto.v1.WorkerHello;
import coop.sahkar.proto.v1.WorkerStatus;
import io.grpc.Server;
import io.grpc.netty.shaded.io.grpc.netty.NettyServerBuilder;
import io.grpc.stub.StreamObserver;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Set;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class StatusSummaryTest {
    private static final String RAW =
            "UNAVAILABLE: io exception\nChannel Pipeline: [SslHandler#0, TailContext#0]";

    private final PoolStatus.Builder pool =
            PoolStatus.newBuilder()
                    .setCoordinatorId("alpha")
                    .setLeaderId("alpha")
                    .setSoftware("1.0")
                    .setRunning(2)
                    .addModels(ModelCoverage.newBuilder().setModelId("tiny@1").setBlockCount(6))
                    .addWorkers(worker("w1", "tiny@1", 0))
                    .addWorkers(worker("w2", "tiny@1", 3));

    @Test
    void aSmallPoolIsShownInFull() {
        assertThat(StatusSummary.of(pool.build(), Set.of()))
                .isEqualTo(
                        """
                        coordinator alpha (1.0), leader alpha
                        workers: 2 of 2 online, 8.0 GiB; requests: 2 running, 0 waiting

                        WORKER  MEMORY   MODEL  LAYERS  STATE
                        w1      4.0 GiB  tiny   0-2     serving
                        w2      4.0 GiB  tiny   3-5     serving

                        MODEL  LAYERS  MISSING  STATE
                        tiny   6       none     ready

                        Run 'sahkar status -v' for details.
                        """);
    }

    @Test
    void guestsMachinesAndTheModelsThatNeedThemAreMarked() {
        pool.getWorkersBuilder(1).setGuest(true);
        Set<String> needAnyone = Set.of("tiny@1");
        assertThat(
                        List.of(
                                StatusSummary.of(pool.build(), needAnyone),
                                StatusReport.details(pool.build(), needAnyone)))
                .allSatisfy(text ->
                        assertThat(text)
                                .contains("w2 [guest]", "ready, needs @anyone")
                                .doesNotContain("w1 [guest]"));
    }

    @Test
    void aLargePoolFitsTheScreenAndShowsItsFailuresFirst() {
        String longName = "x".repeat(60);
        pool.setCoordinatorId(longName).setLeaderId(longName);
        pool.setRepairs(RepairsStatus.newBuilder().addLast(RepairStatus.getDefaultInstance()));
        for (int i = 0; i < 1_000; i++) {
            pool.addWorkers(worker(longName + i, longName + i, 0));
            pool.addModels(ModelCoverage.newBuilder().setModelId(longName + i));
        }
        WorkerStatus.Builder failed = worker(longName + "-bad", "tiny@1", 0);
        failed.getShardsBuilder(0).setState(ShardState.SHARD_STATE_FAILED).setFailure("no disk");
        pool.addWorkers(failed);
        pool.addModels(
                ModelCoverage.newBuilder()
                        .setModelId("broken@1")
                        .setExplanation("y".repeat(200) + " word".repeat(200)));

        assertThat(StatusSummary.of(pool.build(), Set.of()).lines())
                .hasSizeLessThanOrEqualTo(30)
                .allMatch(line -> line.length() <= 80)
                .anyMatch(line -> line.matches("x+\\.\\.\\.x+-bad .* failed"))
                .anyMatch(line -> line.matches("broken .* not ready"))
                .contains("... 995 more rows", "... 998 more models", "... 1 more problem");
    }

    @Test
    void libraryMessagesFromOlderNodesAreRewritten() {
        pool.getModelsBuilder(0).setExplanation(RAW).setFault(RAW);
        pool.getWorkersBuilder(0).getShardsBuilder(0).setFailure(RAW).setDraftProblem(RAW);
        pool.setRepairs(
                RepairsStatus.newBuilder().addLast(RepairStatus.newBuilder().setCause(RAW)));
        pool.setAudits(AuditsStatus.newBuilder().setOpen(1).setLastOpen(RAW));
        assertThat(
                        StatusSummary.of(pool.build(), Set.of())
                                + StatusReport.details(pool.build(), Set.of()))
                .contains("w1: the connection failed\n")
                .doesNotContain("UNAVAILABLE", "io exception", "Pipeline");
    }

    @Test
    void verboseSelectsTheDetailsAndDoesNotChangeJson(@TempDir Path data) throws IOException {
        var service =
                new PoolGrpc.PoolImplBase() {
                    @Override
                    public void status(PoolStatusRequest request, StreamObserver<PoolStatus> out) {
                        out.onNext(pool.build());
                        out.onCompleted();
                    }
                };
        var address = new InetSocketAddress(InetAddress.getLoopbackAddress(), 0);
        Server server = NettyServerBuilder.forAddress(address).addService(service).build().start();
        try {
            Map<String, String> settings =
                    Map.of(
                            "SAHKAR_COORDINATOR",
                            "127.0.0.1:" + server.getPort(),
                            "SAHKAR_DATA",
                            data.toString());
            assertThat(InProcessCli.run(settings, "status", "-v").out())
                    .contains("w1:7400", "1.50 ms");
            assertThat(InProcessCli.run(settings, "status", "--json", "-v").out())
                    .contains("w1:7400")
                    .isEqualTo(InProcessCli.run(settings, "status", "--json").out());
            assertThat(InProcessCli.run(settings, "status").out())
                    .isEqualTo(StatusSummary.of(pool.build(), Set.of()));
        } finally {
            server.shutdownNow();
        }
    }

    private static WorkerStatus.Builder worker(String id, String modelId, int firstLayer) {
        return WorkerStatus.newBuilder()
                .setHello(
                        WorkerHello.newBuilder()
                                .setWorkerId(id)
                                .setEndpoint(id + ":7400")
                                .setMemoryBytes(4L << 30))
                .setPresent(true)
                .addLatencies(PeerLatency.newBuilder().setWorkerId("peer").setMicros(1_500))
                .addShards(
                        ShardReport.newBuilder()
                                .setModelId(modelId)
                                .setSpan(
                                        SpanMessage.newBuilder()
                                                .setFirst(firstLayer)
                                                .setEnd(firstLayer + 3))
                                .setState(ShardState.SHARD_STATE_SERVING));
    }

    @Test
    void aWaitIsShownWithItsReasonAndItsDeadline() {
        pool.getModelsBuilder(0)
                .getMoveBuilder()
                .setGoal("context")
                .setState("responses")
                .setMaxWaitMillis(720_000);

        assertThat(StatusSummary.of(pool.build(), Set.of()))
                .containsIgnoringWhitespaces(
                        "tiny: Moving to a longer context: waiting for running responses to end (at most 12 minutes more).");
    }
}
