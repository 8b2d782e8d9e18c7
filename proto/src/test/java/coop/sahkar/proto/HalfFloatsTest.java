package coop.sahkar.proto;

import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.api.Test;

/** What is computed here on older Java is what newer Java computes by itself. */
class HalfFloatsTest {

    @Test
    void everyHalfIsWidenedAlikeAndComesBack() {
        for (int bits = 0; bits <= 0xffff; bits++) {
            short half = (short) bits;
            float wide = HalfFloats.float16ToFloat(half);
            assertThat(Float.compare(wide, Float.float16ToFloat(half)))
                    .as("half %x", bits)
                    .isZero();
            if (!Float.isNaN(wide)) {
                assertThat(HalfFloats.floatToFloat16(wide)).isEqualTo(half);
            }
        }
    }

    /** The floats round the middle between two halves, where rounding is decided. */
    @Test
    void roundingIsAlike() {
        for (int bits = 0; bits < 0x7c00; bits++) {
            float middle =
                    (Float.float16ToFloat((short) bits) + Float.float16ToFloat((short) (bits + 1)))
                            / 2;
            float tie = Float.isInfinite(middle) ? 65_520 : middle;
            for (float near : new float[] {Math.nextDown(tie), tie, Math.nextUp(tie), -tie}) {
                assertThat(HalfFloats.floatToFloat16(near)).isEqualTo(Float.floatToFloat16(near));
            }
        }
        assertThat(HalfFloats.floatToFloat16(Float.MAX_VALUE)).isEqualTo((short) 0x7c00);
        assertThat(HalfFloats.floatToFloat16(Float.NaN)).isEqualTo(Float.floatToFloat16(Float.NaN));
    }
}
