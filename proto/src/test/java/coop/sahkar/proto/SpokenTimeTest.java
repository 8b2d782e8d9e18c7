package coop.sahkar.proto;

import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class SpokenTimeTest {
    @ParameterizedTest
    @CsvSource({
        "604800, 7 days",
        "86400, 1 day",
        "90000, 25 hours",
        "172801, 2 days",
        "3600, 1 hour",
        "5400, 90 minutes",
        "60, 1 minute",
        "90, 90 s",
        "5, 5 s",
        "0, 0 s"
    })
    void formatsHumanReadableDurations(long seconds, String expected) {
        assertThat(SpokenTime.of(seconds * 1_000)).isEqualTo(expected);
    }
}
