package coop.sahkar.client;

import java.util.List;
import java.util.Map;
import java.util.regex.MatchResult;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.IntStream;

/** Converts a numeric date and time pattern into a regular expression for its valid values. */
final class DatePattern {
    /** The field for an offset such as {@code +05:30}. */
    static final String ISO_OFFSET = "X".repeat(3);

    /** A quoted text, a run of one letter, or any other character. */
    private static final Pattern TOKEN = Pattern.compile("'[^']+'|([A-Za-z])\\1*|.");

    private static final String YEAR = "[12][0-9]{3}";
    private static final String LEAP_YEAR =
            "([12][0-9](0[48]|[2468][048]|[13579][26])|(1[26]|2[048])00)";
    private static final String MONTH = "(0[1-9]|1[0-2])";
    private static final String SIXTY = "[0-5][0-9]";
    private static final List<String> DATE_FIELDS = List.of("uuuu", "yyyy", "MM", "dd");

    /** Years, months and days that are valid in every combination. */
    private record Dates(String year, String month, String day) {}

    private static final List<Dates> CALENDAR =
            List.of(
                    new Dates(YEAR, MONTH, "(0[1-9]|1[0-9]|2[0-8])"),
                    new Dates(YEAR, "(0[13-9]|1[0-2])", "(29|30)"),
                    new Dates(YEAR, "(0[13578]|1[02])", "31"),
                    new Dates(LEAP_YEAR, "02", "29"));

    private static final Map<String, String> TIME_FIELDS =
            Map.of(
                    "HH",
                    "([01][0-9]|2[0-3])",
                    "mm",
                    SIXTY,
                    "ss",
                    SIXTY,
                    "SSS",
                    "[0-9]{3}",
                    "SSSSSS",
                    "[0-9]{6}",
                    "X",
                    "(Z|[+-](0[1-9]|1[0-4]))",
                    "XX",
                    "(Z|[+-](0[0-9]|1[0-4])" + SIXTY + ")",
                    ISO_OFFSET,
                    "(Z|[+-](0[0-9]|1[0-4]):" + SIXTY + ")",
                    "Z",
                    "[+-](0[0-9]|1[0-4])" + SIXTY);

    private DatePattern() {}

    /**
     * Converts a pattern of {@code DateTimeFormatter} or {@code SimpleDateFormat}.
     *
     * @throws IllegalArgumentException naming the field that is not supported
     */
    static String regex(String pattern) {
        List<String> tokens = TOKEN.matcher(pattern).results().map(MatchResult::group).toList();
        if (!tokens.contains("dd")) {
            return join(tokens, CALENDAR.get(0));
        }
        int end =
                IntStream.range(0, tokens.size())
                                .filter(i -> DATE_FIELDS.contains(tokens.get(i)))
                                .max()
                                .orElseThrow()
                        + 1;
        return CALENDAR.stream()
                        .map(dates -> join(tokens.subList(0, end), dates))
                        .collect(Collectors.joining("|", "(", ")"))
                + join(tokens.subList(end, tokens.size()), CALENDAR.get(0));
    }

    private static String join(List<String> tokens, Dates dates) {
        return tokens.stream().map(token -> regex(token, dates)).collect(Collectors.joining());
    }

    private static String regex(String token, Dates dates) {
        return switch (token) {
            case "uuuu", "yyyy" -> dates.year();
            case "MM" -> dates.month();
            case "dd" -> dates.day();
            default -> {
                String field = TIME_FIELDS.get(token);
                if (field == null && token.matches("[A-Za-z\\[\\]]+")) {
                    throw new IllegalArgumentException(
                            "@JsonFormat has the unsupported field %s; use yyyy, MM, dd, HH, mm, ss, SSS and %s"
                                    .formatted(token, ISO_OFFSET));
                }
                yield field == null ? quote(token.replace("'", "")) : field;
            }
        };
    }

    /** Escapes a text for a schema's pattern, which lacks the syntax of {@code Pattern.quote}. */
    static String quote(String text) {
        return text.replaceAll("[\\\\^$.|?*+()\\[\\]{}]", "\\\\$0");
    }
}
