package coop.sahkar.client;

/**
 * A tool call requested by the model.
 *
 * @param id identifies the call in the message that carries its result
 * @param name the tool's name
 * @param arguments a JSON object as the model generated it; validate it before use
 * @param signature opaque provider state, such as Gemini's thought signature, that must be sent
 *     back with the call when the conversation continues. It is only sent to the provider that
 *     issued it. Usually empty
 */
public record ToolCall(String id, String name, String arguments, String signature) {
    /** Creates a call without a signature. */
    public ToolCall(String id, String name, String arguments) {
        this(id, name, arguments, "");
    }

    /**
     * Parses the arguments into the record that was passed to {@link Tool#of}.
     *
     * @throws InferenceException if they do not match it
     */
    public <T> T arguments(Class<T> type) {
        return JavaTypes.parse(
                arguments.isBlank() ? "{}" : arguments,
                type,
                "check that the call is for this tool, and was not cut off by maxTokens");
    }
}
