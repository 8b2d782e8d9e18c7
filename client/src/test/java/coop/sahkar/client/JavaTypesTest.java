package coop.sahkar.client;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.fasterxml.jackson.annotation.JsonAlias;
import com.fasterxml.jackson.annotation.JsonBackReference;
import com.fasterxml.jackson.annotation.JsonClassDescription;
import com.fasterxml.jackson.annotation.JsonCreator;
import com.fasterxml.jackson.annotation.JsonFormat;
import com.fasterxml.jackson.annotation.JsonIdentityInfo;
import com.fasterxml.jackson.annotation.JsonIgnore;
import com.fasterxml.jackson.annotation.JsonIgnoreProperties;
import com.fasterxml.jackson.annotation.JsonManagedReference;
import com.fasterxml.jackson.annotation.JsonProperty;
import com.fasterxml.jackson.annotation.JsonPropertyDescription;
import com.fasterxml.jackson.annotation.JsonPropertyOrder;
import com.fasterxml.jackson.annotation.JsonSetter;
import com.fasterxml.jackson.annotation.JsonUnwrapped;
import com.fasterxml.jackson.annotation.Nulls;
import com.fasterxml.jackson.annotation.ObjectIdGenerators;
import java.io.InputStream;
import java.lang.annotation.ElementType;
import java.lang.annotation.Retention;
import java.lang.annotation.RetentionPolicy;
import java.lang.annotation.Target;
import java.math.BigDecimal;
import java.time.LocalDate;
import java.time.LocalDateTime;
import java.time.OffsetDateTime;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.TreeSet;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.Arguments;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.MethodSource;
import tools.jackson.core.JsonParser;
import tools.jackson.databind.BeanProperty;
import tools.jackson.databind.DeserializationContext;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.KeyDeserializer;
import tools.jackson.databind.PropertyNamingStrategies;
import tools.jackson.databind.ValueDeserializer;
import tools.jackson.databind.annotation.JsonDeserialize;
import tools.jackson.databind.annotation.JsonNaming;
import tools.jackson.databind.json.JsonMapper;
import tools.jackson.databind.util.StdConverter;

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
        assertThat(parse("{\"why\": \"\", \"verdict\": \"yes\"}", Note.class).getVerdict())
                .isEqualTo("yes");
    }

    static class Counted<T> {
        protected int count;
        List<T> items = List.of();
    }

    static final class Stock extends Counted<Age> {
        @JsonAlias("open")
        boolean available;

        @Nullable String note;
        transient int cached;
        @JsonIgnore int internal;
    }

    @Test
    void fieldsThatAreNotPrivateAreFilled() {
        assertThat(schema(Stock.class).path("properties").propertyNames())
                .containsExactly("count", "items", "available", "note");
        Stock stock =
                parse("{\"count\": 12, \"items\": [{\"years\": 3}], \"open\": true}", Stock.class);
        assertThat(List.of(stock.count, stock.items, stock.available))
                .containsExactly(12, List.of(new Age(3)), true);
    }

    /** Its fields have other names than its properties, or are not data. */
    @JsonIgnoreProperties("revision")
    @SuppressWarnings("unused")
    static final class Renamed {
        private final int doubled;
        private final int halved;
        private int level;
        private int revision;

        @JsonProperty(access = JsonProperty.Access.READ_ONLY)
        private int serial;

        @JsonIgnore private int internal;

        @JsonCreator
        Renamed(@JsonProperty("number") int number) {
            doubled = 2 * number;
            halved = number / 2;
        }

        void setHeight(int value) {
            level = value;
        }
    }

    static final class Tally {
        public int count;
        public int other;
    }

    static final class Report {
        @JsonIgnoreProperties("other")
        public Tally partial = new Tally();

        @JsonUnwrapped(prefix = "all_")
        public Tally all = new Tally();
    }

    @Test
    void aPropertyOutsideTheSchemaMayBeAbsent() {
        assertThat(parse("{\"number\": 4, \"height\": 12}", Renamed.class).level).isEqualTo(12);
        String json = "{\"partial\": {\"count\": 1}, \"all_count\": 2, \"all_other\": 3}";
        Report report = parse(json, Report.class);
        assertThat(List.of(report.partial.count, report.all.other)).containsExactly(1, 3);
    }

    static Stream<Arguments> incompleteReplies() {
        return Stream.of(
                Arguments.of(Age.class, "{}", "Age.years"),
                Arguments.of(Tally.class, "{\"other\": 1}", "Tally.count"),
                Arguments.of(Tally.class, "{\"other\": 1, \"count\": null}", "Tally.count"),
                Arguments.of(Note.class, "{\"why\": \"\"}", "Note.verdict"),
                Arguments.of(Renamed.class, "{\"number\": 4}", "Renamed.height"),
                Arguments.of(Report.class, "{\"partial\": {}}", "Report.partial.count"),
                Arguments.of(Report.class, "{\"partial\": {\"count\": 1}}", "all_count"));
    }

    @ParameterizedTest
    @MethodSource("incompleteReplies")
    void aMissingPropertyIsAnError(Class<?> type, String json, String path) {
        assertThatThrownBy(() -> parse(json, type))
                .isInstanceOf(InferenceException.class)
                .hasMessageContaining(path);
    }

    static final class StockToAge extends StdConverter<Stock, Age> {
        @Override
        public Age convert(Stock stock) {
            return new Age(stock.count);
        }
    }

    @Test
    void theApplicationsJacksonFillsTheSameFields() {
        record Converted(@JsonDeserialize(converter = StockToAge.class) Age age) {}
        String json = "{\"age\": {\"count\": 12, \"items\": [], \"available\": true}}";
        assertThat(parse(json, Converted.class).age().years()).isEqualTo(12);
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

    /** Like JetBrains' and Android's, these are invisible to reflection. */
    static final class ClassRetention {
        @Retention(RetentionPolicy.CLASS)
        @Target({ElementType.METHOD, ElementType.PARAMETER})
        @interface CheckForNull {
            String[] reasons() default {};
        }

        @Retention(RetentionPolicy.CLASS)
        @Target(ElementType.TYPE_USE)
        @interface NullableType {}

        private ClassRetention() {}
    }

    record Box<T extends @Nullable Object>(T value) {}

    @SuppressWarnings("ArrayRecordComponent")
    record Invoice(
            @Nullable Boolean paid,
            @ClassRetention.CheckForNull(reasons = {"a", "b"}) Long total,
            List<@ClassRetention.NullableType String> notes,
            @Nullable Map<String, List<@Nullable Double>> rates,
            String @Nullable [] tags,
            @Nullable String[] codes,
            Box<@Nullable String> open,
            Box<String> closed,
            @Nullable Size size,
            @JsonSetter(nulls = Nulls.FAIL) @Nullable String strict) {}

    @ParameterizedTest
    @CsvSource({
        "paid, true",
        "total, true",
        "notes, false",
        "notes/items, true",
        "rates, true",
        "rates/additionalProperties, false",
        "rates/additionalProperties/items, true",
        "tags, true",
        "tags/items, false",
        "codes, false",
        "codes/items, true",
        "open, false",
        "open/properties/value, true",
        "closed/properties/value, false",
        "size, true",
        "strict, false"
    })
    void onlyWhatIsAnnotatedMayBeNull(String path, boolean nullable) {
        JsonNode value = schema(Invoice.class).requiredAt("/properties/" + path);
        String types = value.path("type").toString() + value.at("/anyOf/1/type");
        assertThat(types.contains("null")).isEqualTo(nullable);
    }

    static final class Account {
        private @Nullable String owner;

        public @Nullable String getOwner() {
            return owner;
        }
    }

    @Test
    void aNullableComponentMayBeNullOrAbsent() {
        record Bill(@Nullable Boolean paid, @Nullable String note) {}
        assertThat(parse("{\"paid\": null}", Bill.class)).isEqualTo(new Bill(null, null));
        assertThat(schema(Account.class).at("/properties/owner/type"))
                .hasToString("[\"string\",\"null\"]");
    }

    @Test
    void aLongHasFifteenDigitsAndADeclaredOrderIsKept() {
        @JsonPropertyOrder("reason")
        record Count(long count, @JsonProperty("why") String reason) {}
        record Indexed(@JsonProperty(index = 2) int a, @JsonProperty(index = 1) int b) {}
        assertThat(JavaTypes.schema(Indexed.class)).contains("[\"b\",\"a\"]");
        assertThat(JavaTypes.schema(Count.class))
                .contains(
                        "\"minimum\":-999999999999999,\"maximum\":999999999999999}",
                        "[\"why\",\"count\"]");
    }

    static final class Upper extends ValueDeserializer<String> {
        @Override
        public String deserialize(JsonParser parser, DeserializationContext context) {
            return parser.getString().toUpperCase(Locale.ROOT);
        }
    }

    static final class ToAge extends StdConverter<Integer, Age> {
        @Override
        public Age convert(Integer years) {
            return new Age(years);
        }
    }

    @JsonDeserialize(using = PriceReader.class)
    static final class Price {
        private final BigDecimal amount;

        Price(BigDecimal amount, int factor) {
            this.amount = amount.multiply(BigDecimal.valueOf(factor));
        }
    }

    static final class PriceReader extends ValueDeserializer<Price> {
        @Override
        public Price deserialize(JsonParser parser, DeserializationContext context) {
            parser.nextName();
            parser.nextToken();
            BigDecimal amount = parser.getDecimalValue();
            parser.nextToken();
            return new Price(amount, 2);
        }
    }

    static final class Prefixed extends PropertyNamingStrategies.NamingBase {
        private static final long serialVersionUID = 1;

        @Override
        public String translate(String name) {
            return "x_" + name;
        }
    }

    @JsonNaming(Prefixed.class)
    record Coded(
            @JsonDeserialize(using = Upper.class) @Nullable String text,
            @JsonDeserialize(contentUsing = Upper.class) List<String> words,
            @JsonDeserialize(converter = ToAge.class) Age age,
            Optional<Price> price,
            JsonNode extra,
            Shape shape) {}

    /** {@code .ci/compatibility} does this with the relocated Jackson, and with Jackson 2. */
    @Test
    void theApplicationsDeserializersRun() {
        JsonNode properties = schema(Coded.class).path("properties");
        assertThat(properties.at("/x_age/type").asString()).isEqualTo("integer");
        assertThat(properties.at("/x_price/anyOf/0/required")).hasToString("[\"amount\"]");
        assertThat(properties.path("x_extra")).hasToString("{}");

        String json =
                """
                {"x_text": null, "x_words": ["a"], "x_age": 3, "x_extra": {"b": [1]},
                 "x_price": {"amount": 0.10000000000000000001}, "x_shape": {"_type": "Circle", "radius": 1}}
                """;
        Coded coded = parse(json, Coded.class);
        assertThat(coded.text()).isNull();
        assertThat(coded.words()).containsExactly("A");
        assertThat(coded.age()).isEqualTo(new Age(3));
        assertThat(coded.price().orElseThrow().amount).isEqualTo("0.20000000000000000002");
        assertThat(coded.extra()).hasToString("{\"b\":[1]}");
        assertThat(parse(json.replace("null", "\"c\""), Coded.class).text()).isEqualTo("C");
        assertThatThrownBy(() -> parse(json.replace(": 3", ": -3"), Coded.class))
                .isInstanceOf(InferenceException.class)
                .hasMessageContainingAll("Coded.x_age", "years is negative");
    }

    @JsonDeserialize(using = SiteDeserializer.class, keyUsing = SiteKeyDeserializer.class)
    record Site(String text) {}

    /** Returns what it knows about its property. */
    static final class SiteDeserializer extends ValueDeserializer<Site> {
        private String property = "";

        @Override
        public ValueDeserializer<?> createContextual(
                DeserializationContext context, BeanProperty owner) {
            SiteDeserializer contextual = new SiteDeserializer();
            contextual.property =
                    owner.getType().getRawClass().getSimpleName()
                            + " "
                            + owner.getAnnotation(JsonPropertyDescription.class).value();
            return contextual;
        }

        @Override
        public Site deserialize(JsonParser parser, DeserializationContext context) {
            Site site = new Site(parser.currentName() + ": " + property);
            parser.skipChildren();
            return site;
        }
    }

    static final class SiteKeyDeserializer extends KeyDeserializer {
        @Override
        public Site deserializeKey(String key, DeserializationContext context) {
            return new Site("key " + key);
        }
    }

    @Test
    void aClassDeserializerSeesItsPropertyAndAKeyDeserializerRuns() {
        record Sites(
                @JsonPropertyDescription("first") Site from,
                @JsonPropertyDescription("second") Site to,
                Map<Site, Integer> visits) {}
        assertThat(schema(Sites.class).at("/properties/visits/type").asString())
                .isEqualTo("object");
        assertThat(parse("{\"from\": {}, \"to\": {}, \"visits\": {\"a\": 1}}", Sites.class))
                .isEqualTo(
                        new Sites(
                                new Site("from: Site first"),
                                new Site("to: Site second"),
                                Map.of(new Site("key a"), 1)));
    }

    @JsonClassDescription("a label")
    @JsonDeserialize(builder = Label.Builder.class)
    record Label(@JsonPropertyDescription("its words") @Nullable String text) {
        static final class Builder {
            private String text = "";

            @JsonDeserialize(using = Upper.class)
            Builder withText(String value) {
                text = value;
                return this;
            }

            Label build() {
                return new Label(text);
            }
        }
    }

    @Test
    void aBuilderHasTheAnnotationsOfItsClass() {
        assertThat(JavaTypes.schema(Label.class))
                .contains(
                        "a label",
                        "{\"type\":[\"string\",\"null\"],\"description\":\"its words\"}");
        assertThat(parse("{\"text\": \"a\"}", Label.class)).isEqualTo(new Label("A"));
    }

    sealed interface Event {}

    @JsonDeserialize(using = TickReader.class)
    record Tick(int count) implements Event {}

    static final class TickReader extends ValueDeserializer<Tick> {
        @Override
        public Tick deserialize(JsonParser parser, DeserializationContext context) {
            return new Tick(context.readTree(parser).path("count").asInt() + 1);
        }
    }

    @Test
    void aSubtypeMayHaveADeserializer() {
        assertThat(JavaTypes.schema(Event.class)).contains("[\"_type\",\"count\"]");
        assertThat(parse("{\"_type\": \"Tick\", \"count\": 1}", Event.class))
                .isEqualTo(new Tick(2));
    }

    static final class Parent {
        @JsonManagedReference public List<Child> children = List.of();
    }

    static final class Child {
        @JsonBackReference public @Nullable Parent parent;
    }

    @Test
    void theParserSetsABackReference() {
        assertThat(JavaTypes.schema(Parent.class)).doesNotContain("\"parent\"");
        Parent parent = parse("{\"children\": [{}]}", Parent.class);
        assertThat(parent.children.get(0).parent).isSameAs(parent);
    }

    private static JsonNode schema(Class<?> type) {
        return JsonMapper.shared().readTree(JavaTypes.schema(type));
    }

    interface Open {}

    enum Never {}

    static class Hidden {
        private int count;

        int count() {
            return count;
        }
    }

    static final class Heir extends Hidden {
        public String name = "";
    }

    static final class Fixed {
        public final List<String> names = new ArrayList<>();
    }

    static final class Misnamed {
        private boolean isOpen;

        public boolean isOpen() {
            return isOpen;
        }
    }

    @SuppressWarnings("ClassCanBeStatic")
    final class Enclosed {
        public int count;
    }

    @Test
    void aCallIsNotParsedIntoAFieldThatCannotBeSet() {
        assertThatThrownBy(() -> new ToolCall("1", "t", "{\"count\": 12}").arguments(Hidden.class))
                .hasMessageContaining("Hidden.count");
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
        record Queued(ArrayDeque<@Nullable String> names) {}
        @JsonIdentityInfo(generator = ObjectIdGenerators.IntSequenceGenerator.class)
        record Linked(String name) {}
        record Shelf(List<Hidden> boxes) {}
        return Stream.of(
                Arguments.of(Hidden.class, "Hidden.count", "cannot be set"),
                Arguments.of(Heir.class, "Hidden.count", "cannot be set"),
                Arguments.of(Shelf.class, "Shelf.boxes", "Hidden.count cannot be set"),
                Arguments.of(Fixed.class, "Fixed.names", "cannot be set"),
                Arguments.of(Misnamed.class, "Misnamed.isOpen", "cannot be set"),
                Arguments.of(Enclosed.class, "Enclosed", "static class"),
                Arguments.of(Outer.class, "Outer.inner.open", "Open is abstract"),
                Arguments.of(Upload.class, "Upload.body", "java.io.InputStream"),
                Arguments.of(Job.class, "Job.thread", "java.lang.Thread"),
                Arguments.of(Impossible.class, "Impossible.never", "Never"),
                Arguments.of(Sorted.class, "Sorted.ages", "not Comparable"),
                Arguments.of(Keyed.class, "Keyed.names", "Family"),
                Arguments.of(Worded.class, "Worded.day", "field MMM"),
                Arguments.of(Partial.class, "Partial.at", "pattern yyyy-MM-dd"),
                Arguments.of(Queued.class, "Queued.names", "cannot hold null"),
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
