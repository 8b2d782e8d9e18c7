package coop.sahkar.donor;

import coop.sahkar.governance.SettingParser;
import java.time.Duration;
import java.util.Locale;
import java.util.OptionalLong;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/** Parses durations as donors type them. */
public final class Durations {
    private static final Pattern PART =
            Pattern.compile("\\G\\h*(\\d{1,5}(?:[.,]\\d{1,2})?)\\h*([a-z]*)\\h*");
    private static final Duration MAX = Duration.ofDays(366);

    private Durations() {}

    /**
     * Parses {@code 2h}, {@code 90 min}, {@code 1.5 hours}, {@code 1h30} or {@code 2 days}.
     *
     * @param minutesByDefault whether a number alone means minutes, instead of being an error
     * @throws IllegalArgumentException for other text
     */
    public static Duration parse(String text, boolean minutesByDefault) {
        Matcher part = PART.matcher(text.toLowerCase(Locale.ROOT));
        double millis = 0;
        int end = 0;
        while (part.find()) {
            boolean minutes = part.group(2).isEmpty() && (minutesByDefault || end > 0);
            OptionalLong unit =
                    SettingParser.parseMillis(
                            "1" + (minutes ? "m" : part.group(2).replaceFirst("^hrs?$", "h")));
            if (unit.isEmpty()) {
                break;
            }
            millis += Double.parseDouble(part.group(1).replace(',', '.')) * unit.getAsLong();
            end = part.end();
        }
        if (end < text.length() || millis < 1_000 || millis > MAX.toMillis()) {
            throw new IllegalArgumentException(
                    "'%s' is not a duration between a second and a year, such as 30m, 2h or 1h30m"
                            .formatted(text));
        }
        return Duration.ofMillis((long) millis);
    }
}
