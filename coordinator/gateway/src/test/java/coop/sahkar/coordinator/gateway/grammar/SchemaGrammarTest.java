package coop.sahkar.coordinator.gateway.grammar;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import coop.sahkar.coordinator.gateway.Caller;
import coop.sahkar.coordinator.gateway.core.InvalidRequestException;
import coop.sahkar.coordinator.gateway.core.Json;
import coop.sahkar.coordinator.gateway.core.JsonFields;
import coop.sahkar.proto.grammar.Grammar;
import java.io.IOException;
import java.math.BigDecimal;
import java.math.RoundingMode;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.YearMonth;
import java.util.List;
import java.util.Objects;
import java.util.regex.Pattern;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import tools.jackson.databind.node.ObjectNode;

/**
 * Tests the conversion of JSON schemas to grammars. End-to-end tests check that llama.cpp enforces
 * them.
 */
class SchemaGrammarTest {
    private static String grammar(String schema) {
        String grammar = SchemaGrammar.of(Caller.JSON.readTree(schema), "schema");
        assertThat(Grammar.fault(grammar)).as(grammar).isEmpty();
        return grammar;
    }

    @Test
    void objectsListTheirPropertiesInOrder() {
        String grammar =
                grammar(
                        """
                        {"type":"object","properties":{"a":{"type":"integer"},"b":{"type":"null"}},
                         "required":["b"],"additionalProperties":false}\
                        """);
        assertThat(grammar)
                .contains("\"\\\"b\\\"\" colon null")
                .contains("(comma \"\\\"a\\\"\" colon integer)?")
                .contains("integer ::= ");
    }

    /** Pydantic describes the keys of a dict in one way, Zod in the other. */
    @Test
    void aMapWithOnePatternForItsKeysIsARecord() {
        String record =
                grammar(
                        """
                        {"type":"object","propertyNames":{"pattern":"^x_[a-z]{2}$"},
                         "additionalProperties":{"type":"integer"}}\
                        """);
        String pattern =
                "{\"type\":\"object\",\"patternProperties\":{\"^x_[a-z]{2}$\":{\"type\":\"integer\"}%s}}";
        assertThat(grammar(pattern.formatted(""))).isEqualTo(record).contains("integer");
        assertThatThrownBy(() -> grammar(pattern.formatted(",\"^y\":{}")))
                .isInstanceOf(InvalidRequestException.class)
                .hasMessageContaining("patternProperties must hold one pattern");
    }

    @Test
    void aSchemaMayBeRecursive() {
        assertThat(
                        grammar(
                                """
                                {"$ref":"#/$defs/node","$defs":{"node":{"type":"object","properties":
                                  {"next":{"anyOf":[{"$ref":"#/$defs/node"},{"type":"null"}]}}}}}\
                                """))
                .contains("root ::= r1");
    }

    @ParameterizedTest
    @CsvSource({
        "0, 0",
        "0, 9",
        "5, 23",
        "17, 4321",
        "-5, 5",
        "-120, -7",
        "99, 101",
        "1000, 1000",
        "-1, 0",
        "200, 499",
        "10, 9999",
        "-32768, 32767"
    })
    void anIntegerRangeMatchesExactlyItsValues(int low, int high) {
        String body = new IntegerRange(low, high).grammar();
        Pattern regex = Pattern.compile(body.replace("\"", "").replace(" ", ""));
        for (int i = low - 300; i <= high + 300; i++) {
            assertThat(regex.matcher(Integer.toString(i)).matches())
                    .as("%d in %s", i, body)
                    .isEqualTo(i >= low && i <= high);
        }
    }

    @Test
    void manyPropertiesWithOneRangeShareASmallRule() {
        ObjectNode schema = Json.object();
        for (int i = 0; i < 200; i++) {
            schema.withObjectProperty("properties")
                    .putObject("p" + i)
                    .put("type", "integer")
                    .put("minimum", Integer.MIN_VALUE)
                    .put("maximum", Integer.MAX_VALUE);
        }
        assertThat(grammar(schema.toString())).containsOnlyOnce("2147483647");
        assertThat(new IntegerRange(Integer.MIN_VALUE, Integer.MAX_VALUE).grammar())
                .hasSizeLessThan(1000);
    }

    /** Converts a rule body that references no other rules to a regular expression. */
    private static Pattern toRegex(String body) {
        return Pattern.compile(
                body.replace("\"\\\\\\\"\"", "(quote)")
                        .replace("\".\"", "\\.")
                        .replace("\"", "")
                        .replace(" ", "")
                        .replace("()", "")
                        .replaceAll("\\\\U([0-9A-F]{8})", "\\\\x{$1}"));
    }

