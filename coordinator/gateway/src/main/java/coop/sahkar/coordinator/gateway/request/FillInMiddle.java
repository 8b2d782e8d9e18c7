package coop.sahkar.coordinator.gateway.request;

import coop.sahkar.coordinator.gateway.core.InvalidRequestException;
import coop.sahkar.coordinator.gateway.core.JsonFields;
import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.Nullable;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.node.ObjectNode;

/**
 * The fill-in-the-middle fields of a request, whose prompt is the prefix.
 *
 * @param suffix the text after the insertion point
 * @param completionPrefix the start of the completion, which is not repeated in the response
 * @param files other files given as context
 */
public record FillInMiddle(String suffix, String completionPrefix, List<ContextFile> files) {
    /** OpenAI's field for the suffix. */
    public static final String SUFFIX_FIELD = "suffix";

    /** The start of the completion; {@code prompt} in llama-server's {@code /infill}. */
    public static final String COMPLETION_PREFIX_FIELD = "answer_prefix";

    /** llama-server's field for context files. */
    public static final String FILES_FIELD = "input_extra";

    private static final int MAX_FILES = 256;

    /** A file given as additional context. */
    public record ContextFile(String name, String text) {}

    /** Parses {@code suffix} and the related fields; null for a plain completion. */
    static @Nullable FillInMiddle read(JsonFields fields) {
        String suffix = fields.text(SUFFIX_FIELD);
        String completionPrefix = fields.text(COMPLETION_PREFIX_FIELD);
        if (completionPrefix == null && (suffix == null || suffix.isEmpty())) {
            return null;
        }
        if (fields.flag("echo")) {
            throw new InvalidRequestException(
                    "echo", "echo cannot be combined with a suffix; leave it out.");
        }
        return new FillInMiddle(
                suffix == null ? "" : suffix,
                completionPrefix == null ? "" : completionPrefix,
                files(fields.get(FILES_FIELD)));
    }

    private static List<ContextFile> files(@Nullable JsonNode given) {
        if (given == null) {
            return List.of();
        }
        if (!given.isArray() || given.size() > MAX_FILES) {
            throw new InvalidRequestException(
                    FILES_FIELD,
                    "%s must be an array of at most %d files.".formatted(FILES_FIELD, MAX_FILES));
        }
        List<ContextFile> files = new ArrayList<>();
        for (int i = 0; i < given.size(); i++) {
            String path = FILES_FIELD + "[" + i + "]";
            if (!(given.get(i) instanceof ObjectNode file) || !file.has("text")) {
                throw new InvalidRequestException(
                        path, path + " must be an object with filename and text.");
            }
            JsonNode name = file.get("filename");
            files.add(
                    new ContextFile(
                            name == null ? "tmp" : JsonFields.text(name, path + ".filename"),
                            JsonFields.text(file.get("text"), path + ".text")));
        }
        return files;
    }
}
