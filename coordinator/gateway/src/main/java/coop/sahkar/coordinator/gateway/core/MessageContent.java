package coop.sahkar.coordinator.gateway.core;

import com.google.protobuf.ByteString;
import coop.sahkar.proto.v1.ChatImage;
import coop.sahkar.proto.v1.ChatMessage;
import java.util.function.BiConsumer;
import java.util.function.UnaryOperator;
import org.jspecify.annotations.Nullable;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.node.ArrayNode;
import tools.jackson.databind.node.POJONode;

/**
 * Collects the texts and images of one message. As in llama-server, a line break separates two
 * texts, and nothing separates an image from its neighbors.
 */
public final class MessageContent {
    /** Replaces audio, or an image or file that the model cannot read. */
    public static final String PLACEHOLDER = "[An attachment in a format that you cannot read.]";

    /** Replaces an image of a chat that has more than a request may hold. */
    public static final String DROPPED_IMAGE = "[An older image, removed to save space.]";

    private final ArrayNode parts = Json.array();

    /** True if messages of this role may have images. */
    public static boolean allowsImages(String role) {
        return role.equals("user") || role.equals("tool");
    }

    /** Returns the image that a part from {@link #toJson} holds, or null. */
    public static @Nullable ChatImage image(JsonNode part) {
        return part instanceof POJONode node && node.getPojo() instanceof ChatImage image
                ? image
                : null;
    }

    /**
     * Rewrites each text between a message's images, and each image in order.
     *
     * @param images adds an image, or what replaces it, to the new content
     */
    public static void map(
            ChatMessage.Builder message,
            UnaryOperator<String> texts,
            BiConsumer<MessageContent, ChatImage> images) {
        ByteString text = message.getContentBytes();
        MessageContent content = new MessageContent();
        int start = 0;
        for (ChatImage image : message.getImagesList()) {
            content.addUnlessEmpty(
                    texts.apply(text.substring(start, image.getOffset()).toStringUtf8()));
            start = image.getOffset();
            images.accept(content, image);
        }
        content.addUnlessEmpty(texts.apply(text.substring(start).toStringUtf8()));
        content.writeTo(message);
    }

    public void add(String text) {
        parts.addObject().put("type", "text").put("text", text);
    }

    public void add(ChatImage image) {
        parts.addPOJO(image);
    }

    public void addAll(MessageContent other) {
        parts.addAll(other.parts);
    }

    public void addUnlessEmpty(String text) {
        if (!text.isEmpty()) {
            add(text);
        }
    }

    public boolean isEmpty() {
        return parts.isEmpty();
    }

    public void clear() {
        parts.removeAll();
    }

    /** Returns the text without the images. */
    public String text() {
        return writeTo(ChatMessage.newBuilder()).getContent();
    }

    /**
     * Returns the {@code content} of a chat message that was translated from another API. Its
     * images are parsed already, so it cannot be serialized.
     */
    public JsonNode toJson() {
        return parts.valueStream().anyMatch(JsonNode::isPojo)
                ? parts.deepCopy()
                : Json.stringNode(text());
    }

    /** Replaces a message's content and images. */
    public ChatMessage.Builder writeTo(ChatMessage.Builder message) {
        message.clearImages();
        StringBuilder content = new StringBuilder();
        int offset = 0;
        boolean afterText = false;
        for (JsonNode part : parts) {
            ChatImage image = image(part);
            if (image == null) {
                String text = (afterText ? "\n" : "") + part.path("text").stringValue();
                content.append(text);
                offset += ByteString.copyFromUtf8(text).size();
            } else {
                message.addImages(image.toBuilder().setOffset(offset));
            }
            afterText = image == null;
        }
        return message.setContent(content.toString());
    }
}
