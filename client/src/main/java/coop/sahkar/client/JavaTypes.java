package coop.sahkar.client;

import com.fasterxml.jackson.annotation.JsonAutoDetect.Visibility;
import coop.sahkar.client.provider.Failure;
import coop.sahkar.client.provider.FailureKind;
import java.util.Objects;
import java.util.stream.Collectors;
import tools.jackson.core.JacksonException;
import tools.jackson.databind.DatabindException;
import tools.jackson.databind.MapperFeature;
import tools.jackson.databind.ObjectReader;
import tools.jackson.databind.cfg.DateTimeFeature;
import tools.jackson.databind.cfg.EnumFeature;
import tools.jackson.databind.exc.InvalidDefinitionException;
import tools.jackson.databind.exc.ValueInstantiationException;
import tools.jackson.databind.json.JsonMapper;
import tools.jackson.databind.module.SimpleModule;
import tools.jackson.databind.node.ObjectNode;

/**
 * Derives JSON schemas from an application's types, and parses a model's JSON into them. Both use
 * one configuration, so that a schema allows only what the parser accepts.
 */
final class JavaTypes {
    private static final JsonMapper MAPPER =
            JsonMapper.builder()
                    .annotationIntrospector(new ApplicationAnnotations())
                    .changeDefaultVisibility(all -> all.withFieldVisibility(Visibility.NON_PRIVATE))
                    .addModule(new SimpleModule().setDeserializerModifier(new UnsettableFields()))
                    .addModule(
                            new SimpleModule()
                                    .setDeserializerModifier(
                                            new ApplicationDeserializer.PropertyBinder()))
                    // A model writes components in order, so a reason can precede its conclusion.
                    .disable(MapperFeature.SORT_PROPERTIES_ALPHABETICALLY)
                    .disable(
                            EnumFeature.READ_ENUMS_USING_TO_STRING,
                            EnumFeature.WRITE_ENUMS_USING_TO_STRING)
                    .disable(DateTimeFeature.ADJUST_DATES_TO_CONTEXT_TIME_ZONE)
                    .build();

    /** Wraps the mapper's deserializers, which a schema must be able to inspect. */
    private static final JsonMapper PARSER =
            MAPPER.rebuild()
                    .addModule(new SimpleModule().setDeserializerModifier(new RequiredComponents()))
                    .build();

    private static final ClassValue<String> SCHEMAS =
            new ClassValue<>() {
                @Override
                protected String computeValue(Class<?> type) {
                    return TypeSchema.of(MAPPER, type).toString();
                }
            };

    private JavaTypes() {}

    /**
     * Returns a type's schema as JSON text.
     *
     * @throws IllegalArgumentException naming the component that is not supported
     */
    static String schema(Class<?> type) {
        return SCHEMAS.get(type);
    }

    /**
     * Parses JSON that a model generated.
     *
     * @param advice ends the error message if the JSON does not match the type
     */
    static <T> T parse(String json, Class<T> type, String advice) {
        try {
            ObjectReader reader = PARSER.readerFor(type);
            if (TypeSchema.isWrapped(MAPPER, type, MAPPER.readValue(json, ObjectNode.class))) {
                reader = reader.withRootName(TypeSchema.WRAPPER);
            }
            // From the text, since a tree would round a BigDecimal to a double.
            return reader.readValue(json);
        } catch (JacksonException e) {
            throw InferenceException.of(
                    Failure.of(
                            FailureKind.BROKEN,
                            explain(e, type.getSimpleName(), advice),
                            ApplicationJackson.export(e, type)));
        }
    }

    private static String explain(JacksonException e, String type, String advice) {
        if (e instanceof InvalidDefinitionException) {
            return "%s cannot be parsed from JSON: %s.".formatted(type, e.getOriginalMessage());
        }
        String path =
                e.getPath().stream()
                        .map(step ->
                                step.getPropertyName() == null
                                        ? "[" + step.getIndex() + "]"
                                        : "." + step.getPropertyName())
                        .collect(Collectors.joining());
        String invalid =
                "The model's output is not a valid "
                        + type
                        + (path.isEmpty() ? "" : " at " + type + path);
        Throwable cause = e.getCause();
        boolean byConstructor = e instanceof ValueInstantiationException;
        if (cause == null || !(byConstructor || e.getClass() == DatabindException.class)) {
            return invalid + "; " + advice + ".";
        }
        return ("%s: %s rejected a value (%s). The schema does not contain that rule, so state it"
                        + " in the prompt or in a @JsonPropertyDescription.")
                .formatted(
                        invalid,
                        e instanceof ValueInstantiationException failed
                                ? "the constructor of "
                                        + failed.getType().getRawClass().getSimpleName()
                                : "the class",
                        Objects.requireNonNullElse(cause.getMessage(), cause.toString()));
    }
}
