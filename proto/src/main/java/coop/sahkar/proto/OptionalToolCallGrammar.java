package coop.sahkar.proto;

/**
 * Builds GBNF rules for free text that may contain tool calls. The output is unconstrained until it
 * starts a call, and must then follow the call's format. The rules form an automaton with one rule
 * per state, so a token that spans both text and call is handled correctly.
 */
final class OptionalToolCallGrammar {
    private static final String WHITESPACE = " \\t\\r\\n";
    private static final int MAX_EXTRA_CALLS = 7;

    /** After one of these, {@code <tool_call>} was only mentioned, as happens in reasoning. */
    private static final String PUNCTUATION = "`'\".,:)";

    private final StringBuilder rules = new StringBuilder();
    private final boolean anyOrder;

    private OptionalToolCallGrammar(boolean anyOrder) {
        this.anyOrder = anyOrder;
    }

    /**
     * Builds the rules.
     *
     * @param root the name of the start rule
     * @param parallel whether several calls are allowed
     * @param anyOrder whether the gateway defined {@link CallSyntax#MEMBERS}
     */
    static String rules(CallSyntax syntax, String root, boolean parallel, boolean anyOrder) {
        OptionalToolCallGrammar grammar = new OptionalToolCallGrammar(anyOrder);
        grammar.addRule("free-gap", "[" + WHITESPACE + "]{0,16}");
        grammar.addRule(
                "free-object",
                "\"{\" free-gap "
                        + (anyOrder ? CallSyntax.MEMBERS : "\"\\\"name\\\"\" " + CallSyntax.REST));
        switch (syntax) {
            case TAGGED -> grammar.addTagged(root, parallel);
            case LISTED -> grammar.addListed(root, parallel);
            case BARE -> grammar.addBare(root, parallel);
        }
        return grammar.rules.toString();
    }

    /** A call may begin anywhere. */
    private void addTagged(String root, boolean parallel) {
        String tag = "<tool_call>";
        addRule(root, "free-0");
        for (int i = 0; i < tag.length(); i++) {
            String next = i + 1 < tag.length() ? "free-" + (i + 1) : "free-call";
            String transition = i == 0 ? "" : literal(tag.charAt(0)) + " free-1 | ";
            String other = i == 0 ? "[^<]" : "[^<" + escapeInClass(tag.charAt(i)) + "]";
            addRule(
                    "free-" + i,
                    "\"\" | %s%s %s | %s free-0"
                            .formatted(transition, literal(tag.charAt(i)), next, other));
        }
        addRule(
                "free-call",
                "(\"\\n\" free-gap)? free-tagged | \" \" free-spaced | \"<\" free-1 | [%s] free-0"
                        .formatted(PUNCTUATION));
        addRule(
                "free-spaced",
                "free-tagged | \"\\n\" free-gap free-tagged | \"<\" free-1 | [^{<\\n] free-0");
        addRule(
                "free-tagged",
                "free-object free-gap \"</tool_call>\"" + (parallel ? " free-0" : ""));
    }

    /** Calls can only be a list at the start of the output. */
    private void addListed(String root, boolean parallel) {
        addRule(root, "free-start");
        addRule(
                "free-start",
                "\"\" | [%s] free-start | \"[\" free-opened | [^%s[] free-text"
                        .formatted(WHITESPACE, WHITESPACE));
        addRule(
                "free-opened",
                "\"\" | [%s] free-list | \"{\" free-key | \"T\" free-mark-0 | [^%s{T] free-text"
                        .formatted(WHITESPACE, WHITESPACE));
        addExpectChar("free-list", '{', "free-key");
        addExpectWord("free-mark-", "OOL_CALLS]", "free-marked");
        addRule("free-marked", "free-gap \"[\" free-gap free-object free-after");
        addFirstKey();
        addRule("free-after", (parallel ? extraCalls("\",\" free-gap") : "") + "free-gap \"]\"");
    }

    /** Calls can only be the entire output. */
    private void addBare(String root, boolean parallel) {
        addRule(root, "free-start");
        addRule(
                "free-start",
                "\"\" | [%s] free-start | \"{\" free-key | \"<\" free-mark-0 | [^%s{<] free-text"
                        .formatted(WHITESPACE, WHITESPACE));
        addExpectWord("free-mark-", "|python_tag|>", "free-marked");
        addExpectChar("free-marked", '{', "free-key");
        addFirstKey();
        addRule("free-after", parallel ? extraCalls("([,;] free-gap)?") + "free-gap" : "\"\"");
    }

    private static String extraCalls(String separator) {
        return "(free-gap %s free-object){0,%s} ".formatted(separator, MAX_EXTRA_CALLS);
    }

    /**
     * After the opening brace of a possible call, the first key decides. Other text continues in
     * {@code free-text}.
     */
    private void addFirstKey() {
        addExpectChar("free-key", '"', anyOrder ? "free-member" : "free-name-0");
        addExpectWord("free-name-", "name\"", CallSyntax.REST + " free-after");
        if (anyOrder) {
            addRule(
                    "free-member",
                    "\"\" | \"n\" free-name-1 | \"t\" free-type-0 | \"p\" free-parameters-0 | [^ntp] free-text");
            addExpectWord(
                    "free-type-",
                    "ype\": \"function\",",
                    "free-gap " + CallSyntax.MEMBERS + " free-after");
            addExpectWord(
                    "free-parameters-", "arameters\"", CallSyntax.ARGUMENTS_FIRST + " free-after");
        }
        addRule("free-text", "\"\" | . free-text");
    }

    /** Adds a state that skips whitespace and advances on the expected character. */
    private void addExpectChar(String name, char expected, String next) {
        addRule(
                name,
                "\"\" | [%s] %s | %s %s | [^%s%s] free-text"
                        .formatted(
                                WHITESPACE,
                                name,
                                literal(expected),
                                next,
                                WHITESPACE,
                                escapeInClass(expected)));
    }

    /** Adds one state per expected character. */
    private void addExpectWord(String name, String expected, String next) {
        for (int i = 0; i < expected.length(); i++) {
            char c = expected.charAt(i);
            String transition = i + 1 < expected.length() ? name + (i + 1) : next;
            addRule(
                    name + i,
                    "\"\" | %s %s | [^%s] free-text"
                            .formatted(literal(c), transition, escapeInClass(c)));
        }
    }

    private static String literal(char c) {
        return c == '"' ? "\"\\\"\"" : "\"" + c + "\"";
    }

    private static String escapeInClass(char c) {
        return c == ']' ? "\\]" : String.valueOf(c);
    }

    private void addRule(String name, String body) {
        rules.append(name).append(" ::= ").append(body).append('\n');
    }
}
