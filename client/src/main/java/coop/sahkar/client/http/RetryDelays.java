package coop.sahkar.client.http;

import coop.sahkar.client.json.Json;
import java.time.DateTimeException;
import java.time.Duration;
import java.time.Instant;
import java.time.ZonedDateTime;
import java.time.format.DateTimeFormatter;
import java.util.List;
import java.util.Optional;
import java.util.function.Function;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * Parses retry delays from {@code Retry-After} and rate limit headers and from error bodies. Times
 * in the past and malformed numbers are ignored.
 */
final class RetryDelays {
    private static final Pattern DURATION_PART = Pattern.compile("(\\d+(?:\\.\\d+)?)(ms|h|m|s)");
    private static final Pattern DURATION = Pattern.compile("(?:\\d+(?:\\.\\d+)?(?:ms|h|m|s))+");
    private static final Pattern TRY_AGAIN_IN =
            Pattern.compile(
                    "(?:try again|retry) in ((?:\\d{1,9}(?:\\.\\d{1,9})?(?:ms|h|m|s)){1,4})\\b");
    private static final Pattern NUMBER = Pattern.compile("\\d{1,15}(?:\\.\\d{1,9})?");
    private static final List<String> LIMIT_TYPES = List.of("requests", "tokens");

    /**
     * Numbers from here on are Unix timestamps in seconds; from the next constant on, in
     * milliseconds.
     */
    private static final double MIN_EPOCH_SECONDS = 1e9;

    private static final double MIN_EPOCH_MILLIS = 1e12;

    private RetryDelays() {}

    /** Returns the retry delay of an error response, preferring the most specific header. */
    static Optional<Duration> fromError(
            Function<String, Optional<String>> header, Json body, Instant now) {
        return header.apply("retry-after-ms")
                .flatMap(RetryDelays::parseMillis)
                .or(() -> header.apply("retry-after").flatMap(text -> parseRetryAfter(text, now)))
                .or(() -> untilLimitReset(header, now))
                .or(() -> header.apply("x-ratelimit-reset").flatMap(text -> parseReset(text, now)))
                .or(() -> retryDelay(body))
                .or(() -> fromMessage(body.get("error").get("message").text()))
                .filter(delay -> delay.toNanos() > 0);
    }

    /**
     * Returns the time until all exhausted rate limits reset. Successful responses carry these
     * headers too.
     */
    static Optional<Duration> untilLimitReset(
            Function<String, Optional<String>> header, Instant now) {
        Optional<Duration> longest = Optional.empty();
        for (String limitType : LIMIT_TYPES) {
            for (String[] names : headerNames(limitType)) {
                boolean exhausted = header.apply(names[0]).filter("0"::equals).isPresent();
                Optional<Duration> delay =
                        exhausted
                                ? header.apply(names[1]).flatMap(text -> parseReset(text, now))
                                : Optional.empty();
                if (delay.isPresent()
                        && longest.filter(l -> l.compareTo(delay.get()) >= 0).isEmpty()) {
                    longest = delay;
                }
            }
        }
        return longest.filter(delay -> delay.toNanos() > 0);
    }

    private static List<String[]> headerNames(String limitType) {
        return List.of(
                new String[] {
                    "x-ratelimit-remaining-" + limitType, "x-ratelimit-reset-" + limitType
                },
                new String[] {
                    "anthropic-ratelimit-" + limitType + "-remaining",
                    "anthropic-ratelimit-" + limitType + "-reset"
                });
    }

    /**
     * Parses a duration ({@code 6m0s}, {@code 120ms}, {@code 2.5}), a Unix timestamp in s or ms, or
     * an RFC 3339 time.
     */
    static Optional<Duration> parseReset(String text, Instant now) {
        String trimmed = text.strip();
        if (NUMBER.matcher(trimmed).matches()) {
            double number = Double.parseDouble(trimmed);
            if (number >= MIN_EPOCH_MILLIS) {
                return Optional.of(Duration.between(now, Instant.ofEpochMilli((long) number)));
            }
            return Optional.of(
                    number >= MIN_EPOCH_SECONDS
                            ? Duration.between(now, Instant.ofEpochSecond((long) number))
                            : seconds(number));
        }
        if (trimmed.length() <= 40 && DURATION.matcher(trimmed).matches()) {
            return Optional.of(sumParts(DURATION_PART.matcher(trimmed)));
        }
        try {
            return Optional.of(Duration.between(now, Instant.parse(trimmed)));
        } catch (DateTimeException notATime) {
            return Optional.empty();
        }
    }

    private static Duration sumParts(Matcher part) {
        double seconds = 0;
        while (part.find()) {
            double number = Double.parseDouble(part.group(1));
            seconds +=
                    switch (part.group(2)) {
                        case "h" -> number * 3600;
                        case "m" -> number * 60;
                        case "ms" -> number / 1000;
                        default -> number;
                    };
        }
        return seconds(seconds);
    }

    private static Optional<Duration> parseMillis(String text) {
        return NUMBER.matcher(text.strip()).matches()
                ? Optional.of(seconds(Double.parseDouble(text.strip()) / 1000))
                : Optional.empty();
    }

    private static Optional<Duration> parseRetryAfter(String text, Instant now) {
        if (NUMBER.matcher(text.strip()).matches()) {
            return Optional.of(seconds(Double.parseDouble(text.strip())));
        }
        try {
            Instant at =
                    ZonedDateTime.parse(text.strip(), DateTimeFormatter.RFC_1123_DATE_TIME)
                            .toInstant();
            return Optional.of(Duration.between(now, at));
        } catch (DateTimeException notADate) {
            return Optional.empty();
        }
    }

    /** Reads Google's {@code RetryInfo} from the error details. */
    private static Optional<Duration> retryDelay(Json body) {
        return body.get("error").get("details").elements().stream()
                .map(detail -> detail.get("retryDelay").text())
                .filter(text -> text.length() <= 40 && DURATION.matcher(text).matches())
                .map(text -> sumParts(DURATION_PART.matcher(text)))
                .findFirst();
    }

    private static Optional<Duration> fromMessage(String message) {
        Matcher matcher = TRY_AGAIN_IN.matcher(message);
        return matcher.find()
                ? Optional.of(sumParts(DURATION_PART.matcher(matcher.group(1))))
                : Optional.empty();
    }

    private static Duration seconds(double seconds) {
        return Duration.ofMillis((long) Math.ceil(Math.min(seconds, 1e9) * 1000));
    }
}
