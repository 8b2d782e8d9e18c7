package coop.sahkar.coordinator.audit;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import coop.sahkar.testing.ManualTime;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import org.junit.jupiter.api.Test;

class ModelFaultsTest {
    @Test
    void aProbeClearsModelsThatRespondOrWereWithdrawn() {
        List<String> probed = new CopyOnWriteArrayList<>();
        try (ManualTime time = new ManualTime();
                ModelFaults faults = new ModelFaults(id -> !id.equals("withdrawn"), time)) {
            faults.start(modelId -> {
                probed.add(modelId);
                return modelId.equals("healthy");
            });
            List.of("healthy", "broken", "withdrawn").forEach(id -> faults.record(id, "NaN"));
            time.advance(Duration.ofSeconds(ModelFaults.PROBE_INTERVAL_SECONDS));
            await().until(() -> probed.size() == 2 && faults.cause("healthy").isEmpty());
            assertThat(probed).containsExactlyInAnyOrder("healthy", "broken");
            assertThat(faults.cause("broken")).isEqualTo("NaN");
            assertThat(faults.cause("withdrawn")).isEmpty();
        }
    }
}
