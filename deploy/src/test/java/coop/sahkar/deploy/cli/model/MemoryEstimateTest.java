package coop.sahkar.deploy.cli.model;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.client.CoordinatorAddress;
import coop.sahkar.proto.tls.Transport;
import coop.sahkar.proto.v1.ModelFit;
import coop.sahkar.proto.v1.ModelsGrpc;
import coop.sahkar.proto.v1.PoolStatus;
import io.grpc.Server;
import io.grpc.netty.shaded.io.grpc.netty.NettyServerBuilder;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Test;

class MemoryEstimateTest {
    private static final long GIB = 1L << 30;

    private final ModelFit.Builder fit =
            ModelFit.newBuilder()
                    .setName("large")
                    .setNeededBytes(10 * GIB)
                    .setWantedContext(65_536)
                    .setTokensPerSecond(4.26)
                    .setFirstTurnTokens(40_000)
                    .setFirstTurnSeconds(2_100)
                    .setDownloadSeconds(50);
    private final PoolStatus.Builder pool = PoolStatus.newBuilder();

    private void lend(long gib) {
        pool.addWorkersBuilder().setPresent(true).getHelloBuilder().setMemoryBytes(gib * GIB);
    }

    private String describe() {
        return MemoryEstimate.describe(fit.build(), pool.build(), false);
    }

    @Test
    void aDraftModelIsNamedUnlessItIsDeclined() {
        fit.setDraftModel("small").setAddedDraftBytes(1 << 28).setAddedDraftLicence("apache-2.0");

        assertThat(describe()).contains("downloads small (256", "licence apache-2.0");
        assertThat(MemoryEstimate.describe(fit.build(), pool.build(), true))
                .doesNotContain("draft");
    }

    @Test
    void statesTheContextAndWhatIsMissingForIt() {
        assertThat(describe())
                .contains(
                        "10.0 GiB of memory in the pool with a context of 65536 tokens. No worker");
        lend(4);
        pool.getWorkersBuilder(0).setCardBytes(4 * GIB);
        fit.setContextTokens(16_384).setMissingBytes(2 * GIB);
        assertThat(describe())
                .endsWith(
                        "; 1 worker lends 8.0 GiB. It gets a context of only 16384 tokens until workers lend 2.0 GiB more. Expect about 4.3 tokens/s, 35 minutes for a first turn of 40000 tokens, and 50 s for the download.");
    }

    @Test
    void estimatesAModelThatNeedsMoreDonors() {
        lend(4);
        fit.setMissingBytes(6 * GIB).setShortfall("Lend more disk space.").setAddedDonors(2);
        assertThat(describe())
                .contains("It needs 6.0 GiB more. With 2 more donors like these, expect about 4.3");
        fit.setMemorySuffices(true);
        assertThat(describe()).contains("Lend more disk space.").doesNotContain("It needs");
    }

    @Test
    void aServerThatCannotPlanGetsAComparisonOfMemory() throws Exception {
        Server server =
                NettyServerBuilder.forAddress(
                                new InetSocketAddress(InetAddress.getLoopbackAddress(), 0))
                        .addService(new ModelsGrpc.ModelsImplBase() {})
                        .build()
                        .start();
        try {
            lend(16);
            List<String> notes = new ArrayList<>();
            FitClient client =
                    new FitClient(
                            List.of(CoordinatorAddress.parse("127.0.0.1:" + server.getPort())),
                            Transport.OPEN,
                            _ -> "",
                            pool.build(),
                            notes::add);

            assertThat(FitTable.of(client.wellKnown(), pool.build()))
                    .containsPattern("Qwen3-8B .* 4096 +fits")
                    .containsPattern("gpt-oss-120b .* needs 4\\d.\\d GiB more")
                    .doesNotContain("~");
            assertThat(notes).singleElement().asString().contains("only totals of memory");
        } finally {
            server.shutdownNow();
        }
    }
}
