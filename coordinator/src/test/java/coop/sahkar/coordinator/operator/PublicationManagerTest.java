package coop.sahkar.coordinator.operator;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import coop.sahkar.coordinator.operator.Publication.Step;
import coop.sahkar.testing.TestDefaults;
import java.io.IOException;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.Semaphore;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;

class PublicationManagerTest {

    private final Machine machine = new Machine();
    private volatile Optional<Boolean> ready = Optional.of(false);
    private final PublicationManager publications =
            new PublicationManager(machine, _ -> ready, TestDefaults.TIME);

    /** It reads a model for as long as a test wishes. */
    private static final class Machine implements OperatorTools {
        final Semaphore mayEnd = new Semaphore(0);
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
        public PublishedModel publish(String model, ProgressListener news)
                throws IOException, InterruptedException {
            if (model.equals("nonsense")) {
                throw new IOException("There is no such model.");
            }
            reading.incrementAndGet();
            try {
                news.onNotice("It takes 1 GB.");
                news.onProgress(3, 10);
                mayEnd.acquire();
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
        await().until(() -> now(id).doneBytes() == 3);
        assertThat(now(id).step()).isEqualTo(Step.READING);
        assertThat(now(id).notes()).containsExactly("It takes 1 GB.");
        machine.mayEnd.release();
        awaitStep(id, Step.FETCHING);
        assertThat(now(id).modelId()).isEqualTo("large@1");
        assertThat(machine.offered).hasValue(1);
        assertThatThrownBy(() -> publications.stop(id))
                .hasMessageContaining("withdraw the model instead");
        ready = Optional.of(true);
        awaitStep(id, Step.SERVED);
        await().until(() -> machine.offered.get() == 0);
    }

    @Test
    void oneIsReadAtATimeAndAnyCanBeStopped() {
        String first = publications.start("first").id();
        awaitStep(first, Step.READING);
        String second = publications.start("second").id();
        String third = publications.start("third").id();
        assertThat(publications.stop(second).step()).isEqualTo(Step.STOPPED);
        assertThat(now(third).step()).isEqualTo(Step.WAITING);
        publications.stop(first);
        await().until(() -> now(third).doneBytes() == 3);
        assertThat(machine.reading).hasValue(1);
        assertThat(now(first).step()).isEqualTo(Step.STOPPED);
        assertThat(publications.all())
                .extracting(Publication::model)
                .containsExactly("third", "second", "first");
    }

    @Test
    void whyAModelIsNotPublishedIsSaid() {
        String nonsense = publications.start("nonsense").id();
        awaitStep(nonsense, Step.FAILED);
        assertThat(now(nonsense).problem()).isEqualTo("There is no such model.");
        String withdrawn = publications.start("withdrawn").id();
        ready = Optional.empty();
        machine.mayEnd.release();
        awaitStep(withdrawn, Step.FAILED);
        assertThat(now(withdrawn).problem()).contains("withdrawn");
    }

    @Test
    void whatIsOverIsForgottenAndWhatIsNotIsBounded() {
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
        await().until(() -> now(id).step() == step);
    }

    private Publication now(String id) {
        return publications.all().stream()
                .filter(one -> one.id().equals(id))
                .findFirst()
                .orElseThrow();
    }
}
