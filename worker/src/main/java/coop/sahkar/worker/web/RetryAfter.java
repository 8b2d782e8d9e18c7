package coop.sahkar.worker.web;

import java.net.http.HttpHeaders;
import java.time.DateTimeException;
import java.time.Duration;
import java.time.Instant;
import java.time.format.DateTimeFormatter;
import java.util.Optional;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/** How long a server asks to be left alone. */
public final class RetryAfter {
    /** The longest that is obeyed. The hub counts requests over five minutes. */
    static final Duration LONGEST = Duration.ofMinutes(10);

    /** {@code "api";r=0;t=55}: nothing remains, for so many seconds. */
    private static final Pattern USED_UP =
            Pattern.compile("r\\s*=\\s*0\\s*;\\s*t\\s*=\\s*(\\d{1,9})");

    private RetryAfter() {}

    /**
     * What the answer asks for, by {@code Retry-After} or, as the hub does, {@code RateLimit}; zero
     * if nothing.
     */
    public static Duration asked(HttpHeaders headers, Instant now) {
        Duration asked =
                headers.firstValue("Retry-After")
                        .flatMap(value -> retryAfter(value.strip(), now))
                        .or(() -> headers.firstValue("RateLimit").flatMap(RetryAfter::usedUp))
                        .orElse(Duration.ZERO);
        if (asked.isNegative()) {
            return Duration.ZERO;
        }
        return asked.compareTo(LONGEST) > 0 ? LONGEST : asked;
    }

    private static Optional<Duration> retryAfter(String value, Instant now) {
        if (value.matches("\\d{1,9}")) {
            return Optional.of(Duration.ofSeconds(Long.parseLong(value)));
        }
        try {
            Instant then = Instant.from(DateTimeFormatter.RFC_1123_DATE_TIME.parse(value));
            return Optional.of(Duration.between(now, then));
        } catch (DateTimeException e) {
            return Optional.empty();
        }
    }

    private static Optional<Duration> usedUp(String value) {
        Matcher matcher = USED_UP.matcher(value);
        return matcher.find()
                ? Optional.of(Duration.ofSeconds(Long.parseLong(matcher.group(1)) + 1))
                : Optional.empty();
    }
}
