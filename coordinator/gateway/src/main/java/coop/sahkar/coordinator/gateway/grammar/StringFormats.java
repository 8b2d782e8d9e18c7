package coop.sahkar.coordinator.gateway.grammar;

import coop.sahkar.coordinator.gateway.core.InvalidRequestException;
import coop.sahkar.coordinator.gateway.core.JsonFields;
import coop.sahkar.proto.Limits;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.regex.Pattern;
import java.util.regex.PatternSyntaxException;
import org.jspecify.annotations.Nullable;

/**
 * Converts the {@code format} and {@code pattern} of a string schema into GBNF. Zod emits both; the
 * format's grammar is then used if the pattern agrees with it.
 */
final class StringFormats {
    /**
     * A supported string format.
     *
     * @param grammar GBNF without the quotes; may refer to {@link JsonRules}
     * @param minLength the minimum length of its strings
     * @param maxLength the maximum length of its strings
     * @param examples strings that cover its variants, to test whether a pattern agrees
     */
    private record Format(String grammar, int minLength, int maxLength, List<String> examples) {
        Format(String grammar, int length, String... examples) {
            this(grammar, length, length, List.of(examples));
        }

        boolean fits(int wantedMin, int wantedMax) {
            return wantedMin <= minLength && (wantedMax < 0 || maxLength <= wantedMax);
        }
    }

    private static final int MAX_ENFORCED_LENGTH =
            Limits.MAX_GRAMMAR_REPEATS * Limits.MAX_GRAMMAR_REPEATS;

    private static final String NAME = "[a-z0-9]{1,16}";
    private static final String HOST = NAME + " (\".\" " + NAME + "){0,2} \".\" [a-z]{2,6}";
    private static final String OCTET =
            "(\"25\" [0-5] | \"2\" [0-4] [0-9] | \"1\" [0-9]{2} | [1-9]? [0-9])";

    private static final Map<String, Format> FORMATS =
            Map.ofEntries(
                    Map.entry("date", new Format("date", 10, "2024-02-29", "1999-12-31")),
                    Map.entry("time", new Format("clock", 9, "23:59:59Z", "00:00:00Z")),
                    Map.entry(
                            "date-time",
                            new Format(
                                    "date \"T\" clock",
                                    20,
                                    "2024-02-29T23:59:59Z",
                                    "1999-12-31T00:00:00Z")),
                    Map.entry("uuid", uuid('4')),
                    Map.entry(
                            "email",
                            new Format(
                                    NAME + " ([._-] " + NAME + ")? \"@\" " + HOST,
                                    6,
                                    91,
                                    List.of("a@b.co", "a.b@d.e.example", "0_1@2.museum"))),
                    Map.entry(
                            "uri",
                            new Format(
                                    "\"https://\" " + HOST + " (\"/\" [a-z0-9_-]{1,40}){0,8}",
                                    12,
                                    393,
                                    List.of("https://a.co", "https://0.b.example/c-d/e_1"))),
                    Map.entry("hostname", new Format(HOST, 4, 57, List.of("a.co", "0.b.example"))),
                    Map.entry(
                            "ipv4",
                            new Format(
                                    OCTET + " (\".\" " + OCTET + "){3}",
                                    7,
                                    15,
                                    List.of("0.0.0.0", "255.249.199.99"))),
                    Map.entry(
                            "ipv6",
                            new Format(
                                    "hex{1,4} (\":\" hex{1,4}){7}",
                                    15, 39, List.of("2001:db8:0:0:0:0:0:1", "f:f:f:f:f:f:f:ffff"))),
                    Map.entry(
                            "duration",
                            new Format(
                                    "\"P\" ([1-9] [0-9]{0,2} \"D\" | \"T\" [1-9] [0-9]{0,2} [HMS])",
                                    3,
                                    6,
                                    List.of("P1D", "PT999S", "PT1H"))));

    /** Maps other format names to an equivalent or narrower supported format. */
    private static final Map<String, String> ALIASES =
            Map.of(
                    "url", "uri",
                    "iri", "uri",
                    "uri-reference", "uri",
                    "idn-email", "email",
                    "name-email", "email",
                    "idn-hostname", "hostname",
                    "ipvanyaddress", "ipv4");

    /** Formats that describe a string's purpose and do not constrain it. */
    private static final Set<String> UNCONSTRAINED =
            Set.of("password", "binary", "path", "file-path", "directory-path");

    private StringFormats() {}

