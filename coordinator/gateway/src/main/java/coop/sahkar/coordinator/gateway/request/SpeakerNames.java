package coop.sahkar.coordinator.gateway.request;

import com.google.protobuf.ByteString;
import coop.sahkar.proto.v1.ChatMessage;
import java.util.List;

/**
 * Writes the {@code name} of one chat's messages into their text, since few chat templates render
 * it. Group chats and example dialogues tell their speakers apart only by it.
 */
final class SpeakerNames {
    private static final String ASSISTANT = "assistant";

    private String assistantName = ASSISTANT;

    /**
     * Returns the messages that stand for the next one. An assistant's name goes into a system
     * message when it changes: a model would imitate it as a prefix of its own text.
     */
    List<ChatMessage> apply(ChatMessage message, String givenName) {
        String name = givenName.strip();
        String role = message.getRole();
        if (name.isEmpty() || role.equals("tool")) {
            return List.of(message);
        }
        if (!role.equals(ASSISTANT)) {
            return List.of(name.equalsIgnoreCase(role) ? message : prefixed(message, name + ": "));
        }
        if (name.equalsIgnoreCase(assistantName)) {
            return List.of(message);
        }
        assistantName = name;
        ChatMessage note =
                ChatMessage.newBuilder()
                        .setRole("system")
                        .setContent("The following replies are by %s.".formatted(name))
                        .build();
        return List.of(note, message);
    }

    private static ChatMessage prefixed(ChatMessage message, String prefix) {
        if (message.getContent().startsWith(prefix)) {
            return message;
        }
        ChatMessage.Builder named = message.toBuilder().setContent(prefix + message.getContent());
        int bytes = ByteString.copyFromUtf8(prefix).size();
        named.getImagesBuilderList().forEach(image -> image.setOffset(image.getOffset() + bytes));
        return named.build();
    }
}
