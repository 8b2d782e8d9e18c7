package coop.sahkar.coordinator.gateway.completion;

import com.linecorp.armeria.common.HttpHeadersBuilder;
import com.linecorp.armeria.common.HttpResponse;
import coop.sahkar.coordinator.limits.Budget;
import coop.sahkar.coordinator.limits.LimitDecision;
import java.util.List;

/**
 * OpenAI's {@code x-ratelimit-*} headers, which report what remains of the caller's limits. Headers
 * for limits that do not apply are omitted.
 */
public record RateLimitHeaders(LimitDecision verdict) {
    static final RateLimitHeaders NONE =
            new RateLimitHeaders(new LimitDecision.Granted(Budget.NONE, Budget.NONE));

    private static final String REQUESTS = "requests";
    private static final String TOKENS = "tokens";
    private static final int SECOND = 1_000;
    private static final int MINUTE = 60 * SECOND;
    private static final int HOUR = 60 * MINUTE;

    /** Tells SDKs not to retry automatically once the daily limit is reached. */
    public static final String SHOULD_RETRY = "x-should-retry";

    /** All header names, to expose through CORS. */
    public static final List<String> NAMES =
            List.of(
                    limitHeader(REQUESTS),
                    remainingHeader(REQUESTS),
                    resetHeader(REQUESTS),
                    limitHeader(TOKENS),
                    remainingHeader(TOKENS),
                    resetHeader(TOKENS));

    /** Returns the response with these headers added. */
    public HttpResponse applyTo(HttpResponse response) {
        boolean unlimited =
                verdict instanceof LimitDecision.Granted
                        && !verdict.requests().isLimited()
                        && !verdict.tokens().isLimited();
        return unlimited
                ? response
                : response.mapHeaders(headers -> headers.withMutations(this::addTo));
    }

    private void addTo(HttpHeadersBuilder headers) {
        add(headers, REQUESTS, verdict.requests());
        add(headers, TOKENS, verdict.tokens());
        if (verdict instanceof LimitDecision.Refused refused && refused.limit().isDaily()) {
            headers.set(SHOULD_RETRY, "false");
        }
    }

    private static void add(HttpHeadersBuilder headers, String resource, Budget budget) {
        if (budget.isLimited()) {
            headers.setLong(limitHeader(resource), budget.limit());
            headers.setLong(remainingHeader(resource), budget.remaining());
            headers.set(resetHeader(resource), formatDuration(budget.resetMillis()));
        }
    }

    /** Formats a duration such as 350ms, 12s, 6m0s or 1h2m3s, rounding up. */
    static String formatDuration(long millis) {
        if (millis < SECOND) {
            return millis + "ms";
        }
        long rounded = (millis + SECOND - 1) / SECOND * SECOND;
        String seconds = rounded % MINUTE / SECOND + "s";
        if (rounded < MINUTE) {
            return seconds;
        }
        String minutes = rounded % HOUR / MINUTE + "m" + seconds;
        return rounded < HOUR ? minutes : rounded / HOUR + "h" + minutes;
    }

    private static String limitHeader(String resource) {
        return "x-ratelimit-limit-" + resource;
    }

    private static String remainingHeader(String resource) {
        return "x-ratelimit-remaining-" + resource;
    }

    private static String resetHeader(String resource) {
        return "x-ratelimit-reset-" + resource;
    }
}
