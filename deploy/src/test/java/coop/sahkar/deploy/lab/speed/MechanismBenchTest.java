package coop.sahkar.deploy.lab.speed;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.deploy.lab.speed.MechanismBench.Comparison;
import coop.sahkar.model.gguf.ModelSizes;
import coop.sahkar.proto.Cuts;
import coop.sahkar.proto.ShardBuffers;
import coop.sahkar.proto.memory.ModelFootprint;
import java.util.Collections;
import org.junit.jupiter.api.Test;

class MechanismBenchTest {
    private static final long MB = 1_000_000;

    @Test
    void localSearchRaisesThePlannedThroughput() {
        int layers = 6;
        ModelSizes sizes =
                new ModelSizes(
                        new ModelFootprint(
                                Collections.nCopies(layers, 300 * MB),
                                100 * MB,
                                100 * MB,
                                true,
                                0,
                                8192,
                                new ShardBuffers(2048, 49_152, 32)),
                        new Cuts(layers, 1));

        Comparison throughput = MechanismBench.localSearch(sizes);

        assertThat(throughput.without()).isPositive().isLessThan(throughput.with());
    }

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
