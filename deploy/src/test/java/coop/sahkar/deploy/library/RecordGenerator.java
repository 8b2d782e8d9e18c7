package coop.sahkar.deploy.library;

import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Random;

/** Generates the source of a class {@code Types}, whose nested records have random components. */
final class RecordGenerator {
    /** The types that are valid as map keys too. */
    private static final List<String> KEYS =
            words(
                    """
                    String Boolean Byte Short Integer Long Float Double Character BigInteger BigDecimal UUID
                    URI URL Locale Currency LocalDate LocalTime LocalDateTime Instant OffsetDateTime OffsetTime
                    ZonedDateTime Duration Period Year YearMonth MonthDay ZoneOffset DayOfWeek Month Date
                    Calendar Color Coded Numbered Lowercase Id Object
                    """);

    private static final List<String> VALUES =
            words(
                    """
                    OptionalInt OptionalLong OptionalDouble Number CharSequence ZoneId TimeZone java.io.File
                    java.nio.file.Path byte[] char[] int[] float[] boolean[] long[][] List<?> Map Tags Amount
                    EnumSet<Color> EnumMap<Coded,Byte> TreeSet<LocalDate> TreeMap<Integer,String> Bean Node Tree
                    Expression Sum Result<Short> Named Wrapped Paired Deduced Renamed Formatted Flat Empty Built
                    ArrayDeque<Object> java.util.concurrent.ConcurrentHashMap<String,?> Jackson2 Rest
                    """);

    private static final List<String> PRIMITIVES =
            words("boolean byte short int long float double char");

    private static final List<String> CONTAINERS =
            words(
                    """
                    List<%s> Set<%s> Collection<%s> Deque<%s> LinkedHashSet<%s> Optional<%s> %s[] Box<%s>
                    Iterable<%s> Result<%s> Map<String,%s>
                    """);

