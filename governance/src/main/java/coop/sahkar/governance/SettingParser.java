package coop.sahkar.governance;

import java.util.Locale;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.OptionalLong;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/** Parses setting values as users type them. Each method returns empty for invalid input. */
public final class SettingParser {
    private static final Pattern DURATION =
            Pattern.compile(
                    "(\\d{1,6})\\s*(ms|s|m|h|d|sec(?:ond)?s?|min(?:ute)?s?|hours?|days?)",
                    Pattern.CASE_INSENSITIVE);

    private static final Pattern SIZE =
            Pattern.compile(
                    "(\\d{1,15}(?:\\.\\d{1,3}|,\\d{1,2})?)\\s*([KMGT]?)(?:i?B)?(?:/s)?",
                    Pattern.CASE_INSENSITIVE);

    /** Digits in groups, as in {@code 2,000,000}, {@code 20,00,000} and {@code 2_000_000}. */
    private static final Pattern GROUPED = Pattern.compile("\\d{1,3}([,_ ])(?:\\d{2,3}\\1)*\\d{3}");

    private static final String UNITS = "KMGT";

    private SettingParser() {}

    /** Reads {@code on}, {@code Yes}, {@code TRUE} or {@code 1}, and their opposites. */
    public static Optional<Boolean> parseBoolean(String text) {
        return switch (stripSpaces(text).toLowerCase(Locale.ROOT)) {
            case "true", "yes", "on", "1" -> Optional.of(true);
            case "false", "no", "off", "0" -> Optional.of(false);
            default -> Optional.empty();
        };
    }

    /** Reads {@code 500ms}, {@code 30s}, {@code 10 min}, {@code 12h} or {@code 7 days}. */
    public static OptionalLong parseMillis(String text) {
        Matcher duration = DURATION.matcher(stripSpaces(text));
        if (!duration.matches()) {
            return OptionalLong.empty();
        }
        String unit = duration.group(2).toLowerCase(Locale.ROOT);
        long millis =
                switch (unit.equals("ms") ? "" : unit.substring(0, 1)) {
                    case "" -> 1;
                    case "s" -> 1_000;
                    case "m" -> 60 * 1_000;
                    case "h" -> 60 * 60 * 1_000;
                    default -> 24 * 60 * 60 * 1_000;
                };
        return OptionalLong.of(Long.parseLong(duration.group(1)) * millis);
    }

    /** Reads {@code 8G}, {@code 512M}, {@code 1.5GiB}, {@code 1,5 GB} or plain bytes. */
    public static OptionalLong parseBytes(String text) {
        Matcher size = SIZE.matcher(stripSpaces(text));
        if (!size.matches()) {
            return OptionalLong.empty();
        }
        int unit =
                size.group(2).isEmpty()
                        ? -1
                        : UNITS.indexOf(size.group(2).toUpperCase(Locale.ROOT));
        double number = Double.parseDouble(size.group(1).replace(',', '.'));
        return OptionalLong.of((long) (number * Math.pow(1024, unit + 1)));
    }

    /** Reads an integer, optionally with digit group separators. */
    public static OptionalLong parseLong(String text) {
        String stripped = stripSpaces(text);
        String digits =
                GROUPED.matcher(stripped).matches() ? stripped.replaceAll("\\D", "") : stripped;
        return digits.matches("-?\\d{1,18}")
                ? OptionalLong.of(Long.parseLong(digits))
                : OptionalLong.empty();
    }

    /** Reads a number of tokens that is not negative, such as {@code 8,000} or {@code 8k}. */
    public static OptionalInt parseTokens(String text) {
        String number = stripSpaces(text).replaceFirst("[kK]$", "");
        long unit = number.equals(stripSpaces(text)) ? 1 : 1024;
        return parseLong(number).stream()
                .filter(count -> count >= 0)
                .map(count -> Math.min(count, Integer.MAX_VALUE) * unit)
                .mapToInt(tokens -> Math.clamp(tokens, 0, Integer.MAX_VALUE))
                .findFirst();
    }

    /** Strips surrounding whitespace, treating non-breaking spaces from pasted text as spaces. */
    private static String stripSpaces(String text) {
        return text.replaceAll("[\\u00A0\\u202F]", " ").strip();
    }
}
