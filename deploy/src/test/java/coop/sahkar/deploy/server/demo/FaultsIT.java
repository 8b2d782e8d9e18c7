package coop.sahkar.deploy.server.demo;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import coop.sahkar.deploy.e2e.ChangesHostNetwork;
import coop.sahkar.deploy.server.network.NamespaceNetwork;
import coop.sahkar.testing.CampaignOnly;
import coop.sahkar.testing.SystemStage;
import coop.sahkar.testing.TestDefaults;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;

/** Small campaigns of {@code sahkar faults} against real processes. */
@SystemStage
class FaultsIT {
    /**
     * Bound on the rows that a surviving stage recomputes: the last position, plus those in flight.
     */
    private static final double FEW_ROWS = 16;

    /**
     * In this completion, the best token always leads by 0.14 or more. Later tokens have near ties,
     * at which rounding can make the one baseline differ from every trial.
     */
    private static final List<String> WITHOUT_NEAR_TIES =
            List.of("--context", "200", "--tokens", "28");

    @TempDir private Path scratch = Path.of("");

    @Test
    void generationsSurviveKilledWorkersAndOnlyTheLostStageIsRecomputed() throws Exception {
        JsonNode report = runFaults("--count", "3");

        assertAllFinished(report, 3);
        assertThat(report.get("survivor_rows_mean").asDouble()).isLessThan(FEW_ROWS);
        assertThat(report.get("newcomer_rows_mean").asDouble()).isGreaterThan(200);
    }

    /** {@code NetworkFaultIT} cuts links, too. */
    @Test
    @CampaignOnly
    @ChangesHostNetwork
    void generationsSurviveOneWayLinkFailures() throws Exception {
        Optional<String> obstacle = NamespaceNetwork.unavailableReason();
        assumeTrue(obstacle.isEmpty(), () -> "cuts of the network: " + obstacle.get());

        JsonNode report = runFaults("--drop-traffic", "--timeout-factor", "1", "--count", "3");

        assertAllFinished(report, 3);
        assertThat(report.get("noticed_p50_millis").asDouble()).isPositive();
        assertThat(report.get("targets").get(2).asString()).isEqualTo("tail → head");
    }

    private static void assertAllFinished(JsonNode report, int generations) {
        assertThat(report.get("struck").asInt()).isEqualTo(generations);
        assertThat(report.get("finished").asInt()).isEqualTo(generations);
        assertThat(report.get("once").asInt()).isEqualTo(generations);
        assertThat(report.get("equal").asInt()).isGreaterThanOrEqualTo(generations - 1);
        assertThat(report.get("strikes")).hasSize(generations);
    }

    private JsonNode runFaults(String... arguments) throws Exception {
        Path err = scratch.resolve("err.txt");
        Path json = scratch.resolve("report.json");
        List<String> command = new ArrayList<>(List.of("faults", "--json", json.toString()));
        command.addAll(WITHOUT_NEAR_TIES);
        command.addAll(List.of(arguments));
        Distribution sahkar = new Distribution(scratch);
        Process process = sahkar.start(scratch.resolve("out.txt"), err, command);
        boolean exited = process.waitFor(TestDefaults.HANG_SECONDS, TimeUnit.SECONDS);
        process.destroyForcibly();
        assertThat(exited).as(Files.readString(err)).isTrue();
        assertThat(process.exitValue()).as(Files.readString(err)).isZero();
        assertThat(sahkar.workers()).isEmpty();
        return JsonMapper.builder().build().readTree(json.toFile());
    }
}
