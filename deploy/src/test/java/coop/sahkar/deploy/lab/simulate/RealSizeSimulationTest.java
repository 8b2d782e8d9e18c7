package coop.sahkar.deploy.lab.simulate;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import coop.sahkar.testing.StricterInCampaign;
import coop.sahkar.testing.SystemStage;
import coop.sahkar.worker.stage.StageMessage;
import java.util.Collections;
import java.util.stream.LongStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.parallel.Execution;
import org.junit.jupiter.api.parallel.ExecutionMode;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;

@Execution(ExecutionMode.CONCURRENT)
@StricterInCampaign
class RealSizeSimulationTest {
    private static final boolean CAMPAIGN = Boolean.getBoolean("sahkar.campaign");
    private static final int RANDOM_SEEDS = CAMPAIGN ? 20 : 0;

    /** The context has more bytes than a worker's heap. */
    private static final RealSize WIDE = new RealSize(16_384, 2400, 100);

    /** One cost at a time has its largest size; only the campaign combines them. */
    static Stream<Scenario> scenarios() {
        Stream<Scenario> extremes =
                Stream.of(
                        Scenario.realSize(1, WIDE),
                        Scenario.realSize(3, new RealSize(128, 100_000, 4)),
                        Scenario.realSize(4, new RealSize(1024, 3000, 400)));
        Stream<Scenario> largest =
                CAMPAIGN
                        ? Stream.of(
                                Scenario.realSize(2, new RealSize(16_384, 4000, 1)),
                                Scenario.realSize(5, new RealSize(16_384, 100_000, 400)))
                        : Stream.empty();
        return Stream.concat(
                Stream.concat(extremes, largest),
                LongStream.rangeClosed(1, RANDOM_SEEDS).mapToObj(Scenario::realSize));
    }

    @ParameterizedTest(name = "{index}")
    @MethodSource("scenarios")
    @SystemStage
    void anAgentSurvivesAKillAndADrain(Scenario scenario) {
        SimulationReport report = Simulation.run(scenario, _ -> {});

        assertThat(report.faults())
                .as(report.text())
                .containsOnlyKeys("dies permanently", "leaves permanently");
        assertThat(report.finished()).as(report.text()).isEqualTo(report.requested());
    }

    @Test
    void aLiveWorkerThatIsDeclaredLostIsCaught() {
        MessageInterceptor dropsAllButRows =
                message ->
                        message instanceof StageMessage.Open
                                        || message instanceof StageMessage.Frames
                                ? message
                                : null;

        assertThatThrownBy(() -> run(dropsAllButRows))
                .isInstanceOf(SimulationFailure.class)
                .hasMessageContaining("is declared lost");
    }

    @Test
    void aSenderThatIgnoresItsCreditIsCaught() {
        MessageInterceptor flooding =
                message ->
                        message instanceof StageMessage.Frames(var frames)
                                ? new StageMessage.Frames(
                                        Collections.nCopies(100, frames.getFirst()))
                                : message;

        assertThatThrownBy(() -> run(flooding))
                .isInstanceOf(SimulationFailure.class)
                .hasMessageContaining("whose budget is");
    }

    private static void run(MessageInterceptor interceptor) {
        Simulation.run(
                Scenario.realSize(1, WIDE), _ -> {}, PlacementStrategy::production, interceptor);
    }
}
