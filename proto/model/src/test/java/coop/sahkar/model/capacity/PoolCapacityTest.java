package coop.sahkar.model.capacity;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import coop.sahkar.model.gguf.MetadataBuilder;
import coop.sahkar.proto.v1.PoolStatus;
import coop.sahkar.proto.v1.WorkerStatus;
import java.util.Arrays;
import java.util.Map;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;

class PoolCapacityTest {
    private static final long GIB = 1L << 30;
    private static final ModelSize TEN_GIB = new ModelSize(10 * GIB, GIB, 8 * GIB);

    private final PoolStatus.Builder status = PoolStatus.newBuilder();

    private WorkerStatus.Builder worker(long gib) {
        WorkerStatus.Builder worker = status.addWorkersBuilder().setPresent(true);
        worker.getHelloBuilder().setMemoryBytes(gib * GIB).setDecodeBytesPerSecond(16 * GIB);
        return worker;
    }

    private Fit fit() {
        return new PoolCapacity(status.build()).fit("model", TEN_GIB);
    }

    @Test
    void aSpareMeansThatTheLargestMachineMayLeave() {
        worker(6);
        assertThat(fit().verdict()).isEqualTo("needs 4.0 GiB more");
        worker(12);
        assertThat(fit().verdict()).isEqualTo("fits");
        worker(4);
        assertThat(fit().verdict()).isEqualTo("fits with a spare");
    }

    @Test
    void theSpeedCountsWeightsAndLinks() {
        worker(12);
        assertThat(fit().tokensPerSecond()).isEqualTo(2);
        status.clearWorkers();
        worker(5).addLatenciesBuilder().setMicros(250_000);
        worker(5);
        assertThat(fit().tokensPerSecond()).isEqualTo(1);
    }

    @Test
    void hoursCountPausedDonorsButNotThoseWhoLeft() {
        byte[] mondayMorning = new byte[21];
        mondayMorning[0] = (byte) 0xff;
        worker(6);
        worker(6).setPresent(false);
        assertThat(fit().hoursPerWeek()).isZero();
        worker(6)
                .setPresent(false)
                .setPaused(true)
                .getTermsBuilder()
                .setOpenHours(ByteString.copyFrom(mondayMorning));
        assertThat(fit().hoursPerWeek()).isEqualTo(8);
    }

    @Test
    void aModelCardHasTheLicenceAndSamplingOfIntactMetadata() {
        byte[] metadata =
                new MetadataBuilder()
                        .u32s("general.layers", IntStream.of(1, 2))
                        .text("general.license", "mit")
                        .f32("general.sampling.temp", 0.6)
                        .f32("general.sampling.min_p", -1)
                        .u32("general.sampling.top_k", 20)
                        .build()
                        .encoded();
        assertThat(ModelCard.of(metadata))
                .isEqualTo(new ModelCard("mit", Map.of("temperature", 0.6, "top_k", 20.0)));
        assertThat(ModelCard.of(Arrays.copyOf(metadata, metadata.length - 1)))
                .isEqualTo(new ModelCard("", Map.of()));
    }
}
