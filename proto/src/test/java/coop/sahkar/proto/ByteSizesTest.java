package coop.sahkar.proto;

import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class ByteSizesTest {
    @ParameterizedTest
    @CsvSource({
        "0, 0 B, 0 B",
        "1023, 1023 B, 1023 B",
        "1024, 1.0 KiB, 1.0 KiB",
        "1025, 1.0 KiB, 1.1 KiB",
        "1048575, 1.0 MiB, 1.0 MiB",
        "4294967296, 4.0 GiB, 4.0 GiB",
        "4000000000, 3.7 GiB, 3.8 GiB",
        "-1572864, -1.5 MiB, -1.5 MiB",
        "9223372036854775807, 8.0 EiB, 8.0 EiB"
    })
    void usesBinaryUnits(long bytes, String nearest, String roundedUp) {
        assertThat(ByteSizes.format(bytes)).isEqualTo(nearest);
        assertThat(ByteSizes.formatRoundedUp(bytes)).isEqualTo(roundedUp);
    }
}