    @ParameterizedTest
    @CsvSource({
        "0, 1",
        "0.5, 0.75",
        "-1, 1",
        "-2.5, -0.25",
        "0.05, 12.5",
        "3, 3",
        "0.1, 0.101",
        "99.5, 101.25"
    })
    void aNumberRangeMatchesMostOfItsValuesAndNoOthers(BigDecimal low, BigDecimal high) {
        String schema = "{\"minimum\":%s,\"maximum\":%s}".formatted(low, high);
        JsonFields fields = new JsonFields((ObjectNode) Caller.JSON.readTree(schema));
        String body = Objects.requireNonNull(NumberRange.of(fields, "x")).grammar();
        Pattern regex = toRegex(body);
        int matched = 0;
        BigDecimal step = new BigDecimal("0.001");
        for (BigDecimal value = low.subtract(BigDecimal.TWO);
                value.compareTo(high.add(BigDecimal.TWO)) <= 0;
                value = value.add(step)) {
            boolean inside = value.compareTo(low) >= 0 && value.compareTo(high) <= 0;
            String numeral = value.setScale(3, RoundingMode.UNNECESSARY).toPlainString();
            boolean matches = regex.matcher(numeral).matches();
            assertThat(!matches || inside).as("%s in %s", numeral, body).isTrue();
            matched += matches ? 1 : 0;
        }
        BigDecimal all = high.subtract(low).divide(step, RoundingMode.FLOOR);
        assertThat(matched).as(body).isGreaterThanOrEqualTo(all.intValue() * 9 / 10);
    }

    @ParameterizedTest
    @CsvSource(
            delimiter = ' ',
            value = {
                "^[A-Z]{2}\\d{3}$ AB123 AB12",
                "^(?:a|bc)+$ abcbc ab",
                "^\\w+-\\w+$ one-two one",
                "^a?b{2,3}$ abbb ab",
                "^[^a-c]x$ dx ax",
                "^(?<year>\\d{4})\\.$ 2024. 2024",
                "b.d xxbcdxx bd",
                "^ab abc cab",
                "ab$ cab abc"
            })
    void aPatternGrammarAcceptsWhatTheRegexFinds(String pattern, String right, String wrong) {
        Pattern regex = toRegex(PatternGrammar.of(pattern, 0, -1, "x").grammar());
        assertThat(regex.matcher(right).matches()).as(regex.pattern()).isTrue();
        assertThat(regex.matcher(wrong).matches()).as(regex.pattern()).isFalse();
        grammar(
                "{\"type\":\"string\",\"pattern\":%s}"
                        .formatted(Json.write(Json.stringNode(pattern))));
    }

    @Test
    void quotesAndBackslashesInPatternsAreJsonEscaped() {
        assertThat(PatternGrammar.of("^\"$", 0, -1, "x").grammar()).isEqualTo("\"\\\\\\\"\"");
        assertThat(PatternGrammar.of("^\\\\$", 0, -1, "x").grammar()).isEqualTo("\"\\\\\\\\\"");
    }

    @ParameterizedTest
    @CsvSource({"0, 300", "1, 257", "3, 1000", "256, 5000", "0, 65000"})
    void stringsRespectMinAndMaxLength(int min, int max) {
        String grammar = StringFormats.repeat("x", min, max);
        assertThat(Grammar.fault("root ::= " + grammar)).isEmpty();
        Pattern regex = toRegex(grammar);
        int nearlyMax = max - max / 256;
        for (int length : new int[] {min, min + 1, (min + max) / 2, nearlyMax}) {
            assertThat(regex.matcher("x".repeat(length)).matches()).as("%d", length).isTrue();
        }
        assertThat(regex.matcher("x".repeat(max + 1)).matches()).isFalse();
        assertThat(min > 0 && regex.matcher("x".repeat(min - 1)).matches()).isFalse();
    }

    @ParameterizedTest
    @CsvSource({
        "^[a-z-]+$, 3, 5, abc a-b-c, ab abcdef",
        "^[A-Z][a-z]*$, 0, 4, A Abcd, Abcde a",
        "'^id-\\d{1,9}$', 5, -1, id-12 id-123456789, id-1",
        "'^.{1,2000}$', 2, 300, ab, a"
    })
    void aPatternRespectsMinAndMaxLength(
            String pattern, int min, int max, String right, String wrong) {
        Pattern regex = toRegex(PatternGrammar.of(pattern, min, max, "x").grammar());
        assertThat(right.split(" ")).allMatch(regex.asMatchPredicate());
        assertThat(wrong.split(" ")).noneMatch(regex.asMatchPredicate());
    }

