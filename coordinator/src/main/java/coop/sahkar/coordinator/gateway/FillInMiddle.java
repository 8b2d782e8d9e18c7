package coop.sahkar.coordinator.gateway;

import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.Nullable;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.node.ObjectNode;

/**
 * What a request to fill in says beside its prompt, which stands before the gap.
 *
 * @param behind the text behind the gap
 * @param begun how the answer begins, which is not told again
 * @param files others that the writer may look at
 */
record FillInMiddle(String behind, String begun, List<ContextFile> files) {
    /** The text behind the gap, in OpenAI's words. */
    static final String BEHIND = "suffix";

    /** The answer's beginning: {@code prompt} in llama-server's {@code /infill}. */
    static final String BEGUN = "answer_prefix";

    /** Other files, in llama-server's words. */
    static final String FILES = "input_extra";

    private static final int MOST_FILES = 256;

    /** A file beside the one that has the gap. */
    record ContextFile(String name, String text) {}

    /** Reads one; null where a prompt is gone on from at its end. */
    static @Nullable FillInMiddle read(JsonFields fields) {
        String behind = fields.text(BEHIND);
        String begun = fields.text(BEGUN);
        if (begun == null && (behind == null || behind.isEmpty())) {
            return null;
        }
        if (fields.flag("echo")) {
            throw new InvalidRequestException(
                    "echo", "echo cannot be had with a suffix; leave it out.");
        }
        return new FillInMiddle(
                behind == null ? "" : behind, begun == null ? "" : begun, files(fields.get(FILES)));
    }

    private static List<ContextFile> files(@Nullable JsonNode given) {
        if (given == null) {
            return List.of();
        }
        if (!given.isArray() || given.size() > MOST_FILES) {
            throw new InvalidRequestException(
                    FILES, "%s must be an array of at most %d files.".formatted(FILES, MOST_FILES));
        }
        List<ContextFile> files = new ArrayList<>();
        for (int i = 0; i < given.size(); i++) {
            String at = FILES + "[" + i + "]";
            if (!(given.get(i) instanceof ObjectNode file) || !file.has("text")) {
                throw new InvalidRequestException(
                        at, at + " must be an object with filename and text.");
            }
            JsonNode name = file.get("filename");
            files.add(
                    new ContextFile(
                            name == null ? "tmp" : JsonFields.text(name, at + ".filename"),
                            JsonFields.text(file.get("text"), at + ".text")));
        }
        return files;
    }
}
