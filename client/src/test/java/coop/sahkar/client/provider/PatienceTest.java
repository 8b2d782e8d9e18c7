package coop.sahkar.client.provider;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.proto.time.Time;
import java.time.Duration;
import org.junit.jupiter.api.Test;

class PatienceTest {
    @Test
    void theDefaultFactorChangesNothing() {
        assertThat(Patience.DEFAULT.stretched(Time.system())).isEqualTo(Patience.DEFAULT);
    }

    @Test
    void theLargestFactorDoesNotOverflow() {
        Patience timeouts =
                new Patience(Duration.ofSeconds(5), Duration.ofDays(200), Patience.FOREVER);
        assertThat(timeouts.stretched(Time.system(Time.MAX_TIMEOUT_FACTOR)))
                .isEqualTo(
                        new Patience(
                                Duration.ofSeconds(5_000), Patience.FOREVER, Patience.FOREVER));
    }
}