    @ParameterizedTest
    @CsvSource({"uri, 1, 2083", "email, 3, 254", "uuid, 36, 36", "date-time, 0, 40"})
    void aFormatIsUsedIfItsStringsFitTheLengthBounds(String format, int min, int max) {
        String schema = "{\"type\":\"string\",\"format\":\"%s\"%s}";
        String bounds = ",\"minLength\":%d,\"maxLength\":%d".formatted(min, max);
        assertThat(grammar(schema.formatted(format, bounds)))
                .isEqualTo(grammar(schema.formatted(format, "")));
        assertThatThrownBy(() -> grammar(schema.formatted(format, ",\"maxLength\":2")))
                .hasMessageContaining("schema.format");
    }

    @Test
    void aFormatIsUsedIfThePatternIsCompatible() {
        String email = "{\"type\":\"string\",\"format\":\"email\"%s}";
        String plain = grammar(email.formatted(""));
        assertThat(grammar(email.formatted(",\"pattern\":\"^(?!\\\\.)[a-z0-9._-]+@.+$\"")))
                .isEqualTo(plain);
        assertThat(grammar(email.formatted(",\"pattern\":\"^[a-z]+@corp$\""))).isNotEqualTo(plain);
        // A pattern with catastrophic backtracking is rejected quickly.
        assertThatThrownBy(() -> grammar(email.formatted(",\"pattern\":\"^(([a-z0-9.@-]+)*)*!$\"")))
                .isInstanceOf(InvalidRequestException.class);
    }

    @Test
    void theDateFormatMatchesExactlyTheValidDates() {
        String[] names = {"leapyear", "monthday", "firstdays"};
        String rules = grammar("{\"type\":\"string\",\"format\":\"date\"}");
        String body = rule(rules, "date");
        for (String name : names) {
            body = body.replace(name, "(" + rule(rules, name) + ")");
        }
        Pattern date = toRegex(body);
        for (int year : new int[] {1900, 2000, 2023, 2024}) {
            for (int month = 1; month <= 12; month++) {
                for (int day = 1; day <= 31; day++) {
                    boolean right = day <= YearMonth.of(year, month).lengthOfMonth();
                    assertThat(date.matcher("%d-%02d-%02d".formatted(year, month, day)).matches())
                            .as("%d-%d-%d", year, month, day)
                            .isEqualTo(right);
                }
            }
        }
    }

    private static String rule(String rules, String name) {
        return rules.lines()
                .filter(line -> line.startsWith(name + " ::= "))
                .findFirst()
                .orElseThrow()
                .substring(name.length() + 5);
    }

    @Test
    void anyOfSkipsUnsupportedAlternatives() {
        String decimal =
                "{\"anyOf\":[{\"type\":\"number\"},{\"type\":\"string\",\"pattern\":\"^(?!x)y$\"}]}";
        assertThat(grammar(decimal)).contains("r2 ::= number\n");
    }

    /** The file was generated by the scripts next to it. */
    @Test
    void zodAndPydanticSchemasOfCommonTypesAreSupported() throws IOException {
        List<String> schemas = Files.readAllLines(Path.of("src/test/schemas/ordinary.jsonl"));
        assertThat(schemas)
                .hasSizeGreaterThan(100)
                .allSatisfy(schema -> assertThat(grammar(schema)).isNotEmpty());
    }

    @Test
    void keywordsThatZodAndPydanticAddAreSupported() {
        String integer = "{\"type\":\"integer\"%s}";
        String bounds = ",\"minimum\":-9007199254740991,\"maximum\":9007199254740991";
        assertThat(grammar(integer.formatted(bounds)))
                .contains("root ::= ")
                .isNotEqualTo(grammar(integer.formatted("")));
        assertThat(grammar("{\"oneOf\":[{\"const\":1},{\"const\":2}]}"))
                .isEqualTo(grammar("{\"anyOf\":[{\"const\":1},{\"const\":2}]}"));
        String pair =
                "{\"prefixItems\":[{\"type\":\"boolean\"},{\"type\":\"null\"}],\"items\":false}";
        assertThat(grammar(pair)).contains("\"[\" boolean comma null \"]\"");
        assertThat(grammar("{\"type\":\"string\",\"format\":\"uuid7\"}")).contains("\"-7\"");
        assertThat(grammar("{\"type\":\"string\",\"format\":\"password\"}"))
                .isEqualTo(grammar("{\"type\":\"string\"}"));
    }

