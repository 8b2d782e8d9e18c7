package coop.sahkar.coordinator.gateway.request;

import coop.sahkar.proto.v1.ChatMessage;
import java.util.Optional;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * Removes the {@code x-anthropic-billing-header} line that Claude Code puts into its system prompt,
 * and that proxies pass on to the other APIs. It is useless to the model, and its value changes
 * with every request, so nothing after it could be cached.
 */
final class BillingHeader {
    private static final Pattern LINE =
            Pattern.compile("(?im)^[\\h\\uFEFF]*+x-anthropic-billing-header:.*+\\R?");

    private BillingHeader() {}

    /** Returns the message without that line; empty for a system message that has no other. */
    static Optional<ChatMessage> removeFrom(ChatMessage message) {
        Matcher line = LINE.matcher(message.getContent());
        if (!message.getRole().equals("system") || !line.find()) {
            return Optional.of(message);
        }
        String rest = line.replaceAll("");
        return rest.isBlank()
                ? Optional.empty()
                : Optional.of(message.toBuilder().setContent(rest).build());
    }
}
