package coop.sahkar.coordinator.gateway.request;

import java.nio.ByteBuffer;
import java.nio.charset.CharacterCodingException;
import java.nio.charset.StandardCharsets;
import java.util.Base64;
import java.util.Set;
import org.jspecify.annotations.Nullable;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.node.ObjectNode;

/** Extracts the text of a file attached to a message. */
final class FilePart {
    /** The part types of the chat and Responses APIs. */
    static final Set<String> TYPES = Set.of("file", "input_file");

    private static final String PDF_MAGIC = "%PDF-";

    private FilePart() {}

    /** Returns the file's name and text; null if it is not text or not sent inline. */
    static @Nullable String text(ObjectNode part) {
        JsonNode file = part.path("file").isObject() ? part.get("file") : part;
        String data = file.path("file_data").asString("");
        int comma = data.startsWith("data:") ? data.indexOf(',') : -1;
        if (data.isEmpty() || (comma >= 0 && !data.substring(0, comma).endsWith(";base64"))) {
            return null;
        }
        try {
            byte[] bytes = Base64.getDecoder().decode(data.substring(comma + 1));
            String text =
                    StandardCharsets.UTF_8.newDecoder().decode(ByteBuffer.wrap(bytes)).toString();
            return text.startsWith(PDF_MAGIC) || text.chars().anyMatch(FilePart::isControlChar)
                    ? null
                    : "%s:\n%s".formatted(file.path("filename").asString("File"), text);
        } catch (CharacterCodingException | IllegalArgumentException _) {
            return null;
        }
    }

    private static boolean isControlChar(int c) {
        return c < ' ' && !Character.isWhitespace(c);
    }
}
