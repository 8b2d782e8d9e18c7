package coop.sahkar.testing;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.platform.engine.discovery.DiscoverySelectors.selectClass;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.condition.EnabledIf;
import org.junit.jupiter.api.extension.ExtensionContext;
import org.junit.jupiter.api.io.TempDir;
import org.junit.platform.launcher.core.LauncherConfig;
import org.junit.platform.launcher.core.LauncherDiscoveryRequestBuilder;
import org.junit.platform.launcher.core.LauncherFactory;

/** Runs a sample test with the campaign's settings, and reads the events that it reports. */
class CampaignExtensionsTest {
    private static final String FRESH = "sahkar.campaign.freshMillis";
    private static final String AMPLE_MILLIS = Long.toString(TestDefaults.HANG.toMillis());

    @TempDir private Path folder = Path.of("");

    @EnabledIf("isLaunchedAsASample")
    static class Sample {
        static boolean isLaunchedAsASample(ExtensionContext context) {
            return context.getConfigurationParameter("sample").isPresent();
        }

        @SeededTest(fixed = 2, campaign = 3)
        void small(int seed) {
            assertThat(seed).as("a tab\tand a\nnew line").isLessThan(3);
        }
    }

    @Test
    void theFixedSeedsRunByDefault() throws IOException {
        assertThat(results(Map.of())).containsExactly("SUCCESSFUL seed 1", "SUCCESSFUL seed 2");
    }

    @Test
    void theCampaignProfileRunsTheLongerRange() throws IOException {
        assertThat(results(Map.of("sahkar.campaign", "true")))
                .containsExactly("SUCCESSFUL seed 1", "SUCCESSFUL seed 2", "FAILED seed 3");
    }

    @Test
    void oneSeedCanBeRepeated() throws IOException {
        assertThat(results(Map.of("sahkar.campaign", "true", "sahkar.seed", "77")))
                .containsExactly("FAILED seed 77");
    }

    @Test
    void freshSeedsDifferBetweenRunsAndEndAfterAFewFailures() throws IOException {
        assertThat(results(Map.of(FRESH, AMPLE_MILLIS)))
                .hasSize(SeedProvider.MAX_FAILURES)
                .allMatch(result -> result.matches("FAILED seed \\d+"))
                .isNotEqualTo(results(Map.of(FRESH, AMPLE_MILLIS)));
    }

    @Test
    void aTestWithKnownFailuresStaysInItsRange() throws IOException {
        assertThat(
                        results(
                                Map.of(
                                        FRESH,
                                        AMPLE_MILLIS,
                                        "sahkar.campaign.known",
                                        "A#b,Sample#small")))
                .containsExactlyInAnyOrder(
                        "SUCCESSFUL seed 1", "SUCCESSFUL seed 2", "FAILED seed 3");
    }

    @Test
    void nothingStartsWithoutTime() throws IOException {
        assertThat(results(Map.of(FRESH, "0"))).isEmpty();
        assertThat(results(Map.of("sahkar.campaign.deadlineMillis", "1")))
                .containsExactly("ABORTED small(int)");
    }

    private List<String> results(Map<String, String> settings) throws IOException {
        Path file = Files.createTempFile(folder, "events", ".tsv");
        LauncherFactory.create(
                        LauncherConfig.builder()
                                .enableLauncherSessionListenerAutoRegistration(false)
                                .build())
                .execute(
                        LauncherDiscoveryRequestBuilder.request()
                                .selectors(selectClass(Sample.class))
                                .enableImplicitConfigurationParameters(false)
                                .configurationParameters(settings)
                                .configurationParameter("sample", "true")
                                .configurationParameter("sahkar.campaign.events", file.toString())
                                .build());
        List<List<String>> events =
                Files.readAllLines(file).stream()
                        .map(line -> List.of(line.split("\t", -1)))
                        .toList();
        assertThat(events)
                .allMatch(event -> event.size() == 5 && event.get(2).equals("Sample#small"));
        return events.stream()
                .filter(event -> !event.get(1).equals("STARTED"))
                .map(event -> event.get(1) + " " + event.get(3))
                .toList();
    }
}
