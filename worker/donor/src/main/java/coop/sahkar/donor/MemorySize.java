package coop.sahkar.donor;

import coop.sahkar.governance.SettingParser;

/** Parses amounts of memory and disk space, as people type them. */
public final class MemorySize {
    private static final long MAX_BYTES = 1L << 50;

    /**
     * A small number without a unit is a mistake: a user who writes 8 means gigabytes, not bytes.
     */
    private static final String MISSING_UNIT = "[\\d.,]{1,5}";

    private MemorySize() {}

    /** Like {@link #parse}, and also accepts {@code 0}. */
    public static long parseOrZero(String text) {
        return text.strip().equals("0") ? 0 : parse(text);
    }

    /**
     * Returns the bytes of {@code 8G}, {@code 512M}, {@code 1.5GiB}, {@code 1,5 GB} or a number.
     *
     * @throws IllegalArgumentException with a user-facing message
     */
    public static long parse(String text) {
        long bytes =
                SettingParser.parseBytes(text)
                        .orElseThrow(() ->
                                new IllegalArgumentException(
                                        "'"
                                                + text
                                                + "' is not an amount of memory such as 8G or 512M"));
        if (bytes == 0) {
            throw new IllegalArgumentException(
                    "'" + text + "' is zero; specify an amount such as 8G");
        }
        String number = text.strip();
        if (number.matches(MISSING_UNIT)) {
            throw new IllegalArgumentException(
                    "'%s' has no unit; write %sG or %sM".formatted(text, number, number));
        }
        if (bytes > MAX_BYTES) {
            throw new IllegalArgumentException("'" + text + "' is not between 1 B and 1 PiB");
        }
        return bytes;
    }
}
