package coop.sahkar.client;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.fasterxml.jackson.annotation.JsonAlias;
import com.fasterxml.jackson.annotation.JsonClassDescription;
import com.fasterxml.jackson.annotation.JsonFormat;
import com.fasterxml.jackson.annotation.JsonIdentityInfo;
import com.fasterxml.jackson.annotation.JsonIgnore;
import com.fasterxml.jackson.annotation.JsonProperty;
import com.fasterxml.jackson.annotation.JsonPropertyDescription;
import com.fasterxml.jackson.annotation.ObjectIdGenerators;
import java.io.InputStream;
import java.math.BigDecimal;
import java.time.LocalDate;
import java.time.LocalDateTime;
import java.time.OffsetDateTime;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.TreeSet;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.Arguments;
import org.junit.jupiter.params.provider.MethodSource;
import tools.jackson.core.JsonParser;
import tools.jackson.databind.DeserializationContext;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.PropertyNamingStrategies;
import tools.jackson.databind.ValueDeserializer;
import tools.jackson.databind.annotation.JsonDeserialize;
import tools.jackson.databind.annotation.JsonNaming;
import tools.jackson.databind.json.JsonMapper;

/**
 * Schemas, values and errors. {@code RecordSchemaTest} compares the parser with a pool's grammar.
 */
class JavaTypesTest {
    enum Size {
        @JsonProperty("s")
        @JsonAlias("small")
        SMALL,
        LARGE
    }

    @JsonClassDescription("an order")
    @JsonNaming(PropertyNamingStrategies.SnakeCaseStrategy.class)
    record Order(
            BigDecimal unitPrice,
            @JsonIgnore int internal,
            @JsonProperty("on")
                    @JsonPropertyDescription("the day")
                    @JsonFormat(pattern = "dd/MM/yyyy")
                    LocalDate day,
            @JsonAlias("cup") Size size,
            OffsetDateTime at,
            OptionalInt count,
            Optional<String> note) {}

    sealed interface Shape {}

    record Circle(double radius) implements Shape {}

    record Group(List<Shape> members) implements Shape {}

    record Age(int years) {
        Age {
            if (years < 0) {
                throw new IllegalArgumentException("years is negative");
            }
        }
    }

    record Family(List<Age> ages) {}

    @Test
    void annotationsApplyToTheSchemaAndTheParser() {
        JsonNode schema = JsonMapper.shared().readTree(JavaTypes.schema(Order.class));
        assertThat(schema.path("properties").propertyNames())
                .containsExactly("unit_price", "on", "size", "at", "count", "note");
        assertThat(schema.path("description").asString()).isEqualTo("an order");
        assertThat(schema.at("/properties/on/description").asString())
                .isEqualTo("the day (Example: 31/12/2025)");
        assertThat(schema.at("/properties/size/enum")).hasToString("[\"s\",\"LARGE\"]");

        // As a provider might write it that does not enforce schemas.
        String json =
                """
                {"unit_price": 0.10000000000000000001, "on": "29/02/2024", "cup": "small",
                 "at": "2024-02-29T10:00+05:30", "unknown": 1}
                """;
        assertThat(parse(json, Order.class))
                .isEqualTo(
                        new Order(
                                new BigDecimal("0.10000000000000000001"),
                                0,
                                LocalDate.of(2024, 2, 29),
                                Size.SMALL,
                                OffsetDateTime.parse("2024-02-29T10:00+05:30"),
                                OptionalInt.empty(),
                                Optional.empty()));
    }

    @Test
    void aSealedRootIsWrappedInAnObject() {
        JsonNode schema = JsonMapper.shared().readTree(JavaTypes.schema(Shape.class));
        assertThat(schema.path("required")).hasToString("[\"value\"]");
        assertThat(schema.at("/$defs/Circle/required")).hasToString("[\"_type\",\"radius\"]");

        String group =
                "{\"_type\": \"Group\", \"members\": [{\"radius\": 2, \"_type\": \"Circle\"}]}";
        assertThat(parse("{\"value\": " + group + "}", Shape.class))
                .isEqualTo(parse(group, Shape.class))
                .isEqualTo(new Group(List.of(new Circle(2))));
        assertThat(JavaTypes.schema(Circle.class)).doesNotContain("_type");
    }

