package coop.sahkar.governance.reply;

import com.fasterxml.jackson.annotation.JsonSetter;
import com.fasterxml.jackson.annotation.Nulls;
import java.util.Optional;
import tools.jackson.databind.MapperFeature;
import tools.jackson.databind.PropertyNamingStrategies;
import tools.jackson.databind.json.JsonMapper;

/**
 * The JSON form of the replies: a record's components in their order, named in snake case. An empty
 * {@link Optional} is null, or is left out if its component is marked {@code NON_ABSENT}.
 *
 * <p>Reading ignores unknown fields, and fails if any but an {@code Optional} is missing. A field
 * that the baseline release does not send must therefore be an {@code Optional}.
 */
public final class ReplyJson {
    public static final JsonMapper MAPPER =
            JsonMapper.builder()
                    .propertyNamingStrategy(PropertyNamingStrategies.SNAKE_CASE)
                    .disable(MapperFeature.SORT_PROPERTIES_ALPHABETICALLY)
                    .changeDefaultNullHandling(
                            nulls -> nulls.withValueNulls(Nulls.FAIL, Nulls.FAIL))
                    .withConfigOverride(
                            Optional.class,
                            optional ->
                                    optional.setNullHandling(
                                            JsonSetter.Value.forValueNulls(Nulls.SET)))
                    .build();

    private ReplyJson() {}

    /** Returns the value of a field that is null instead of an empty text. */
    public static Optional<String> unlessEmpty(String text) {
        return text.isEmpty() ? Optional.empty() : Optional.of(text);
    }

    /** Returns the value of a field that is null instead of 0. */
    public static Optional<Long> unlessZero(long number) {
        return number == 0 ? Optional.empty() : Optional.of(number);
    }
}
