package coop.sahkar.coordinator.gateway.image;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.coordinator.gateway.core.GatewayLimits;
import coop.sahkar.proto.Limits;
import java.util.Arrays;
import java.util.Random;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class ImageWindowTest {
    private static final int TURNS = 1000;

    private static int start(int[] bytes, int count, int pixels, int firstUnseen) {
        ImageWindow window = new ImageWindow(count);
        int next = count - 1;
        while (next >= 0 && window.add(pixels, bytes[next])) {
            next--;
        }
        return window.start(firstUnseen);
    }

    /** Icons reach the limit on images, screenshots that on bytes, and photos that on pixels. */
    @ParameterizedTest
    @CsvSource({"1024, 500, 50, 30", "2073600, 1400000, 6, 130", "12000000, 100000, 20, 65"})
    void theStartOfAGrowingChatMovesRarelyAndOnlyForward(
            int pixels, int meanBytes, int minKept, int maxMoves) {
        int[] bytes = new Random(1).ints(TURNS, meanBytes / 2, meanBytes * 3 / 2).toArray();
        int previous = 0;
        int moves = 0;
        for (int count = 1; count <= TURNS; count++) {
            int start = start(bytes, count, pixels, count - 1);
            assertThat(start).isGreaterThanOrEqualTo(previous);
            assertThat(count - start).isBetween(Math.min(count, minKept), Limits.MAX_IMAGES);
            assertThat((long) pixels * (count - start))
                    .isLessThanOrEqualTo(GatewayLimits.MAX_REQUEST_PIXELS);
            assertThat(Arrays.stream(bytes, start, count).sum())
                    .isLessThanOrEqualTo(GatewayLimits.MAX_DECODED_IMAGE_BYTES);
            moves += start == previous ? 0 : 1;
            previous = start;
        }
        assertThat(moves).isBetween(1, maxMoves);
    }

    @Test
    void imagesThatTheModelHasNotSeenAreDroppedOnlyForTheLimits() {
        int[] bytes = new int[120];
        assertThat(start(bytes, 100, 1, 99)).isZero();
        assertThat(start(bytes, 120, 1, 119)).isEqualTo(64);
        assertThat(start(bytes, 120, 1, 30)).isEqualTo(24);
        assertThat(start(bytes, 120, 1, 0)).isEqualTo(20);
    }
}
