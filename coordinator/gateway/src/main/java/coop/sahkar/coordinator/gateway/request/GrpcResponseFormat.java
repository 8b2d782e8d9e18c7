package coop.sahkar.coordinator.gateway.request;

import coop.sahkar.coordinator.gateway.core.InvalidRequestException;
import coop.sahkar.coordinator.gateway.core.Json;
import coop.sahkar.coordinator.gateway.grammar.SchemaGrammar;
import coop.sahkar.coordinator.gateway.grammar.Tool;
import coop.sahkar.proto.Limits;
import coop.sahkar.proto.v1.Chat;
import coop.sahkar.proto.v1.ChatTool;
import coop.sahkar.proto.v1.GenerateRequest;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import tools.jackson.databind.node.ObjectNode;

/**
 * Converts the response format and tools of a gRPC request into the same grammar that an HTTP
 * request gets.
 */
public final class GrpcResponseFormat {
    private GrpcResponseFormat() {}

    /**
     * Replaces the request's response format with a grammar, or validates the one that it has.
     *
     * @throws InvalidRequestException for the first error found
     */
    public static GenerateRequest withGrammar(GenerateRequest request) {
        String textGrammar =
                switch (request.getFormCase()) {
                    case FORM_NOT_SET -> "";
                    case JSON_OBJECT -> SchemaGrammar.anyObject();
                    case JSON_SCHEMA ->
                            SchemaGrammar.of(
                                    parseSchema(request.getJsonSchema(), "json_schema"),
                                    "json_schema");
                };
        GenerateRequest.Builder builder =
                request.toBuilder()
                        .clearForm()
                        .clearRequiredTools()
                        .clearGrammarSchema()
                        .clearByName();
        String grammar =
                ResponseFormat.validateGrammar(request.getSampling().getGrammar(), "grammar");

        if (grammar.isEmpty()) {
            List<Tool> offered = readTools(request.getChat());
            Set<String> names = Set.copyOf(request.getRequiredToolsList());
            List<Tool> required =
                    offered.stream().filter(tool -> names.contains(tool.name())).toList();
            if (required.size() < names.size()) {
                throw new InvalidRequestException(
                        "required_tools",
                        "required_tools names a tool that the chat does not offer.");
            }
            ToolReader.Tools tools = new ToolReader.Tools(offered, required, true);
            grammar = tools.grammar(textGrammar, new ArrayList<>());
            if (offered.isEmpty()) {
                builder.setGrammarSchema(
                        request.hasJsonObject()
                                ? ResponseFormat.ANY_OBJECT
                                : request.getJsonSchema());
            }
        }
        builder.getSamplingBuilder().setGrammar(grammar);
        return builder.build();
    }

    private static List<Tool> readTools(Chat chat) {
        List<Tool> offered = new ArrayList<>();
        Set<String> names = new HashSet<>();
        for (int i = 0; i < Math.min(chat.getToolsCount(), Limits.MAX_TOOLS); i++) {
            ChatTool tool = chat.getTools(i);
            String path = "tools[" + i + "]";
            ToolReader.checkName(tool.getName(), path);
            if (!names.add(tool.getName())) {
                throw new InvalidRequestException(
                        path + ".name", path + ".name duplicates an earlier tool's name.");
            }
            ObjectNode parameters =
                    tool.getParameters().isEmpty()
                            ? null
                            : parseSchema(tool.getParameters(), path + ".parameters");
            offered.add(
                    new Tool(
                            path,
                            tool.getName(),
                            tool.getDescription(),
                            ToolReader.parameters(parameters, path + ".parameters"),
                            false));
        }
        return offered;
    }

    /** Parses a JSON schema given as a string. */
    static ObjectNode parseSchema(String json, String path) {
        try {
            return Json.object(json.getBytes(StandardCharsets.UTF_8));
        } catch (InvalidRequestException malformed) {
            throw new InvalidRequestException(path, path + " must be a JSON schema, an object.");
        }
    }
}
