package coop.sahkar.deploy.server.demo;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.testing.SystemStage;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.api.parallel.Isolated;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;

/** A real coordinator with imitated donors. */
@SystemStage
@Isolated("its failure detectors have their default timeouts")
class CrowdBenchIT {
    @Test
    void rebootsAndARestartMoveNoShard(@TempDir Path scratch) throws Exception {
        Distribution.Run run =
                new Distribution(scratch)
                        .run("bench", "--crowd", "--donors", "70", "--seconds", "1", "--json", "-");

        assertThat(run.exitCode()).as(run.err()).isZero();
        JsonNode figures = JsonMapper.shared().readTree(run.out());
        assertThat(figures.get("reachable_donors").asInt()).isEqualTo(70);
        assertThat(figures.get("load_open_streams").asInt()).isPositive();
        assertThat(
                        List.of(
                                "reboots_downloads",
                                "restart_unloads",
                                "restart_downloads",
                                "failed_requests"))
                .allSatisfy(name -> assertThat(figures.get(name).asInt()).as(name).isZero());
    }

    @Test
    void dishonestGuestsReachOnlyThoseWhoConsentUntilALockdown(@TempDir Path scratch)
            throws Exception {
        Distribution.Run run =
                new Distribution(scratch)
                        .run(
                                "bench",
                                "--crowd",
                                "--raid",
                                "100",
                                "--donors",
                                "20",
                                "--seconds",
                                "5",
                                "--json",
                                "-");

        assertThat(run.exitCode()).as(run.err()).isZero();
        JsonNode figures = JsonMapper.shared().readTree(run.out());
        assertThat(List.of("altered_responses", "reported_guests"))
                .allSatisfy(name -> assertThat(figures.get(name).asInt()).as(name).isPositive());
        assertThat(
                        List.of(
                                "failed_requests",
                                "altered_without_consent",
                                "altered_without_warning",
                                "overcounted_responses",
                                "guests_admitted_in_lockdown"))
                .allSatisfy(name -> assertThat(figures.get(name).asInt()).as(name).isZero());
    }
}