    @Test
    void legacyTupleSyntaxIsSupported() {
        assertThat(
                        grammar(
                                """
                                {"type":"array","items":[{"type":"boolean"},{"type":"null"}],
                                 "additionalItems":false}\
                                """))
                .contains("\"[\" boolean comma null \"]\"");
    }

    @Test
    void aRecordAllowsOnlyTheListedKeys() {
        String grammar =
                grammar(
                        """
                        {"type":"object","propertyNames":{"type":"string","enum":["a","b"]},
                         "additionalProperties":{"type":"integer"},"required":["a","b"]}\
                        """);
        assertThat(grammar)
                .contains("\"\\\"a\\\"\" colon integer")
                .contains("\"\\\"b\\\"\" colon integer");
        assertThat(
                        grammar(
                                """
                                {"type":"object","additionalProperties":{"type":"integer"},
                                 "propertyNames":{"type":"string","pattern":"^[a-z]{2}$"}}\
                                """))
                .doesNotContain("string colon");
    }

    @ParameterizedTest
    @CsvSource(
            delimiter = '|',
            quoteCharacter = '\'',
            value = {
                "5                                                | schema",
                "false                                            | schema",
                "{\"type\":\"string\",\"pattern\":\"(?=a)b\"}     | schema.pattern",
                "{\"type\":\"string\",\"pattern\":\"(a\"}         | schema.pattern",
                "{\"type\":\"string\",\"pattern\":\"a)\"}         | schema.pattern",
                "{\"type\":\"string\",\"pattern\":\"[a\"}         | schema.pattern",
                "{\"type\":\"string\",\"pattern\":\"(a*)*\"}      | schema.pattern",
                "{\"type\":\"string\",\"pattern\":\"a{9999}\"}    | schema.pattern",
                "{\"type\":\"string\",\"pattern\":\"^a+b+$\",\"maxLength\":3}|schema.pattern",
                "{\"type\":\"string\",\"pattern\":5}              | schema.pattern",
                "{\"type\":\"sting\"}                             | schema.type",
                "{\"type\":\"number\",\"minimum\":2,\"maximum\":1} | schema.minimum",
                "{\"type\":\"integer\",\"minimum\":9,\"maximum\":1}|schema.minimum",
                "{\"type\":\"string\",\"minLength\":5000}         | schema.minLength",
                "{\"type\":\"string\",\"minLength\":5,\"maxLength\":4}|schema.minLength",
                "{\"type\":\"string\",\"format\":\"colour\"}      | schema.format",
                "{\"minLength\":3}                                | schema.minLength",
                "{\"enum\":[]}                                    | schema.enum",
                "{\"enum\":[1],\"type\":\"string\"}               | schema.enum",
                "{\"anyOf\":[]}                                   | schema.anyOf",
                "{\"oneOf\":[]}                                   | schema.oneOf",
                "{\"prefixItems\":[]}                             | schema.prefixItems",
                "{\"prefixItems\":[{}],\"items\":false,\"minItems\":2}|schema.minItems",
                "{\"type\":\"integer\",\"minimum\":9007199254740991}|schema.minimum",
                "{\"$ref\":\"http://x\"}                          | schema.$ref",
                "{\"$ref\":\"#/$defs/x\"}                         | schema.$ref",
                "{\"$ref\":\"#/$defs/x\",\"$defs\":{\"x\":{\"$ref\":\"#/$defs/x\"}}}|schema.$defs.x.$ref",
                "{\"type\":\"object\",\"required\":[\"a\"]}       | schema.required",
                "{\"type\":\"object\",\"properties\":{\"a\":5}}   | schema.properties.a",
                "{\"type\":\"array\",\"items\":{\"not\":{}}}      | schema.items.not",
                "{\"type\":\"array\",\"minItems\":-1}             | schema.minItems",
            })
    void anUnsupportedSchemaIsRefusedWithTheFieldName(String schema, String field) {
        assertThatThrownBy(() -> grammar(schema))
                .isInstanceOfSatisfying(
                        InvalidRequestException.class,
                        refused -> assertThat(refused.problem().field()).isEqualTo(field));
    }

    @Test
    void schemasThatGrowWithoutBoundAreRefused() {
        StringBuilder defs = new StringBuilder();
        for (int i = 0; i < 300; i++) {
            defs.append(
                    "\"d%d\":{\"type\":\"array\",\"items\":{\"$ref\":\"#/$defs/d%d\"}},"
                            .formatted(i, i + 1));
        }
        String schema = "{\"$ref\":\"#/$defs/d0\",\"$defs\":{" + defs + "\"d300\":{}}}";
        assertThatThrownBy(() -> grammar(schema)).isInstanceOf(InvalidRequestException.class);
    }
}
