package coop.sahkar.model.capacity;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import coop.sahkar.proto.v1.PoolStatus;
import coop.sahkar.proto.v1.WorkerStatus;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.charset.StandardCharsets;
import java.util.Map;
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
    void aModelCardIsReadPastArraysAndUpToDamage() {
        ByteBuffer metadata = ByteBuffer.allocate(256).order(ByteOrder.LITTLE_ENDIAN);
        put(put(metadata, "general.tags").putInt(9).putInt(8).putLong(1), "chat");
        put(put(metadata, "general.license").putInt(8), "mit");
        put(metadata, "general.sampling.temp").putInt(6).putFloat(0.6f);
        put(metadata, "general.sampling.top_k").putInt(5).putInt(20).putLong(Long.MAX_VALUE);
        assertThat(ModelCard.of(metadata.flip()))
                .isEqualTo(new ModelCard("mit", Map.of("temperature", 0.6, "top_k", 20.0)));
    }

    private static ByteBuffer put(ByteBuffer out, String text) {
        return out.putLong(text.length()).put(text.getBytes(StandardCharsets.US_ASCII));
    }
}
