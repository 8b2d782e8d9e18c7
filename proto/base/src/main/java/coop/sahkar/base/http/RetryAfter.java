package coop.sahkar.base.http;

import java.net.http.HttpHeaders;
import java.time.DateTimeException;
import java.time.Duration;
import java.time.Instant;
import java.time.format.DateTimeFormatter;
import java.util.Optional;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/** Parses the {@code Retry-After} and {@code RateLimit} headers. */
public final class RetryAfter {
    /** Longer delays are capped. Hugging Face's rate limit window is five minutes. */
    static final Duration MAX_DELAY = Duration.ofMinutes(10);

    /** Matches {@code "api";r=0;t=55}: no requests remain, and the quota resets in 55 seconds. */
    private static final Pattern QUOTA_EXHAUSTED =
            Pattern.compile("r\\s*=\\s*0\\s*;\\s*t\\s*=\\s*(\\d{1,9})");

    private RetryAfter() {}

    /**
     * Returns the delay requested by {@code Retry-After} or by Hugging Face's {@code RateLimit}
     * header; zero if none.
     */
    public static Duration parse(HttpHeaders headers, Instant now) {
        Duration delay =
                headers.firstValue("Retry-After")
                        .flatMap(value -> parseRetryAfter(value.strip(), now))
                        .or(() ->
                                headers.firstValue("RateLimit").flatMap(RetryAfter::parseRateLimit))
                        .orElse(Duration.ZERO);
        if (delay.isNegative()) {
            return Duration.ZERO;
        }
        return delay.compareTo(MAX_DELAY) > 0 ? MAX_DELAY : delay;
    }

    private static Optional<Duration> parseRetryAfter(String value, Instant now) {
        if (value.matches("\\d{1,9}")) {
            return Optional.of(Duration.ofSeconds(Long.parseLong(value)));
        }
        try {
            Instant retryAt = Instant.from(DateTimeFormatter.RFC_1123_DATE_TIME.parse(value));
            return Optional.of(Duration.between(now, retryAt));
        } catch (DateTimeException e) {
            return Optional.empty();
        }
    }

    private static Optional<Duration> parseRateLimit(String value) {
        Matcher matcher = QUOTA_EXHAUSTED.matcher(value);
        return matcher.find()
                ? Optional.of(Duration.ofSeconds(Long.parseLong(matcher.group(1)) + 1))
                : Optional.empty();
    }
}
