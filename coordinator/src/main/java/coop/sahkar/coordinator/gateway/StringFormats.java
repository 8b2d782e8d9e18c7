package coop.sahkar.coordinator.gateway;

import coop.sahkar.proto.Limits;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.regex.Pattern;
import java.util.regex.PatternSyntaxException;
import org.jspecify.annotations.Nullable;

/**
 * The form that a schema asks of a text with {@code format} and {@code pattern}, as a grammar. Zod
 * writes both: then the format will do where the pattern says the same.
 */
final class StringFormats {
    /**
     * A format.
     *
     * @param grammar GBNF, without the quotes; may name rules of {@link JsonRules}
     * @param least characters that its texts have at least
     * @param most characters that they have at most
     * @param examples some texts of all its shapes, to see whether a pattern says the same
     */
    private record Format(String grammar, int least, int most, List<String> examples) {
        Format(String grammar, int length, String... examples) {
            this(grammar, length, length, List.of(examples));
        }

        boolean fits(int shortest, int longest) {
            return shortest <= least && (longest < 0 || most <= longest);
        }
    }

    private static final int MAX_COUNTED = Limits.MAX_GRAMMAR_REPEATS * Limits.MAX_GRAMMAR_REPEATS;

    private static final String NAME = "[a-z0-9]{1,16}";
    private static final String HOST = NAME + " (\".\" " + NAME + "){0,2} \".\" [a-z]{2,6}";
    private static final String BYTE =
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
                                    BYTE + " (\".\" " + BYTE + "){3}",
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

    /** Names that mean the same, or what is narrower. */
    private static final Map<String, String> SAME =
            Map.of(
                    "url", "uri",
                    "iri", "uri",
                    "uri-reference", "uri",
                    "idn-email", "email",
                    "name-email", "email",
                    "idn-hostname", "hostname",
                    "ipvanyaddress", "ipv4");

    /** Formats that every text has: they say what it is for. */
    private static final Set<String> ANY =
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

    private static @Nullable Format known(String format) {
        return format.matches("uuid[1-8]")
                ? uuid(format.charAt(format.length() - 1))
                : FORMATS.get(SAME.getOrDefault(format, format));
    }

    /**
     * A character that comes so often. Where that is more often than a part of a grammar may
     * repeat, the grammar counts in blocks, and such texts end a little early.
     *
     * @param most negative for any number, as is what no answer reaches
     */
    static String ofLength(String one, int least, int most) {
        if (most <= Limits.MAX_GRAMMAR_REPEATS || most > MAX_COUNTED) {
            String bound = most < 0 || most > MAX_COUNTED ? "" : "" + most;
            return one + "{" + least + "," + bound + "}";
        }
        int rest = most - least;
        int blocks = Math.ceilDiv(rest, Limits.MAX_GRAMMAR_REPEATS);
        int size = rest / blocks;
        return "%s (%s{%d}){0,%d} %s{0,%d}"
                .formatted(
                        least == 0 ? "" : one + "{" + least + "}", one, size, blocks - 1, one, size)
                .strip();
    }

    /**
     * The grammar of a text between its quotes.
     *
     * @param least characters it must have
     * @param most characters it may have; negative for any number
     * @return null if no form is asked for
     * @throws InvalidRequestException naming what cannot be had
     */
    static @Nullable String grammar(JsonFields fields, int least, int most, String at) {
        String format = fields.has("format") ? text(fields, "format", at) : "";
        Format known = known(format);
        String pattern = fields.has("pattern") ? text(fields, "pattern", at) : "";
        if (known != null
                && known.fits(least, most)
                && (pattern.isEmpty() || finds(pattern, known.examples))) {
            return known.grammar;
        }
        if (!pattern.isEmpty()) {
            return ofPattern(pattern, least, most, at);
        }
        if (format.isEmpty() || ANY.contains(format)) {
            return null;
        }
        throw new InvalidRequestException(
                at + ".format",
                "%s.format must be one of %s, within minLength and maxLength."
                        .formatted(
                                at,
                                String.join(", ", FORMATS.keySet().stream().sorted().toList())));
    }

    private static String text(JsonFields fields, String word, String at) {
        return JsonFields.text(fields.object().get(word), at + "." + word);
    }

    private static String ofPattern(String pattern, int least, int most, String at) {
        PatternGrammar.Part part = PatternGrammar.of(pattern, least, most, at + ".pattern");
        if (part.least() < least || (most >= 0 && part.most() > most)) {
            throw new InvalidRequestException(
                    at + ".pattern",
                    at
                            + ".pattern allows other lengths than minLength and maxLength do; let it say them.");
        }
        return "(" + part.grammar() + ")";
    }

    private static boolean finds(String pattern, List<String> examples) {
        try {
            Pattern compiled = Pattern.compile(pattern);
            return examples.stream()
                    .allMatch(one -> compiled.matcher(new StepLimitedText(one)).find());
        } catch (PatternSyntaxException | StepLimitException other) {
            return false;
        }
    }

    /** A search took too many steps. */
    private static final class StepLimitException extends RuntimeException {
        StepLimitException() {
            super(null, null, false, false);
        }
    }

    /** A text that can be looked at only so often: some expressions would search for ever. */
    private static final class StepLimitedText implements CharSequence {
        private final String text;
        private int left = Limits.MAX_GRAMMAR_CHARS;

        StepLimitedText(String text) {
            this.text = text;
        }

        @Override
        public int length() {
            return text.length();
        }

        @Override
        public char charAt(int index) {
            if (left-- <= 0) {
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
