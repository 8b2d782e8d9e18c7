package coop.sahkar.client.http;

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
 * Calls of tools that come in pieces. An index names the call that a piece belongs to, but some
 * services give all calls the same one, or none: a piece with a name begins another call where the
 * one before it has its own.
 */
final class ToolCallAccumulator {
    private static final Set<String> KNOWN = Set.of("index", "id", "type", "function");

    /** What every service takes for an id. */
    private static final int ID_LENGTH = 9;

    private static final class PartialCall {
        private final int index;
        private String id = "";
        private String name = "";
        private final StringBuilder arguments = new StringBuilder();
        private final Map<String, @Nullable Object> extra = new LinkedHashMap<>();

        PartialCall(int index) {
            this.index = index;
        }

        /** Whether a piece with this id and name is another call's. */
        boolean isOver(String otherId, String otherName) {
            if (otherName.isEmpty() || name.isEmpty()) {
                return false;
            }
            boolean named = !otherId.isEmpty() && !id.isEmpty();
            return named ? !otherId.equals(id) : Json.parse(arguments.toString()).isPresent();
        }
    }

    private final List<PartialCall> all = new ArrayList<>();

    /** Pieces in OpenAI's form. */
    void add(Json toolCalls) throws MalformedResponseException {
        for (Json piece : toolCalls.elements()) {
            Json function = piece.get("function");
            String id = piece.get("id").text();
            String name = function.get("name").text();
            PartialCall call = callOf(piece.get("index"), id, name);
            call.id = call.id.isEmpty() ? id : call.id;
            call.name = call.name.isEmpty() ? name : call.name;
            Json arguments = function.get("arguments");
            append(call, arguments.isObject() ? Json.write(arguments) : arguments.text());
            if (piece.value() instanceof Map<?, ?> members) {
                members.forEach((member, value) -> {
                    if (!KNOWN.contains(String.valueOf(member)) && value != null) {
                        call.extra.put(String.valueOf(member), value);
                    }
                });
            }
        }
    }

    private PartialCall callOf(Json numbered, String id, String name)
            throws MalformedResponseException {
        for (int i = all.size() - 1; i >= 0; i--) {
            PartialCall call = all.get(i);
            if (!numbered.isPresent() || call.index == numbered.integer()) {
                return call.isOver(id, name) ? begin(call.index) : call;
            }
        }
        return begin(numbered.integer());
    }

    private PartialCall begin(int index) throws MalformedResponseException {
        if (all.size() >= ResponseLimits.MAX_TOOL_CALLS) {
            throw new MalformedResponseException(
                    "wants more than %s tools called".formatted(ResponseLimits.MAX_TOOL_CALLS));
        }
        PartialCall call = new PartialCall(index);
        all.add(call);
        return call;
    }

    /** A new call whose arguments follow. */
    void begin(String id, String name) throws MalformedResponseException {
        PartialCall call = begin(all.size());
        call.id = id;
        call.name = name;
    }

    /** More of the arguments of the last call. */
    void append(String arguments) throws MalformedResponseException {
        if (!all.isEmpty()) {
            append(all.get(all.size() - 1), arguments);
        }
    }

    private static void append(PartialCall call, String arguments)
            throws MalformedResponseException {
        if (call.arguments.length() + arguments.length() > ResponseLimits.MAX_EVENT_CHARS) {
            throw new MalformedResponseException("wants a tool called with too many arguments");
        }
        call.arguments.append(arguments);
    }

    /**
     * The calls, in order.
     *
     * @param service which gave them
     * @param thoughts what it thought before, if it may want that back; else null
     */
    List<ToolCall> complete(String service, @Nullable String thoughts) {
        return all.stream()
                .filter(call -> !call.name.isEmpty())
                .sorted(Comparator.comparingInt(call -> call.index))
                .map(call ->
                        new ToolCall(
                                call.id.isEmpty() ? newId() : call.id,
                                call.name,
                                call.arguments.isEmpty() ? "{}" : call.arguments.toString(),
                                new ToolCallSignature(service, call.extra, thoughts).text()))
                .toList();
    }

    /** Some name no call, but want each result to name one. */
    private static String newId() {
        StringBuilder id = new StringBuilder();
        while (id.length() < ID_LENGTH) {
            id.append(Character.forDigit(ThreadLocalRandom.current().nextInt(36), 36));
        }
        return id.toString();
    }
}