    private static final String DECLARATIONS =
            """
            import com.fasterxml.jackson.annotation.*;
            import com.fasterxml.jackson.annotation.JsonSubTypes.Type;
            import com.fasterxml.jackson.annotation.JsonTypeInfo.As;
            import java.math.*;
            import java.net.*;
            import java.time.*;
            import java.util.*;
            import tools.jackson.databind.PropertyNamingStrategies.SnakeCaseStrategy;
            import tools.jackson.databind.annotation.*;
            class Types {
            enum Color { RED { public String toString() { return "a red"; } }, @JsonProperty("grün") GREEN }
            enum Coded { A, B; @JsonValue String code() { return "code \\"" + ordinal(); } }
            enum Numbered { A, B; @JsonValue int code() { return 10 - 20 * ordinal(); } }
            enum Lowercase { A, B; @JsonCreator static Lowercase of(String s) { return s.equals("a") ? A : B; } }
            record Id(@JsonValue String value) { @JsonCreator Id {} }
            record Amount(@JsonValue int cents) {}
            record Empty() {}
            record Box<T>(T content) {}
            record Node(char label, Node next) {}
            record Tree(List<Tree> children, Optional<Tree> parent) {}
            static class Tags extends ArrayList<Year> {}
            static class Bean { public short open; private Date hidden; private Thread internal; @JsonIgnore Thread ignored;
                public Date getHidden() { return hidden; } void setWhen(LocalTime when) {} }
            sealed interface Expression {}
            sealed interface Leaf extends Expression {}
            record Constant(int value, String type) implements Leaf {}
            @JsonTypeName("none") record Nothing() implements Leaf {}
            record Sum(Expression left, Expression right) implements Expression {}
            sealed interface Result<T> {}
            record Ok<T>(T value) implements Result<T> {}
            record Failed<T>(String reason) implements Result<T> {}
            @JsonTypeInfo(use = JsonTypeInfo.Id.NAME, include = As.EXISTING_PROPERTY, property = "kind")
            @JsonSubTypes({@Type(value = Cat.class, name = "cat"), @Type(Dog.class)}) interface Named {}
            record Cat(byte lives, String kind) implements Named {}
            record Dog(boolean good) implements Named {}
            @JsonTypeInfo(use = JsonTypeInfo.Id.NAME, include = As.WRAPPER_OBJECT) sealed interface Wrapped {}
            record Gift(long price) implements Wrapped {}
            @JsonTypeInfo(use = JsonTypeInfo.Id.CLASS, include = As.WRAPPER_ARRAY) sealed interface Paired {}
            record Shoe(float size) implements Paired {}
            @JsonTypeInfo(use = JsonTypeInfo.Id.DEDUCTION) sealed interface Deduced {}
            record Circle(int x, int radius) implements Deduced {}
            record Square(int x, int side) implements Deduced {}
            @JsonNaming(SnakeCaseStrategy.class) @JsonIgnoreProperties("not_read")
            record Renamed(int firstOne, @JsonProperty("a b") @JsonAlias("c") Month second,
                @JsonIgnore int ignored, String notRead, @JsonProperty(access = JsonProperty.Access.READ_ONLY) long id) {}
            record Formatted(@JsonFormat(pattern = "dd.MM.yyyy") List<LocalDate> days,
                @JsonFormat(pattern = "MM/dd/yyyy 'at' HH:mm") LocalDateTime at,
                @JsonFormat(pattern = "yyyyMMddHHmmss.SSSZ") Date date,
                @JsonFormat(pattern = "yyyy-MM-dd HH:mm:ssXXX") Optional<OffsetDateTime> offset,
                @JsonFormat(shape = JsonFormat.Shape.STRING) BigDecimal price) {}
            @com.fasterxml.jackson.databind.annotation.JsonNaming(
                com.fasterxml.jackson.databind.PropertyNamingStrategies.KebabCaseStrategy.class)
            record Jackson2(@JsonSetter(nulls = Nulls.FAIL) OptionalInt neverNull) {}
            record Rest(String name, @JsonAnySetter Map<String, Object> rest) {}
            record Flat(int x, @JsonUnwrapped(prefix = "in_") Box<Year> inner) {}
            @JsonDeserialize(builder = Built.Builder.class) static class Built {
                @JsonPOJOBuilder(withPrefix = "") static class Builder {
                    Builder size(byte size) { return this; } Built build() { return new Built(); } } }
            """;

    private final Random random;

    RecordGenerator(Random random) {
        this.random = random;
    }

    /** Returns the component lists of records that together use every type at least once. */
    List<String> records() {
        List<String> types = new ArrayList<>(PRIMITIVES);
        KEYS.forEach(key -> types.add(nest(key)));
        KEYS.forEach(key -> types.add("Map<" + key + "," + nest(any(KEYS)) + ">"));
        VALUES.forEach(value -> types.add(nest(value)));
        Collections.shuffle(types, random);
        List<String> records = new ArrayList<>();
        while (!types.isEmpty()) {
            List<String> components = new ArrayList<>();
            for (int i = random.nextInt(1, 5); i > 0 && !types.isEmpty(); i--) {
                components.add(types.removeLast() + " c" + i);
            }
            records.add(String.join(", ", components));
        }
        return records;
    }

    /** Returns a source file that declares the records as {@code R0}, {@code R1} and so on. */
    static String source(List<String> records) {
        StringBuilder source = new StringBuilder(DECLARATIONS);
        for (int i = 0; i < records.size(); i++) {
            source.append("record R%d(%s) {}\n".formatted(i, records.get(i)));
        }
        return source + "}\n";
    }

    private String nest(String type) {
        String nested = type;
        for (int i = random.nextInt(3); i > 0; i--) {
            nested = any(CONTAINERS).formatted(nested);
        }
        return nested;
    }

    private String any(List<String> options) {
        return options.get(random.nextInt(options.size()));
    }

    private static List<String> words(String text) {
        return List.of(text.strip().split("\\s+", -1));
    }
}
