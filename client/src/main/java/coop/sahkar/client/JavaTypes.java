package coop.sahkar.client;

import com.github.victools.jsonschema.generator.Option;
import com.github.victools.jsonschema.generator.OptionPreset;
import com.github.victools.jsonschema.generator.SchemaGenerator;
import com.github.victools.jsonschema.generator.SchemaGeneratorConfigBuilder;
import com.github.victools.jsonschema.generator.SchemaVersion;
import com.github.victools.jsonschema.module.jackson.JacksonOption;
import com.github.victools.jsonschema.module.jackson.JacksonSchemaModule;
import coop.sahkar.client.provider.Failure;
import coop.sahkar.client.provider.FailureKind;
import java.util.Comparator;
import tools.jackson.core.JacksonException;
import tools.jackson.databind.DeserializationFeature;
import tools.jackson.databind.json.JsonMapper;
import tools.jackson.databind.node.ObjectNode;

/** Derives JSON schemas from records, and parses a model's JSON into them. */
final class JavaTypes {
    private static final JsonMapper MAPPER =
            JsonMapper.builder()
                    .enable(DeserializationFeature.FAIL_ON_MISSING_CREATOR_PROPERTIES)
                    .build();

    private JavaTypes() {}

    /**
     * Follows OpenAI's strict mode: every component is required, and an {@code Optional} may be
     * null.
     */
    static String schema(Class<?> type) {
        SchemaGeneratorConfigBuilder config =
                new SchemaGeneratorConfigBuilder(
                                SchemaVersion.DRAFT_2020_12, OptionPreset.PLAIN_JSON)
                        .with(
                                new JacksonSchemaModule(
                                        JacksonOption.FLATTENED_ENUMS_FROM_JSONPROPERTY,
                                        JacksonOption.FLATTENED_ENUMS_FROM_JSONVALUE))
                        .with(
                                Option.FORBIDDEN_ADDITIONAL_PROPERTIES_BY_DEFAULT,
                                Option.MAP_VALUES_AS_ADDITIONAL_PROPERTIES)
                        .without(Option.SCHEMA_VERSION_INDICATOR);
        config.forFields().withRequiredCheck(field -> true);
        // A model writes the components in this order, so a reason can precede its conclusion.
        config.forTypesInGeneral().withPropertySorter(Comparator.comparingInt(member -> 0));
        ObjectNode schema = new SchemaGenerator(config.build()).generateSchema(type);
        if (!schema.path("type").asString("").equals("object")) {
            throw new IllegalArgumentException(
                    type.getName() + " is not a JSON object; wrap it in a record");
        }
        if (!schema.has("properties")) {
            schema.putObject("properties");
        }
        return schema.toString();
    }

    /**
     * Parses JSON that a model generated.
     *
     * @param advice ends the error message
     */
    static <T> T parse(String json, Class<T> type, String advice) {
        try {
            return MAPPER.treeToValue(MAPPER.readValue(json, ObjectNode.class), type);
        } catch (JacksonException e) {
            throw InferenceException.of(
                    Failure.of(
                            FailureKind.BROKEN,
                            "The model's output is not a valid %s; %s."
                                    .formatted(type.getSimpleName(), advice),
                            e));
        }
    }
}
