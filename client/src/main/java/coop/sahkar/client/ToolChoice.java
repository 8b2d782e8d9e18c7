package coop.sahkar.client;

/**
 * Whether the model must call one of a request's tools (OpenAI's {@code tool_choice}).
 *
 * @param mode whether a call is optional, forbidden or required
 * @param name the tool that it must call; empty for any
 */
public record ToolChoice(Mode mode, String name) {
    /** The model decides. */
    public static final ToolChoice AUTO = new ToolChoice(Mode.AUTO, "");

    /** The model answers without a call. */
    public static final ToolChoice NONE = new ToolChoice(Mode.NONE, "");

    /** The model calls at least one of the tools. */
    public static final ToolChoice REQUIRED = new ToolChoice(Mode.REQUIRED, "");

    /** Whether a call is optional, forbidden or required. */
    public enum Mode {
        AUTO,
        NONE,
        REQUIRED
    }

    public ToolChoice {
        if (!name.isEmpty() && mode != Mode.REQUIRED) {
            throw new IllegalArgumentException("only a required call names a tool");
        }
    }

    /** The model calls this tool. */
    public static ToolChoice named(String name) {
        return new ToolChoice(Mode.REQUIRED, name);
    }
}
