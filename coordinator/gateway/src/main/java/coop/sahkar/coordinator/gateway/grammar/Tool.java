package coop.sahkar.coordinator.gateway.grammar;

import coop.sahkar.coordinator.gateway.core.Json;
import coop.sahkar.proto.v1.ChatTool;
import org.jspecify.annotations.Nullable;
import tools.jackson.databind.node.ObjectNode;

/**
 * One function tool.
 *
 * @param path its path in the request
 * @param parameters the JSON schema of its arguments; null if it takes none
 * @param strict whether the schema must be enforced in full
 */
public record Tool(
        String path,
        String name,
        String description,
        @Nullable ObjectNode parameters,
        boolean strict) {
    public ChatTool toWire() {
        return ChatTool.newBuilder()
                .setName(name)
                .setDescription(description)
                .setParameters(parameters == null ? "" : Json.write(parameters))
                .build();
    }
}