    private static Format uuid(char version) {
        return new Format(
                "hex{8} \"-\" hex{4} \"-%s\" hex{3} \"-\" [89ab] hex{3} \"-\" hex{12}"
                        .formatted(version),
                36,
                "01234567-89ab-%sdef-8123-456789abcdef".formatted(version),
                "ffffffff-ffff-%sfff-bfff-ffffffffffff".formatted(version));
    }

    private static @Nullable Format lookup(String format) {
        return format.matches("uuid[1-8]")
                ? uuid(format.charAt(format.length() - 1))
                : FORMATS.get(ALIASES.getOrDefault(format, format));
    }

    /**
     * Returns GBNF that repeats a character. Counts above the grammar's repetition limit are built
     * from blocks, which lowers the maximum length slightly.
     *
     * @param maxLength negative for no limit; a limit that no completion can reach is dropped too
     */
    static String repeat(String charRule, int minLength, int maxLength) {
        if (maxLength <= Limits.MAX_GRAMMAR_REPEATS || maxLength > MAX_ENFORCED_LENGTH) {
            String bound = maxLength < 0 || maxLength > MAX_ENFORCED_LENGTH ? "" : "" + maxLength;
            return charRule + "{" + minLength + "," + bound + "}";
        }
        int optionalLength = maxLength - minLength;
        int blocks = Math.ceilDiv(optionalLength, Limits.MAX_GRAMMAR_REPEATS);
        int size = optionalLength / blocks;
        return "%s (%s{%d}){0,%d} %s{0,%d}"
                .formatted(
                        minLength == 0 ? "" : charRule + "{" + minLength + "}",
                        charRule,
                        size,
                        blocks - 1,
                        charRule,
                        size)
                .strip();
    }

    /**
     * Returns the grammar for a string's contents, between its quotes.
     *
     * @param minLength the minimum length
     * @param maxLength the maximum length; negative for none
     * @return null if the schema constrains neither format nor pattern
     * @throws InvalidRequestException naming the unsupported keyword
     */
    static @Nullable String grammar(JsonFields fields, int minLength, int maxLength, String path) {
        String format = fields.has("format") ? text(fields, "format", path) : "";
        Format known = lookup(format);
        String pattern = fields.has("pattern") ? text(fields, "pattern", path) : "";
        if (known != null
                && known.fits(minLength, maxLength)
                && (pattern.isEmpty() || matchesAll(pattern, known.examples))) {
            return known.grammar;
        }
        if (!pattern.isEmpty()) {
            return ofPattern(pattern, minLength, maxLength, path);
        }
        if (format.isEmpty() || UNCONSTRAINED.contains(format)) {
            return null;
        }
        throw new InvalidRequestException(
                path + ".format",
                "%s.format must be one of %s, within minLength and maxLength."
                        .formatted(
                                path,
                                String.join(", ", FORMATS.keySet().stream().sorted().toList())));
    }

    private static String text(JsonFields fields, String keyword, String path) {
        return JsonFields.text(fields.object().get(keyword), path + "." + keyword);
    }

    private static String ofPattern(String pattern, int minLength, int maxLength, String path) {
        PatternGrammar.Part part =
                PatternGrammar.of(pattern, minLength, maxLength, path + ".pattern");
        if (part.minLength() < minLength || (maxLength >= 0 && part.maxLength() > maxLength)) {
            throw new InvalidRequestException(
                    path + ".pattern",
                    path
                            + ".pattern allows lengths outside minLength and maxLength; put the limits in the pattern.");
        }
        return "(" + part.grammar() + ")";
    }

    private static boolean matchesAll(String pattern, List<String> examples) {
        try {
            Pattern compiled = Pattern.compile(pattern);
            return examples.stream()
                    .allMatch(example -> compiled.matcher(new StepLimitedText(example)).find());
        } catch (PatternSyntaxException | StepLimitException unusable) {
            return false;
        }
    }

    /** A regex search exceeded its step limit. */
    private static final class StepLimitException extends RuntimeException {
        StepLimitException() {
            super(null, null, false, false);
        }
    }

    /** A text that limits how often it is read, to stop catastrophic backtracking. */
    private static final class StepLimitedText implements CharSequence {
        private final String text;
        private int stepsLeft = Limits.MAX_GRAMMAR_CHARS;

        StepLimitedText(String text) {
            this.text = text;
        }

        @Override
        public int length() {
            return text.length();
        }

        @Override
        public char charAt(int index) {
            if (stepsLeft-- <= 0) {
                throw new StepLimitException();
            }
            return text.charAt(index);
        }

        @Override
        public CharSequence subSequence(int start, int end) {
            return text.subSequence(start, end);
        }

        @Override
        public String toString() {
            return text;
        }
    }
}
