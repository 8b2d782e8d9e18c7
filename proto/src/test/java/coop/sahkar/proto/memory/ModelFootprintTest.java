package coop.sahkar.proto.memory;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.proto.ShardBuffers;
import coop.sahkar.proto.Span;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class ModelFootprintTest {
    private static final long KV = 4096;
    private static final long STATE = 32 << 20;
    private static final Span FIRST = new Span(0, 1);
    private static final Span BOTH = new Span(0, 2);

    private static final ModelFootprint SLIDING =
            footprint(layers(KV, KV), layers(0, 0), new WindowProfile(1024, layers(KV, 0)));
    private static final ModelFootprint HYBRID =
            footprint(layers(0, KV), layers(STATE, 0), WindowProfile.NONE);

    private static LayerBytes layers(long first, long second) {
        return new LayerBytes(List.of(first, second));
    }

    private static ModelFootprint footprint(
            LayerBytes kv, LayerBytes states, WindowProfile window) {
        MemoryProfile profile =
                new MemoryProfile(
                        kv,
                        states,
                        true,
                        0,
                        0,
                        false,
                        ProjectorProfile.NONE,
                        0,
                        MtpProfile.NONE,
                        window);
        return new ModelFootprint(
                layers(1, 1), 1, 0, 1, true, 0, 0, ShardBuffers.of(64, 512, 1), profile);
    }

    @Test
    void aSlidingWindowDoesNotGrowWithTheContext() {
        long bytes = SLIDING.cacheBytes(FIRST, 131_072, KvMode.F16);

        assertThat(bytes).isBetween(SLIDING.maxSequences(131_072) * 1024L * KV, 257L << 20);
        assertThat(SLIDING.cacheBytes(FIRST, 262_144, KvMode.F16)).isEqualTo(bytes);
        assertThat(SLIDING.cacheBytes(FIRST, 2048, KvMode.F16)).isEqualTo(2048 * KV);
    }

    @Test
    void aWorkerWithoutFlashAttentionIsPlannedWithItsWholeCaches() {
        int cells = 1 << 20;
        assertThat(SLIDING.cacheBytes(BOTH, cells, KvMode.LEGACY)).isEqualTo(2 * KV * cells);
        assertThat(HYBRID.cacheBytes(FIRST, cells, KvMode.LEGACY)).isEqualTo(KV * cells);
    }

    @ParameterizedTest
    @CsvSource({"4096, 1", "65536, 2", "262144, 4", "1048576, 5"})
    void aHybridsSessionsFollowFromItsCache(int cells, int sessions) {
        assertThat(HYBRID.maxSequences(cells)).isEqualTo(sessions);
        assertThat(HYBRID.cacheBytes(FIRST, cells, KvMode.F16)).isEqualTo(sessions * 3L * STATE);
    }
}
