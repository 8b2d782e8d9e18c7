package coop.sahkar.coordinator.gateway.responses;

import java.util.function.Function;
import org.jspecify.annotations.Nullable;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.node.ArrayNode;
import tools.jackson.databind.node.ObjectNode;

/**
 * Resolves the {@code item_reference} inputs of {@code /v1/responses}, which refer to stored items
 * by id.
 */
final class ItemReferences {
    private ItemReferences() {}

    /** Returns the id in the last reference; empty if there is none. */
    static String lastId(ObjectNode request) {
        return request.path("input")
                .valueStream()
                .filter(ItemReferences::isReference)
                .map(item -> item.path("id").asString(""))
                .reduce("", (_, later) -> later);
    }

    private static boolean isReference(JsonNode item) {
        return item.path("type").asString("").equals("item_reference");
    }

    /**
     * Replaces references with their items. A reference to an expired item stays, and {@link
     * ResponseInput} drops it.
     *
     * @param lookup returns an item by id; null if it is not stored
     * @return the id in the last item if that is an unknown reference, else null
     */
    static @Nullable String resolve(
            ObjectNode request, Function<String, @Nullable JsonNode> lookup) {
        if (!(request.get("input") instanceof ArrayNode input)) {
            return null;
        }
        for (int i = 0; i < input.size(); i++) {
            if (isReference(input.get(i))) {
                String id = input.get(i).path("id").asString("");
                JsonNode item = lookup.apply(id);
                if (item != null) {
                    input.set(i, item.deepCopy());
                } else if (i == input.size() - 1) {
                    return id;
                }
            }
        }
        return null;
    }
}