    static final class Note {
        @JsonProperty("why")
        public String reason = "";

        private String verdict = "";

        @SuppressWarnings("unused")
        private Object lock = new Object();

        public String getVerdict() {
            return verdict;
        }
    }

    @Test
    void aClassHasItsVisiblePropertiesInFieldOrder() {
        assertThat(JavaTypes.schema(Note.class)).contains("\"required\":[\"why\",\"verdict\"]");
        assertThat(parse("{\"verdict\": \"yes\"}", Note.class).getVerdict()).isEqualTo("yes");
    }

    @Test
    void aMapIsARoot() {
        assertThat(JavaTypes.schema(Map.class)).contains("\"additionalProperties\":{}");
        assertThat(parse("{\"value\": [1]}", Map.class).toString()).isEqualTo("{value=[1]}");
    }

    @Test
    void anErrorTellsAMismatchFromARejectedValue() {
        assertThatThrownBy(
                        () -> parse("{\"ages\": [{\"years\": 1}, {\"years\": -1}]}", Family.class))
                .isInstanceOf(InferenceException.class)
                .hasMessageContainingAll(
                        "Family.ages[1]", "constructor of Age", "years is negative")
                .hasMessageNotContaining("try again");
        assertThatThrownBy(() -> parse("{\"ages\": [{\"years\": \"old\"}]}", Family.class))
                .hasMessageContaining("at Family.ages[0].years; try again");
        assertThatThrownBy(() -> parse("{}", Family.class)).hasMessageContaining("try again");
    }

    interface Open {}

    enum Never {}

    static final class Custom extends ValueDeserializer<String> {
        @Override
        public String deserialize(JsonParser parser, DeserializationContext context) {
            return parser.getString();
        }
    }

    static Stream<Arguments> unsupportedTypes() {
        record Inner(List<Open> open) {}
        record Outer(Inner inner) {}
        record Upload(InputStream body) {}
        record Job(Thread thread) {}
        record Impossible(Never never) {}
        record Sorted(TreeSet<Age> ages) {}
        record Keyed(Map<Family, String> names) {}
        record Worded(@JsonFormat(pattern = "dd MMM yyyy") LocalDate day) {}
        record Partial(@JsonFormat(pattern = "yyyy-MM-dd") LocalDateTime at) {}
        record Coded(@JsonDeserialize(using = Custom.class) String text) {}
        @JsonIdentityInfo(generator = ObjectIdGenerators.IntSequenceGenerator.class)
        record Linked(String name) {}
        return Stream.of(
                Arguments.of(Outer.class, "Outer.inner.open", "Open is abstract"),
                Arguments.of(Upload.class, "Upload.body", "java.io.InputStream"),
                Arguments.of(Job.class, "Job.thread", "java.lang.Thread"),
                Arguments.of(Impossible.class, "Impossible.never", "Never"),
                Arguments.of(Sorted.class, "Sorted.ages", "not Comparable"),
                Arguments.of(Keyed.class, "Keyed.names", "Family"),
                Arguments.of(Worded.class, "Worded.day", "field MMM"),
                Arguments.of(Partial.class, "Partial.at", "pattern yyyy-MM-dd"),
                Arguments.of(Coded.class, "Coded.text", "@JsonDeserialize(using = Custom.class)"),
                Arguments.of(Linked.class, "Linked", "@JsonIdentityInfo"));
    }

    @ParameterizedTest
    @MethodSource("unsupportedTypes")
    void anUnsupportedTypeIsRefusedByName(Class<?> type, String path, String reason) {
        assertThatThrownBy(() -> Tool.of("tool", "", type))
                .isInstanceOf(IllegalArgumentException.class)
                .hasMessageContainingAll(path, reason);
    }

    private static <T> T parse(String json, Class<T> type) {
        return JavaTypes.parse(json, type, "try again");
    }
}
