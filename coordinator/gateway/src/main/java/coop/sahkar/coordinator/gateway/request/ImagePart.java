package coop.sahkar.coordinator.gateway.request;

import com.google.protobuf.UnsafeByteOperations;
import coop.sahkar.proto.v1.ChatImage;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.util.Base64;
import java.util.Optional;
import java.util.Set;
import java.util.function.BiConsumer;
import java.util.regex.Pattern;
import tools.jackson.databind.JsonNode;

/** Extracts the file from an image part of any API. The coordinator never fetches a URL. */
public final class ImagePart {
    /** The part types of the chat, Responses and Anthropic APIs. */
    public static final Set<String> TYPES =
            Set.of("image_url", "input_image", "computer_screenshot", "image");

    private static final Pattern URL = Pattern.compile("[A-Za-z][A-Za-z0-9+.-]{0,15}:");
    private static final String ADVICE = "send the image's bytes in base64.";

    private ImagePart() {}

    /**
     * Reads a part, or the bare string that Ollama has for an image.
     *
     * @param onError receives the faulty field's path and the rest of a sentence about it
     */
    public static Optional<ChatImage> read(
            JsonNode part, String path, BiConsumer<String, String> onError) {
        boolean anthropic = part.path("type").asString("").equals("image");
        String field = part.isObject() ? path + (anthropic ? ".source" : ".image_url") : path;
        JsonNode source = part.isObject() ? part.path(anthropic ? "source" : "image_url") : part;
        JsonNode value =
                source.isObject() ? source.path(source.has("url") ? "url" : "data") : source;
        String data = value.isString() ? value.stringValue() : "";
        if (data.isEmpty()) {
            boolean stored = part.hasNonNull("file_id") || source.hasNonNull("file_id");
            onError.accept(
                    field,
                    (stored
                                    ? "cannot be a file id, since the pool stores no files; "
                                    : "is empty; ")
                            + ADVICE);
            return Optional.empty();
        }
        boolean dataUrl = data.regionMatches(true, 0, "data:", 0, "data:".length());
        if (!dataUrl && URL.matcher(data).lookingAt()) {
            onError.accept(field, "is a URL, which the pool does not fetch; " + ADVICE);
            return Optional.empty();
        }
        try {
            ByteBuffer file = decodeBase64(data, dataUrl ? data.indexOf(',') + 1 : 0);
            String detail = (source.has("detail") ? source : part).path("detail").asString("");
            return Optional.of(
                    ChatImage.newBuilder()
                            .setFile(UnsafeByteOperations.unsafeWrap(file))
                            .setLowDetail(detail.equals("low"))
                            .build());
        } catch (IllegalArgumentException _) {
            onError.accept(field, "is not valid base64; " + ADVICE);
            return Optional.empty();
        }
    }

    /** Accepts line breaks, which base64(1) inserts, and the URL-safe alphabet of Google's SDKs. */
    private static ByteBuffer decodeBase64(String data, int start) {
        byte[] bytes = data.getBytes(StandardCharsets.ISO_8859_1);
        int length = 0;
        for (int i = start; i < bytes.length; i++) {
            switch (bytes[i]) {
                case '\n', '\r', ' ' -> {}
                case '-' -> bytes[length++] = '+';
                case '_' -> bytes[length++] = '/';
                default -> bytes[length++] = bytes[i];
            }
        }
        return Base64.getDecoder().decode(ByteBuffer.wrap(bytes, 0, length));
    }
}
