package coop.sahkar.coordinator.gateway.tls;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.coordinator.gateway.core.CertificateSource.Acme;
import coop.sahkar.testing.ManualTime;
import java.net.URI;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;
import org.shredzone.acme4j.Problem;
import org.shredzone.acme4j.exception.AcmeException;
import org.shredzone.acme4j.exception.AcmeRateLimitedException;
import org.shredzone.acme4j.exception.AcmeServerException;
import org.shredzone.acme4j.toolbox.JSONBuilder;

class AcmeFailureTest {
    private static final Instant NOW = ManualTime.START;
    private static final Acme CONFIG =
            new Acme("pool.test", URI.create("https://ca.test/dir"), null, null, Path.of("acme"));

    private static Problem problem(String type, String detail) throws Exception {
        return new Problem(
                new JSONBuilder()
                        .put("type", "urn:ietf:params:acme:error:" + type)
                        .put("detail", detail)
                        .toJSON(),
                CONFIG.directory().toURL());
    }

    private static Duration backoff(Exception cause, int earlierFailures) {
        return Duration.between(
                NOW, AcmeFailure.of(cause, CONFIG, List.of(), earlierFailures, NOW).retryAt());
    }

    @Test
    void theBackoffGrowsToSixHours() {
        assertThat(
                        IntStream.range(0, 7)
                                .mapToObj(n -> backoff(new AcmeException("down"), n).toMinutes()))
                .containsExactly(1L, 5L, 15L, 60L, 180L, 360L, 360L);
    }

    @Test
    void aRateLimitIsRespectedForUpToAWeek() throws Exception {
        Problem limit = problem("rateLimited", "too many certificates");
        assertThat(
                        backoff(
                                new AcmeRateLimitedException(
                                        limit, NOW.plus(Duration.ofDays(2)), List.of()),
                                0))
                .hasDays(2);
        assertThat(
                        backoff(
                                new AcmeRateLimitedException(
                                        limit, NOW.plus(Duration.ofDays(99)), List.of()),
                                0))
                .hasDays(7);
        assertThat(backoff(new AcmeRateLimitedException(limit, null, List.of()), 0)).hasHours(6);
    }

    @Test
    void aFailedValidationNamesAnAbsentCoordinator() throws Exception {
        Exception cause = new AcmeServerException(problem("connection", "refused"));
        assertThat(AcmeFailure.of(cause, CONFIG, List.of("c2.test:443"), 0, NOW).message())
                .contains("no coordinator responded at c2.test:443");
    }

    @Test
    void theMessageIsOneLineWithTheReasonAndTheRemedy() throws Exception {
        Exception cause = new AcmeServerException(problem("dns", "NXDOMAIN\nlooking up A."));
        assertThat(AcmeFailure.of(cause, CONFIG, List.of(), 0, NOW).message())
                .startsWith(
                        "Cannot get a certificate for pool.test from ca.test: NXDOMAIN looking up A. Create a DNS record");
    }
}
