package coop.sahkar.proto;

import coop.sahkar.proto.v1.CallSyntaxMessage;
import java.util.Optional;

/**
 * A model's tool call format. The head derives it from the chat template. The gateway's grammar
 * stays format-independent by referencing the rules named here, which the head then defines.
 */
@Internal
public enum CallSyntax {
    /**
     * Each call is wrapped in tags, as in Hermes and Qwen. Also the default for models without a
     * native format.
     */
    TAGGED("", "", "\"\\n\"", "\"<tool_call>\\n\"", "\"\\n</tool_call>\"", "arguments"),
    /** A JSON list after a control token, as in Mistral. */
    LISTED("\"[TOOL_CALLS] [\"", "\"]\"", "\", \"", "", "", "arguments"),
    /** The call is the entire completion, as in Llama 3. */
    BARE("", "", "\"; \"", "", "", "parameters");

    /** The rule before the first call. */
    public static final String OPEN = "calls-open";

    /** The rule after the last call. */
    public static final String CLOSE = "calls-close";

    /** The rule between two calls. */
    public static final String BETWEEN = "calls-between";

    /** The rule before each call. */
    public static final String BEGIN = "call-begin";

    /** The rule after each call. */
    public static final String END = "call-end";

    /** The rule for the text between a tool's name and its arguments. */
    public static final String KEY = "call-key";

    /**
     * The rule for free text that may contain calls. The head defines it if the grammar uses it.
     */
    public static final String FREE = "calls-free";

    /** Like {@link #FREE}, but with at most one call, which ends the output. */
    public static final String FREE_ONE = "call-free";

    /** The gateway's rule for the rest of a call after <code>{"name"</code>. */
    public static final String REST = "call-rest";

    /** The gateway's rule for a call's members in any order, with the closing brace. */
    public static final String MEMBERS = "call-members";

    /** The gateway's rule for what follows the key of arguments that precede the name. */
    public static final String ARGUMENTS_FIRST = "call-arguments-first";

    private final String open;
    private final String close;
    private final String between;
    private final String begin;
    private final String end;
    private final String key;

    CallSyntax(String open, String close, String between, String begin, String end, String key) {
        this.open = open;
        this.close = close;
        this.between = between;
        this.begin = begin;
        this.end = end;
        this.key = key;
    }

    /** Whether a grammar allows free text with optional tool calls. */
    public static boolean allowsText(String grammar) {
        return grammar.startsWith("root ::= " + FREE) || grammar.startsWith("root ::= " + FREE_ONE);
    }

    /** Appends this format's rules to a format-independent grammar. */
    public String complete(String grammar) {
        String combined = grammar + rules();
        boolean anyOrder = grammar.contains("\n" + MEMBERS + " ::= ");
        if (grammar.startsWith("root ::= " + FREE + "\n")) {
            return combined + OptionalToolCallGrammar.rules(this, FREE, true, anyOrder);
        }
        return grammar.startsWith("root ::= " + FREE_ONE + "\n")
                ? combined + OptionalToolCallGrammar.rules(this, FREE_ONE, false, anyOrder)
                : combined;
    }

    /** This format's GBNF rules, one per line. */
    private String rules() {
        return rule(OPEN, open)
                + rule(CLOSE, close)
                + rule(BETWEEN, between)
                + rule(BEGIN, begin)
                + rule(END, end)
                + rule(KEY, "\", \\\"" + key + "\\\": \"");
    }

    private static String rule(String name, String body) {
        return name + " ::= " + (body.isEmpty() ? "\"\"" : body) + "\n";
    }

    public CallSyntaxMessage toWire() {
        return switch (this) {
            case TAGGED -> CallSyntaxMessage.CALL_SYNTAX_TAGGED;
            case LISTED -> CallSyntaxMessage.CALL_SYNTAX_LISTED;
            case BARE -> CallSyntaxMessage.CALL_SYNTAX_BARE;
        };
    }

    /** Converts from the wire; empty if the syntax is unspecified or unknown. */
    public static Optional<CallSyntax> fromWire(CallSyntaxMessage wire) {
        return switch (wire) {
            case CALL_SYNTAX_TAGGED -> Optional.of(TAGGED);
            case CALL_SYNTAX_LISTED -> Optional.of(LISTED);
            case CALL_SYNTAX_BARE -> Optional.of(BARE);
            case CALL_SYNTAX_UNSPECIFIED, UNRECOGNIZED -> Optional.empty();
        };
    }
}
