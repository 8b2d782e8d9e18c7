package coop.sahkar.client.http;

import coop.sahkar.client.Completion.FinishReason;
import coop.sahkar.client.ToolCall;
import coop.sahkar.client.json.Json;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ThreadLocalRandom;
import org.jspecify.annotations.Nullable;

/**
 * Assembles streamed tool call deltas. A delta's index identifies its call, but some providers give
 * all calls the same index, or none. A delta with a name therefore starts a new call if the
 * previous call already has one.
 */
final class ToolCallAccumulator {
    private static final Set<String> STANDARD_FIELDS = Set.of("index", "id", "type", "function");

    /** An id length that every provider accepts. */
    private static final int ID_LENGTH = 9;

    private static final class PartialCall {
        private final int index;
        private String id = "";
        private String name = "";
        private final StringBuilder arguments = new StringBuilder();
        private final Map<String, @Nullable Object> extraFields = new LinkedHashMap<>();

        PartialCall(int index) {
            this.index = index;
        }

        /** Returns whether a delta with this id and name starts another call. */
        boolean isDifferentCall(String otherId, String otherName) {
            if (otherName.isEmpty() || name.isEmpty()) {
                return false;
            }
            boolean bothHaveIds = !otherId.isEmpty() && !id.isEmpty();
            return bothHaveIds ? !otherId.equals(id) : Json.parse(arguments.toString()).isPresent();
        }
    }

    private final List<PartialCall> calls = new ArrayList<>();

    /** Adds deltas in OpenAI's format. */
    void add(Json toolCalls) throws NotAnAnswer {
        for (Json delta : toolCalls.elements()) {
            Json function = delta.get("function");
            String id = delta.get("id").text();
            String name = function.get("name").text();
            PartialCall call = findOrStart(delta.get("index"), id, name);
            call.id = call.id.isEmpty() ? id : call.id;
            call.name = call.name.isEmpty() ? name : call.name;
            Json arguments = function.get("arguments");
            append(call, arguments.isObject() ? Json.write(arguments) : arguments.text());
            if (delta.value() instanceof Map<?, ?> fields) {
                fields.forEach((field, value) -> {
                    if (!STANDARD_FIELDS.contains(String.valueOf(field)) && value != null) {
                        call.extraFields.put(String.valueOf(field), value);
                    }
                });
            }
        }
    }

    private PartialCall findOrStart(Json index, String id, String name) throws NotAnAnswer {
        for (int i = calls.size() - 1; i >= 0; i--) {
            PartialCall call = calls.get(i);
            if (!index.isPresent() || call.index == index.integer()) {
                return call.isDifferentCall(id, name) ? startCall(call.index) : call;
            }
        }
        return startCall(index.integer());
    }

    private PartialCall startCall(int index) throws NotAnAnswer {
        if (calls.size() >= ResponseLimits.MAX_TOOL_CALLS) {
            throw new NotAnAnswer(
                    "requested more than %s tool calls".formatted(ResponseLimits.MAX_TOOL_CALLS));
        }
        PartialCall call = new PartialCall(index);
        calls.add(call);
        return call;
    }

    /** Starts a call whose arguments follow. */
    void startCall(String id, String name) throws NotAnAnswer {
        PartialCall call = startCall(calls.size());
        call.id = id;
        call.name = name;
    }

    /** Appends to the arguments of the last call. */
    void append(String arguments) throws NotAnAnswer {
        if (!calls.isEmpty()) {
            append(last(), arguments);
        }
    }

    private PartialCall last() {
        return calls.get(calls.size() - 1);
    }

    private static void append(PartialCall call, String arguments) throws NotAnAnswer {
        if (call.arguments.length() + arguments.length() > ResponseLimits.MAX_EVENT_CHARS) {
            throw new NotAnAnswer("requested a tool call whose arguments are too long");
        }
        call.arguments.append(arguments);
    }

    /**
     * Returns the calls in order.
     *
     * @param service the name of the provider that generated them
     * @param reasoning the preceding reasoning, if the provider may need it back; otherwise null
     * @param signedReasoning the preceding signed reasoning blocks
     * @param finish why the response ended
     */
    List<ToolCall> build(
            String service,
            @Nullable String reasoning,
            List<Json> signedReasoning,
            FinishReason finish) {
        // A last call that was cut off before its arguments must not pass for one without any.
        if (finish == FinishReason.LENGTH && !calls.isEmpty() && last().arguments.isEmpty()) {
            last().arguments.append('{');
        }
        List<ToolCall> built = new ArrayList<>();
        calls.sort(Comparator.comparingInt(call -> call.index));
        for (PartialCall call : calls) {
            if (!call.name.isEmpty()) {
                ToolCallSignature signature =
                        new ToolCallSignature(
                                service,
                                call.extraFields,
                                reasoning,
                                built.isEmpty() ? signedReasoning : List.of());
                built.add(
                        new ToolCall(
                                call.id.isEmpty() ? newId() : call.id,
                                call.name,
                                call.arguments.isEmpty() ? "{}" : call.arguments.toString(),
                                signature.encode()));
            }
        }
        return built;
    }

    /** Some providers omit the call id but still require one in each tool result. */
    private static String newId() {
        StringBuilder id = new StringBuilder();
        while (id.length() < ID_LENGTH) {
            id.append(Character.forDigit(ThreadLocalRandom.current().nextInt(36), 36));
        }
        return id.toString();
    }
}
