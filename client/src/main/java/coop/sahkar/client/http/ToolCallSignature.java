package coop.sahkar.client.http;

import coop.sahkar.client.json.Json;
import java.util.LinkedHashMap;
import java.util.Map;
import org.jspecify.annotations.Nullable;

/**
 * What a service gave with a call, and wants back: Gemini a signature of its thoughts, DeepSeek the
 * thoughts themselves. Others refuse what they do not know, so it goes to its own service alone.
 *
 * @param service by its name in the client
 * @param call members of the call that OpenAI's API does not know
 * @param thoughts of the message that made the call; null where the service told none
 */
record ToolCallSignature(
        String service, Map<String, @Nullable Object> call, @Nullable String thoughts) {
    private static final String FROM = "from";
    private static final String CALL = "call";
    private static final String THOUGHTS = "thoughts";

    /** As it stands in a {@code ToolCall}; empty if there is nothing to give back. */
    String text() {
        if (call.isEmpty() && thoughts == null) {
            return "";
        }
        Map<String, @Nullable Object> all = new LinkedHashMap<>();
        all.put(FROM, service);
        all.put(CALL, call);
        all.put(THOUGHTS, thoughts);
        return Json.write(all);
    }

    /** Reads one for a service; of another's, or of no text of ours, nothing is left. */
    static ToolCallSignature read(String text, String service) {
        Json json = Json.parse(text).orElse(new Json(null));
        Map<String, @Nullable Object> call = new LinkedHashMap<>();
        if (!json.get(FROM).text().equals(service)) {
            return new ToolCallSignature(service, call, null);
        }
        if (json.get(CALL).value() instanceof Map<?, ?> members) {
            members.forEach((name, value) -> call.put(String.valueOf(name), value));
        }
        Json thoughts = json.get(THOUGHTS);
        return new ToolCallSignature(service, call, thoughts.isPresent() ? thoughts.text() : null);
    }
}
