package coop.sahkar.deploy.e2e;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import com.microsoft.playwright.Page;
import com.microsoft.playwright.options.ColorScheme;
import coop.sahkar.deploy.server.demo.Distribution;
import coop.sahkar.model.gguf.GgufFile;
import coop.sahkar.model.manifest.ModelSizes;
import coop.sahkar.proto.ByteSizes;
import coop.sahkar.proto.Span;
import coop.sahkar.proto.memory.KvMode;
import coop.sahkar.proto.memory.ModelFootprint;
import coop.sahkar.proto.v1.ShardReport;
import coop.sahkar.testing.StricterInCampaign;
import coop.sahkar.testing.SystemStage;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.LocalTime;
import java.time.ZoneId;
import java.time.temporal.ChronoUnit;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** A donor pauses, limits and schedules real worker processes, by command and on their page. */
@SystemStage
@StricterInCampaign
@UsesBrowser
class DonorControlsIT {
    private static final int PAUSES =
            Integer.getInteger(
                    "sahkar.test.pauses", Boolean.getBoolean("sahkar.campaign") ? 100 : 4);
    private static final int CLIENTS = 10;
    private static final int WORKERS = 4;
    private static final int CONTEXT = 8192;
    private static final Duration MEMORY_FREE_WITHIN = Duration.ofSeconds(5);
    private static final String DONOR = "worker-1";

    @TempDir private Path scratch = Path.of("");

    @Test
    void pausesBreakNoGeneration() throws Exception {
        try (TestPool pool =
                TestPool.serving(startPool(), Distribution.bundledModel(), WORKERS, 2)) {
            pool.awaitSpares();
            String expected = pool.client().complete(Questions.steady(pool.model())).text();
            List<StreamingClientLoop> clients =
                    Stream.generate(() -> StreamingClientLoop.start(pool, expected))
                            .limit(CLIENTS)
                            .toList();
            Duration slowest = Duration.ZERO;
            try {
                for (int i = 0; i < PAUSES; i++) {
                    String id = "worker-" + (1 + i % WORKERS);
                    long startNanos = System.nanoTime();
                    assertThat(Pool.succeeded(pool.asDonor(id, "pause")))
                            .contains("Paused until you resume. Its memory is free.");
                    slowest =
                            Collections.max(
                                    List.of(
                                            slowest,
                                            Duration.ofNanos(System.nanoTime() - startNanos)));

                    assertThat(Pool.succeeded(pool.asDonor(id, "resume")))
                            .contains("The worker is running");
                    await(id + " to serve again").until(() -> pool.chain().contains(id));
                    pool.awaitSpares();
                }
            } finally {
                clients.forEach(StreamingClientLoop::close);
            }
            System.out.printf(
                    "%d pauses during %d generations: longest stall %.0f ms, memory free within %d ms%n",
                    PAUSES,
                    clients.stream().mapToInt(StreamingClientLoop::completions).sum(),
                    clients.stream()
                            .mapToDouble(StreamingClientLoop::pauseMillis)
                            .max()
                            .orElseThrow(),
                    slowest.toMillis());
            assertThat(clients).allMatch(client -> client.completions() > 0);
            TimeLimit.check("freeing memory", slowest, MEMORY_FREE_WITHIN);
        }
    }

    @Test
    void publishLeavesTwoCopiesAndAPauseFreesMemoryWithoutLosingThem() throws Exception {
        Path model = RealModel.orSkip("the memory of a paused worker");
        try (TestPool pool = startPool()) {
            Node donor = pool.startWorker(DONOR);
            Node other = pool.startWorker("worker-2");
            pool.awaitPresent(2);
            String id = pool.run("publish", model.toString(), "--min-stages", "2").strip();
            assertThat(Serving.isReplicated(pool.status(), id)).as("when publish exits").isTrue();
            other.kill();
            pool.awaitPresent(1);
            long serving = donor.residentBytes();

            Pool.succeeded(pool.asDonor(DONOR, "pause", "2", "hours"));
            long paused = donor.residentBytes();
            Pool.succeeded(pool.asDonor(DONOR, "resume"));

            System.out.printf(
                    "resident: %s serving, %s paused%n",
                    ByteSizes.format(serving), ByteSizes.format(paused));
            assertThat(serving - paused).isGreaterThan(Files.size(model));
            await("the only remaining copy to be served from disk")
                    .until(() -> pool.client().models().getFirst().ready());
            assertThat(pool.client().complete(Questions.continued(id, 4)).text()).isNotBlank();
        }
    }

