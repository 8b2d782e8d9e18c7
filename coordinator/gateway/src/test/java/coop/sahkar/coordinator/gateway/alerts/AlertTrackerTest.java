package coop.sahkar.coordinator.gateway.alerts;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.coordinator.common.HmacSecret;
import coop.sahkar.coordinator.gateway.page.PageVisibility;
import coop.sahkar.coordinator.gateway.page.WorkerPseudonyms;
import coop.sahkar.proto.MarkedText;
import coop.sahkar.proto.Wire;
import coop.sahkar.proto.v1.ModelState;
import coop.sahkar.proto.v1.PoolStatus;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;

class AlertTrackerTest {
    private static final long MINUTE = 60_000;
    private static final long START = Instant.parse("2030-01-07T22:00:00Z").toEpochMilli();

    private long now = START;

    private static PoolStatus status(ModelState state) {
        MarkedText failure = MarkedText.format("Worker %s failed.", MarkedText.worker("w-1"));
        PoolStatus.Builder status = PoolStatus.newBuilder();
        status.addModelsBuilder()
                .setModelId("tiny@1")
                .setState(state)
                .setExplanation(failure.text())
                .addAllExplanationMentions(Wire.mentions(failure));
        status.addWorkersBuilder()
                .setPaused(true)
                .setResumesAtMillis(START + 540 * MINUTE)
                .getHelloBuilder()
                .setWorkerId("w-1")
                .setName("Kitchen")
                .setOwner("asha")
                .setMemoryBytes(1L << 30);
        return status.build();
    }

    /** Updates the tracker once a minute, and returns its messages. */
    private List<String> run(
            AlertTracker tracker,
            int minutes,
            ModelState state,
            Map<String, Instant> certificates) {
        List<String> messages = new ArrayList<>();
        for (int i = 0; i < minutes; i++, now += MINUTE) {
            tracker.update(status(state), List.of(), certificates, now).ifPresent(messages::add);
        }
        return messages;
    }

    private List<String> run(AlertTracker tracker, int minutes, ModelState state) {
        return run(tracker, minutes, state, Map.of());
    }

    private AlertTracker tracker(PageVisibility visibility) {
        WorkerPseudonyms pseudonyms = new WorkerPseudonyms(() -> new HmacSecret(new byte[] {1}));
        return new AlertTracker(visibility, pseudonyms, "https://pool.test", now);
    }

    @Test
    void anOutageAndItsEndAreReportedOnceAndAFlapIsNot() {
        AlertTracker tracker = tracker(PageVisibility.NAMES);
        for (int i = 0; i < 20; i++) {
            assertThat(run(tracker, 2, ModelState.MODEL_STATE_UNAVAILABLE)).isEmpty();
            assertThat(run(tracker, 1, ModelState.MODEL_STATE_ON_DEMAND)).isEmpty();
        }
        assertThat(run(tracker, 600, ModelState.MODEL_STATE_UNAVAILABLE))
                .containsExactly(
                        "tiny is down. Worker w-1 failed. Machine Kitchen (asha), which lends 1.0 GiB, is paused until Tue 07:00 UTC.");
        assertThat(run(tracker, 30, ModelState.MODEL_STATE_LOADING)).isEmpty();
        assertThat(run(tracker, 30, ModelState.MODEL_STATE_READY))
                .containsExactly("tiny is available again.");
    }

    @Test
    void messagesShowNoMoreThanVisitorsSee() {
        assertThat(
                        run(tracker(PageVisibility.POOL), 5, ModelState.MODEL_STATE_UNAVAILABLE)
                                .getFirst())
                .contains("tiny is down", "paused until Tue 07:00 UTC")
                .doesNotContain("w-1", "Kitchen", "asha");
        assertThat(
                        run(tracker(PageVisibility.NOTHING), 5, ModelState.MODEL_STATE_UNAVAILABLE)
                                .getFirst())
                .doesNotContain("tiny", "paused");
    }

    @Test
    void anExpiringCertificateIsReportedDailyInItsLastWeek() {
        Map<String, Instant> certificates =
                Map.of("The HTTPS certificate", Instant.ofEpochMilli(now).plus(Duration.ofDays(9)));
        AlertTracker tracker = tracker(PageVisibility.POOL);
        assertThat(run(tracker, 2 * 24 * 60, ModelState.MODEL_STATE_READY, certificates)).isEmpty();
        assertThat(run(tracker, 3 * 24 * 60, ModelState.MODEL_STATE_READY, certificates))
                .hasSize(3)
                .allMatch(text -> text.startsWith("The HTTPS certificate expires at 2030-01-16"));
    }

    @Test
    void aModelThatNeverRanIsNotDown() {
        AlertTracker tracker = tracker(PageVisibility.NAMES);
        PoolStatus.Builder status = status(ModelState.MODEL_STATE_UNAVAILABLE).toBuilder();
        status.getModelsBuilder(0).setFirstLoad(true);
        for (int i = 0; i < 10; i++, now += MINUTE) {
            assertThat(tracker.update(status.build(), List.of(), Map.of(), now)).isEmpty();
        }
    }

    @Test
    void aDisputeAndAQuarantineAreEachReportedOnce() {
        AlertTracker tracker = tracker(PageVisibility.POOL);
        PoolStatus.Builder status = status(ModelState.MODEL_STATE_READY).toBuilder();
        status.getWorkersBuilder(0).getChecksBuilder().setDispute("a witness found a difference");
        List<String> messages = new ArrayList<>();
        for (int i = 0; i < 20; i++, now += MINUTE) {
            status.getWorkersBuilder(0).setQuarantined(i >= 10);
            tracker.update(status.build(), List.of(), Map.of(), now).ifPresent(messages::add);
        }
        assertThat(messages)
                .extracting(message -> message.split("[,;]", 2)[0])
                .containsExactly(
                        "A worker may compute wrong results",
                        "A worker is quarantined for wrong results");
    }
}
