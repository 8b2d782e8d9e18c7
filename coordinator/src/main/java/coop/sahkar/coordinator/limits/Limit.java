package coop.sahkar.coordinator.limits;

/** The kinds of per-account limit that a request can exceed. */
public enum Limit {
    /** Requests in a sliding one-minute window. */
    REQUESTS_PER_MINUTE("requests per minute"),
    /** Embedding and rerank requests in a sliding one-minute window. */
    EMBEDDING_REQUESTS_PER_MINUTE("embedding and rerank requests per minute"),
    /** Tokens in a sliding one-minute window. */
    TOKENS_PER_MINUTE("tokens per minute"),
    /** Tokens from midnight to midnight (UTC). */
    TOKENS_PER_DAY("tokens per day"),
    /** Tokens of all guests and visitors together, from midnight to midnight (UTC). */
    GUEST_TOKENS_PER_DAY("tokens per day"),
    /** Generations in progress at the same time. */
    CONCURRENT_SESSIONS("concurrent requests");

    private final String label;

    Limit(String label) {
        this.label = label;
    }

    /** Returns the limit's unit as shown in error messages. */
    public String label() {
        return label;
    }

    /** True if the limit lasts until midnight, so that no request waits for it. */
    public boolean isDaily() {
        return this == TOKENS_PER_DAY || this == GUEST_TOKENS_PER_DAY;
    }
}
