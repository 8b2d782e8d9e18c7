package coop.sahkar.governance;

/**
 * How a pool introduces itself to visitors. Each value is one line of text, and may be empty.
 *
 * @param name the display name
 * @param description what the pool is for
 * @param contact how to reach its operators
 * @param terms what users and donors accept by signing up
 */
public record PoolProfile(String name, String description, String contact, String terms) {
    public static final PoolProfile EMPTY = new PoolProfile("", "", "", "");

    public static final int MAX_NAME_CHARS = 80;

    /** Short enough to fit in a proposal. */
    public static final int MAX_TEXT_CHARS = 230;

    public static final int MAX_TERMS_CHARS = 2000;

    /** No control characters, line separators or bidirectional overrides. */
    private static final String ONE_LINE =
            "[^\\x00-\\x1F\\x7F-\\x9F\\u2028-\\u202E\\u2066-\\u2069]*";

    /**
     * Validates the values.
     *
     * @throws IllegalArgumentException naming the invalid setting
     */
    public PoolProfile {
        check("name", name, MAX_NAME_CHARS);
        check("description", description, MAX_TEXT_CHARS);
        check("contact", contact, MAX_TEXT_CHARS);
        check("terms", terms, MAX_TERMS_CHARS);
    }

    public PoolProfile withName(String value) {
        return new PoolProfile(value, description, contact, terms);
    }

    public PoolProfile withDescription(String value) {
        return new PoolProfile(name, value, contact, terms);
    }

    public PoolProfile withContact(String value) {
        return new PoolProfile(name, description, value, terms);
    }

    public PoolProfile withTerms(String value) {
        return new PoolProfile(name, description, contact, value);
    }

    /** True if the text can be shown as it is, in a page or on a terminal. */
    public static boolean isOneLine(String text, int maxChars) {
        return text.length() <= maxChars && text.matches(ONE_LINE);
    }

    private static void check(String setting, String value, int maxChars) {
        if (!isOneLine(value, maxChars)) {
            throw new IllegalArgumentException(
                    "about.%s is one line of at most %s characters".formatted(setting, maxChars));
        }
    }
}
