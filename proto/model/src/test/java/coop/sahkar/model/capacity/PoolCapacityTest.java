package coop.sahkar.model.capacity;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import coop.sahkar.model.gguf.MetadataBuilder;
import coop.sahkar.proto.ModelDefaults;
import coop.sahkar.proto.v1.PoolStatus;
import coop.sahkar.proto.v1.WorkerStatus;
import java.util.Arrays;
import java.util.List;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;

class PoolCapacityTest {
    private static final long GIB = 1L << 30;

    private final PoolStatus.Builder status = PoolStatus.newBuilder();

    private WorkerStatus.Builder worker(long gib) {
        WorkerStatus.Builder worker = status.addWorkersBuilder().setPresent(true);
        worker.getHelloBuilder().setMemoryBytes(gib * GIB);
        return worker;
    }

    private int hours() {
        return new PoolCapacity(status.build()).hoursPerWeek(10 * GIB);
    }

    @Test
    void onlyPinnedModelsOfOtherNamesKeepTheirMemory() {
        worker(16);
        status.addModelsBuilder().setModelId("other@1").setNeededBytes(9 * GIB).setPinned(true);
        status.addModelsBuilder().setModelId("large@1").setNeededBytes(GIB).setPinned(true);
        status.addModelsBuilder().setModelId("idle@1").setNeededBytes(5 * GIB);
        assertThat(new PoolCapacity(status.build()).pinnedBytes("large")).isEqualTo(9 * GIB);
        status.getWorkersBuilder(0).getHelloBuilder().setMemoryBytes(8 * GIB);
        assertThat(new PoolCapacity(status.build()).pinnedBytes("large")).isEqualTo(8 * GIB);
    }

    @Test
    void hoursCountPausedDonorsButNotThoseWhoLeft() {
        byte[] mondayMorning = new byte[21];
        mondayMorning[0] = (byte) 0xff;
        worker(6);
        worker(6).setPresent(false);
        assertThat(hours()).isZero();
        worker(6)
                .setPresent(false)
                .setPaused(true)
                .getTermsBuilder()
                .setOpenHours(ByteString.copyFrom(mondayMorning));
        assertThat(hours()).isEqualTo(8);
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
        ModelCard card = ModelCard.of(metadata);
        assertThat(card.licence()).isEqualTo("mit");
        assertThat(card.sampling()).hasToString("temperature=0.6 top_k=20");
        assertThat(ModelCard.of(Arrays.copyOf(metadata, metadata.length - 1)))
                .isEqualTo(new ModelCard("", ModelDefaults.NONE, List.of()));
    }

    @Test
    void aModelCardReadsEveryKeyOfLlamaServerAndNamesThoseThatCannotApply() {
        ModelCard card =
                ModelCard.of(
                        new MetadataBuilder()
                                .text("general.sampling.temp", "0.25")
                                .f32("general.sampling.top_k", 20)
                                .f32("general.sampling.top_p", Double.NaN)
                                .u32s("general.sampling.min_p", IntStream.of(1))
                                .f32("general.sampling.xtc_probability", 0.5)
                                .f32("general.sampling.xtc_threshold", 7)
                                .f32("general.sampling.penalty_repeat", 1.05)
                                .text("general.sampling.sequence", "Temp;adaptive_p;topk;top-k")
                                .u32("general.sampling.mirostat", 2)
                                .build());

        assertThat(card.sampling())
                .hasToString(
                        "temperature=0.25 top_k=20 repetition_penalty=1.05 penalty_window=64"
                                + " xtc_probability=0.5 samplers=temperature;top_k");
        assertThat(card.unapplied())
                .map(line -> line.replaceAll(".*general\\.sampling\\.(\\w+).*", "$1"))
                .containsExactly("top_p", "min_p", "xtc_threshold", "sequence", "mirostat");
    }

    @Test
    void aPenaltyWindowOfZeroInAFileTurnsItsPenaltyOff() {
        ModelCard card =
                ModelCard.of(
                        new MetadataBuilder()
                                .f32("general.sampling.penalty_repeat", 1.05)
                                .u32("general.sampling.penalty_last_n", 0)
                                .u32("general.sampling.mirostat", 0)
                                .build());

        assertThat(card.sampling().isEmpty()).isTrue();
        assertThat(card.unapplied()).isEmpty();
    }
}
