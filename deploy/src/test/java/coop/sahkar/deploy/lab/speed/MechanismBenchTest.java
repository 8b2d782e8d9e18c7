package coop.sahkar.deploy.lab.speed;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.deploy.lab.speed.MechanismBench.Comparison;
import org.junit.jupiter.api.Test;

class MechanismBenchTest {

    @Test
    void logsThatFitInMemoryNeedNoDisk() {
        Comparison recomputed = MechanismBench.logOnDisk(256);

        assertThat(recomputed.with()).isZero();
        assertThat(recomputed.without()).isZero();
    }

    @Test
    void largerLogsAreReplayedOnlyWithADisk() {
        Comparison recomputed = MechanismBench.logOnDisk(576);

        assertThat(recomputed.with()).isZero();
        assertThat(recomputed.without()).isEqualTo(8 * 2048);
    }
}