    @Test
    void limitsAreRememberedAndApplyWhileTheWorkerRuns() throws Exception {
        try (TestPool pool = startPool().withWorkers("300M", Map.of())) {
            Node first = pool.startWorker(DONOR);
            pool.awaitPresent(1);
            first.close();
            pool.awaitPresent(0);
            Node donor = pool.restartWithoutLimits(DONOR);
            pool.awaitPresent(1);
            assertThat(pool.statusOf(DONOR).getHello().getMemoryBytes()).isEqualTo(300L << 20);

            assertThat(Pool.succeeded(pool.asDonor(DONOR, "limits", "--memory", "0.5 GB")))
                    .containsPattern("--memory +512.0 MiB");
            await().until(() -> pool.statusOf(DONOR).getHello().getMemoryBytes() == 512L << 20);

            LocalTime later =
                    LocalTime.now(ZoneId.systemDefault())
                            .truncatedTo(ChronoUnit.HOURS)
                            .plusHours(3);
            Pool.succeeded(
                    pool.asDonor(DONOR, "limits", "--hours", later + "-" + later.plusHours(1)));
            donor.awaitOutput("Paused outside its hours");
            pool.awaitPresent(0);
            assertThat(Pool.succeeded(pool.asDonor(DONOR, "resume")))
                    .contains("outside its hours", "'sahkar limits' changes that");

            Pool.succeeded(pool.asDonor(DONOR, "limits", "--hours", "default"));
            pool.awaitPresent(1);
        }
    }

    @Test
    void aDonorChoosesItsModelsAndARefusedOneLeavesItsDisk() throws Exception {
        try (TestPool pool = TestPool.serving(startPool(), Distribution.bundledModel(), 1, 1)) {
            Node other = pool.startWorker("worker-2", "--models", "qwen3");
            other.awaitOutput("allow none of the pool's models: sahkar-tiny");
            assertThat(pool.statusOf("worker-2").getStoredBytesMap()).isEmpty();

            Pool.succeeded(pool.asDonor(DONOR, "limits", "--models", "tinny"));
            await().untilAsserted(() ->
                    assertThat(pool.asDonor(DONOR, "limits").err())
                            .contains("'tinny' matches no model", "did you mean sahkar-tiny"));
            await("the reason for the outage")
                    .until(() ->
                            pool.status()
                                    .getModels(0)
                                    .getExplanation()
                                    .contains("no online worker's donor allows it"));
            assertThat(pool.statusOf(DONOR).getStoredBytesMap())
                    .as("after a misspelling")
                    .isNotEmpty();

            Pool.succeeded(pool.asDonor(DONOR, "limits", "--models", "all"));
            Pool.succeeded(pool.asDonor("worker-2", "limits", "--models", "qwen3, Tiny"));
            await("both to serve").until(() -> Serving.isReplicated(pool.status(), pool.model()));

            Pool.succeeded(pool.asDonor(DONOR, "limits", "--refuse-models", "tiny"));
            await("the layers to be deleted")
                    .until(() -> pool.statusOf(DONOR).getStoredBytesMap().isEmpty());
            assertThat(pool.client().complete(Questions.steady(pool.model())).text()).isNotBlank();
            assertThat(pool.chain()).containsExactly("worker-2");
        }
    }

