package coop.sahkar.worker.agent.config;

import static org.assertj.core.api.Assertions.assertThat;

import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class WorkerOptionsTest {
    private static final long GB = 1_000_000_000L;

    private static WorkerOptions.Builder lending(long memoryGb) {
        return WorkerOptions.builder(Path.of("data"), List.of("localhost:7311"), Machine.read())
                .memoryBytes(memoryGb * GB);
    }

    @ParameterizedTest
    @CsvSource({
        "8, 0, 1000, 50",
        "64, 0, 1000, 128",
        "64, 24, 1000, 176",
        "64, 0, 100, 70",
        "64, 0, 40, 50"
    })
    void theDefaultDiskFollowsTheLentMemory(long memory, long gpu, long available, long expected) {
        assertThat(lending(memory).build().diskLimitBytes(gpu * GB, available * GB))
                .isEqualTo(expected * GB);
    }

    @Test
    void aGivenDiskLimitIsKept() {
        assertThat(lending(64).diskBytes(GB).build().diskLimitBytes(0, 1000 * GB)).isEqualTo(GB);
    }
}
