package coop.sahkar.proto;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.within;

import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.FloatBuffer;
import java.util.Random;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class Q8BlocksTest {
    private static final int WIDTH = 128;

    private static ByteBuffer f32(float[] values) {
        ByteBuffer bytes =
                ByteBuffer.allocate(values.length * Float.BYTES).order(ByteOrder.LITTLE_ENDIAN);
        bytes.asFloatBuffer().put(values);
        return bytes;
    }

    @ParameterizedTest
    @ValueSource(floats = {0, 1e-30f, 1, 1e6f, 1e30f})
    void anOutlierCostsItsNeighboursNoPrecision(float scale) {
        Random random = new Random(1);
        float[] values = new float[WIDTH];
        for (int i = 0; i < WIDTH; i++) {
            values[i] = scale * (2 * random.nextFloat() - 1);
        }
        values[70] = -100_000 * scale;

        ByteBuffer encoded = HiddenStates.encode(f32(values), HiddenCodec.Q8);
        FloatBuffer decoded =
                HiddenStates.toF32(encoded, HiddenCodec.Q8)
                        .order(ByteOrder.LITTLE_ENDIAN)
                        .asFloatBuffer();

        assertThat(encoded.remaining())
                .isEqualTo(140)
                .isEqualTo(HiddenStates.bytes(HiddenCodec.Q8, 1, WIDTH));
        for (int i = 0; i < WIDTH; i++) {
            assertThat(decoded.get(i))
                    .isCloseTo(values[i], within(i == 70 ? 4 * scale : scale / 250));
        }
    }

    @Test
    void rowsThatItCannotRepresentUseAWiderCodec() {
        float[] values = new float[WIDTH];
        assertThat(HiddenStates.codecFor(f32(values), 2, HiddenCodec.Q8)).isEqualTo(HiddenCodec.Q8);
        assertThat(HiddenStates.codecFor(f32(values), 4, HiddenCodec.Q8))
                .as("half a block")
                .isEqualTo(HiddenCodec.F16);
        values[3] = Float.NaN;
        assertThat(HiddenStates.codecFor(f32(values), 2, HiddenCodec.Q8))
                .isEqualTo(HiddenCodec.F32);
    }
}
