package coop.sahkar.proto;

import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.api.Test;

/** The float16 conversions for older Java versions match the built-in ones of newer versions. */
class HalfFloatsTest {

    @Test
    void everyHalfWidensAsInTheJdkAndRoundTrips() {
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

    /** Tests the floats around the midpoint between adjacent halves, where rounding is decided. */
    @Test
    void roundingMatchesTheJdk() {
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
