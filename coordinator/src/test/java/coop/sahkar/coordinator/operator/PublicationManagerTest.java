package coop.sahkar.coordinator.operator;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import coop.sahkar.coordinator.FakeLog;
import coop.sahkar.coordinator.operator.Publication.Step;
import coop.sahkar.proto.v1.LoadTestResult;
import coop.sahkar.proto.v1.ModelCoverage;
import coop.sahkar.testing.ManualTime;
import coop.sahkar.testing.TestDefaults;
import java.io.IOException;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.Semaphore;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;

class PublicationManagerTest {
    private static final String UNREACHABLE = "hf.co/user/small-GGUF:Q8_0";

    private final FakeTools tools = new FakeTools();
    private volatile Optional<Boolean> ready = Optional.of(false);
    private volatile ModelCoverage coverage = ModelCoverage.getDefaultInstance();
    private final PublicationManager publications =
            new PublicationManager(tools, _ -> ready, _ -> coverage, TestDefaults.TIME);

    /** Blocks while reading a model until the test releases it. */
    private static final class FakeTools implements OperatorTools {
        final Semaphore finishReading = new Semaphore(0);
        final AtomicInteger reading = new AtomicInteger();
        final AtomicInteger offered = new AtomicInteger();

        @Override
        public List<Map<String, Object>> diagnose() {
            return List.of();
        }

        @Override
        public List<String> publishableFiles() {
            return List.of();
        }

        @Override
        public PublishedModel publish(String model, Options options, ProgressListener progress)
                throws IOException, InterruptedException {
            if (model.equals("nonsense") || model.equals(UNREACHABLE)) {
                throw new IOException("There is no such model.");
            }
            reading.incrementAndGet();
            try {
                progress.onNotice("It takes 1 GB.");
                progress.onProgress(3, 10);
                finishReading.acquire();
            } finally {
                reading.decrementAndGet();
            }
            offered.incrementAndGet();
            return new PublishedModel() {
                @Override
                public String modelId() {
                    return model + "@1";
                }

                @Override
                public void close() {
                    offered.decrementAndGet();
                }
            };
        }
    }

    @AfterEach
    void close() {
        publications.close();
    }

    @Test
    void aModelIsReadAndThenOfferedUntilWorkersServeIt() {
        String id = publications.start("large").id();
        await().until(() -> current(id).doneBytes() == 3);
        assertThat(current(id).step()).isEqualTo(Step.READING);
        assertThat(current(id).notes()).containsExactly("It takes 1 GB.");
        tools.finishReading.release();
        awaitStep(id, Step.FETCHING);
        assertThat(current(id).modelId()).isEqualTo("large@1");
        assertThat(tools.offered).hasValue(1);
        assertThatThrownBy(() -> publications.stop(id))
                .hasMessageContaining("withdraw the model instead");
        ready = Optional.of(true);
        awaitStep(id, Step.SERVED);
        await().until(() -> tools.offered.get() == 0);
    }

    @Test
    void aMissingDraftModelIsTriedAgainLaterUntilItIsNoLongerMissing() {
        ManualTime time = new ManualTime(Instant.EPOCH, 1);
        List<String> missing = new ArrayList<>(List.of(UNREACHABLE));
        AdoptedModels adopted = new AdoptedModels(new FakeLog(), () -> missing, time);

        adopted.startDue(publications);
        assertThat(adopted.addsAsDraft(UNREACHABLE)).isTrue();
        adopted.onRead(UNREACHABLE, "chosen@1");
        adopted.onRead("hf.co/other/model", "other@2");
        assertThat(List.of("chosen@1", "other@2"))
                .filteredOn(adopted::hasReadAsDraft)
                .containsExactly("chosen@1");
        awaitStep("1", Step.FAILED);
        adopted.startDue(publications);
        assertThat(publications.all()).hasSize(1);
        time.advance(Duration.ofSeconds(30));
        adopted.startDue(publications);
        awaitStep("2", Step.FAILED);

        missing.clear();
        time.advance(Duration.ofDays(1));
        adopted.startDue(publications);
        assertThat(publications.all()).hasSize(2);
        assertThat(adopted.addsAsDraft(UNREACHABLE)).isFalse();
    }

    @Test
    void oneIsReadAtATimeAndAnyCanBeStopped() {
        String first = publications.start("first").id();
        awaitStep(first, Step.READING);
        String second = publications.start("second").id();
        String third = publications.start("third").id();
        assertThat(publications.stop(second).step()).isEqualTo(Step.STOPPED);
        assertThat(current(third).step()).isEqualTo(Step.WAITING);
        publications.stop(first);
        await().until(() -> current(third).doneBytes() == 3);
        assertThat(tools.reading).hasValue(1);
        assertThat(current(first).step()).isEqualTo(Step.STOPPED);
        assertThat(publications.all())
                .extracting(Publication::model)
                .containsExactly("third", "second", "first");
    }

    @Test
    void aFailedPublicationReportsTheReason() {
        String nonsense = publications.start("nonsense").id();
        awaitStep(nonsense, Step.FAILED);
        assertThat(current(nonsense).problem()).isEqualTo("There is no such model.");
        String withdrawn = publications.start("withdrawn").id();
        ready = Optional.empty();
        tools.finishReading.release();
        awaitStep(withdrawn, Step.FAILED);
        assertThat(current(withdrawn).problem()).contains("withdrawn");
    }

    @Test
    void theLoadTestOfAnUntestedArchitectureEndsAPublication() {
        LoadTestResult.Builder test = LoadTestResult.newBuilder();
        coverage = ModelCoverage.newBuilder().setLoadTest(test.setFailure("it crashed")).build();
        tools.finishReading.release(2);
        String failing = publications.start("failing").id();
        awaitStep(failing, Step.FAILED);
        assertThat(current(failing).problem()).contains("it crashed");

        coverage =
                ModelCoverage.newBuilder()
                        .setLoadTest(test.clear().setKvCells(512).setMemoryBytes(1 << 20))
                        .build();
        ready = Optional.of(true);
        String passing = publications.start("passing").id();
        awaitStep(passing, Step.SERVED);
        assertThat(current(passing).notes().getLast()).contains("untested", "512 tokens");
    }

    @Test
    void finishedAndActivePublicationsAreBounded() {
        for (int i = 0; i < PublicationManager.MAX_HISTORY + 2; i++) {
            awaitStep(publications.start("nonsense").id(), Step.FAILED);
        }
        assertThat(publications.all()).hasSize(PublicationManager.MAX_HISTORY);
        for (int i = 0; i < PublicationManager.MAX_ACTIVE; i++) {
            publications.start("large");
        }
        assertThatThrownBy(() -> publications.start("one more"))
                .hasMessageContaining("published already");
    }

    private void awaitStep(String id, Step step) {
        await().until(() -> current(id).step() == step);
    }

    private Publication current(String id) {
        return publications.all().stream()
                .filter(one -> one.id().equals(id))
                .findFirst()
                .orElseThrow();
    }
}