    @Test
    void aWorkerThatIsShortOfMemoryKeepsTheWholeContextInAnEightBitCache() throws Exception {
        Path model = RealModel.orSkip("an 8-bit KV cache in a pool");
        ModelFootprint footprint;
        try (GgufFile file = GgufFile.open(model)) {
            footprint = ModelSizes.of(file).footprint();
        }
        long lent = footprint.memoryBytes(new Span(0, footprint.blockCount()), CONTEXT, KvMode.Q8);
        try (TestPool pool =
                TestPool.serving(
                        startPool().withWorkers(Long.toString(lent), Map.of()), model, 1, 1)) {
            assertThat(pool.shards()).extracting(ShardReport::getKvCells).containsExactly(CONTEXT);
            assertThat(
                            pool.client()
                                    .complete(
                                            Questions.brief(
                                                    pool.model(), "What is the capital of France?"))
                                    .text())
                    .contains("Paris");
        }
    }

    /** Only an idle machine resumes, so the campaign alone checks that. */
    @Test
    void theLoadOfOtherProgramsPausesAWorker() throws Exception {
        AtomicBoolean busy = new AtomicBoolean(true);
        try (TestPool pool = startPool()) {
            Node donor = pool.startWorker(DONOR, "--when-idle", "5s");
            for (int i = 0; i < Runtime.getRuntime().availableProcessors(); i++) {
                Thread.ofPlatform()
                        .daemon()
                        .start(() -> {
                            while (busy.get()) {
                                Thread.onSpinWait();
                            }
                        });
            }
            donor.awaitOutput("Paused until this machine has been idle for 5 s");
            pool.awaitPresent(0);
            busy.set(false);
            if (Boolean.getBoolean("sahkar.campaign")) {
                pool.awaitPresent(1);
            }
        } finally {
            busy.set(false);
        }
    }

    @Test
    void thePageShowsTokensAndPausesTheWorker() throws Exception {
        try (Chromium chromium = Chromium.start();
                TestPool pool = TestPool.serving(startPool(), Distribution.bundledModel(), 1, 1)) {
            var _ = pool.client().complete(Questions.steady(pool.model()));
            String url =
                    pool.asDonor(DONOR, "limits").err().replaceFirst("(?s).*page: (\\S+).*", "$1");
            try (Visitor visitor =
                    new Visitor(chromium.browser(), url, 760, 1240, ColorScheme.LIGHT)) {
                Page page = visitor.page();
                page.navigate(url);
                page.getByLabel("Hours", new Page.GetByLabelOptions().setExact(true))
                        .fill("always");
                page.getByLabel("Memory", new Page.GetByLabelOptions().setExact(true)).fill("1");
                page.getByText("Save limits").click();
                page.getByText("'1' has no unit").waitFor();
                visitor.expectStatus(400);
                page.getByLabel("Memory", new Page.GetByLabelOptions().setExact(true)).fill("1 GB");
                page.getByText("Save limits").click();
                page.getByText("Now: 1.0 GiB").waitFor();
                await().until(() -> pool.statusOf(DONOR).getHello().getMemoryBytes() == 1L << 30);
                page.frameLocator("iframe").getByText("Serving 6 layers, idle").waitFor();
                page.frameLocator("iframe")
                        .getByText(Pattern.compile("Tokens in total\\s*1\\d\\d"))
                        .waitFor();
                page.frameLocator("iframe").getByText("It serves sahkar-tiny").waitFor();
                visitor.screenshot("worker");
                visitor.assertNoProblems();

                page.getByLabel("Only these models").fill("qwen3");
                page.getByText("Save limits").click();
                page.frameLocator("iframe")
                        .getByText("It is idle, because its limits allow none")
                        .waitFor();
                page.frameLocator("iframe").getByText("Not allowed here: sahkar-tiny").waitFor();
                visitor.screenshot("worker-idle");

                page.locator("button:text-is('Pause')").click();
                page.frameLocator("iframe").getByText("Paused until you resume").waitFor();
                pool.awaitPresent(0);
                page.locator("button:text-is('Resume')").click();
                pool.awaitPresent(1);
            }
        }
    }

    private TestPool startPool() throws IOException {
        return TestPool.start(scratch).withDonorCopy();
    }
}
