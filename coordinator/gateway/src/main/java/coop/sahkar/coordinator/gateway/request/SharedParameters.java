package coop.sahkar.coordinator.gateway.request;

import coop.sahkar.coordinator.accounts.ServedBy;
import coop.sahkar.coordinator.gateway.core.InvalidRequestException;
import coop.sahkar.coordinator.gateway.core.JsonFields;
import java.util.List;
import tools.jackson.databind.node.ObjectNode;

/** The parameters that every API dialect passes on unchanged to its {@link OpenAiRequest}. */
public final class SharedParameters {

    private static final List<String> OTHERS =
            List.of("stop", ResponseFormat.FIELD, "json_schema", "without_drafts");

    private SharedParameters() {}

    /** Copies those that are present into a translated request. */
    public static void copy(JsonFields fields, ObjectNode translated) {
        fields.copy(OpenAiRequest.MAX_TOKENS, translated);
        fields.copy(OTHERS, translated);
        fields.copy(SamplingReader.NAMES, translated);
        fields.copy(GuidedDecoding.fieldNames(), translated);
        fields.copy(TemplateKwargs.NAMES, translated);
        fields.copy(AssistantPrefill.NAMES, translated);
        ReasoningBudgetReader.copy(fields, translated);
        ReasoningFields.copyHidden(fields, translated);
    }

    /** Moves llama-server's {@code extra_params} to the top level, where they take precedence. */
    public static void mergeExtraParams(JsonFields fields) {
        JsonFields extra = fields.nested("extra_params");
        if (extra != null) {
            for (String name : List.of("model", ServedBy.FIELD)) { // already applied by now
                if (extra.has(name)) {
                    String path = "extra_params." + name;
                    throw new InvalidRequestException(
                            path, path + " is not supported; set " + name + " instead.");
                }
            }
            extra.copy(List.copyOf(extra.object().propertyNames()), fields.object());
        }
    }
}
