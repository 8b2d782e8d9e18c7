package coop.sahkar.proto;

/**
 * Rules for text in which calls may stand: the text is whatever the model wants, until what it
 * writes begins a call; then it is held to the call's form. They read along like an automaton, one
 * rule for each state, so a token that is part text, part call is judged rightly.
 */
final class OptionalToolCallGrammar {
    private static final String BLANKS = " \\t\\r\\n";
    private static final int MOST_MORE_CALLS = 7;

    /** After one of these, {@code <tool_call>} was only mentioned, as happens in reasoning. */
    private static final String PUNCTUATION = "`'\".,:)";

    private final StringBuilder rules = new StringBuilder();
    private final boolean anyOrder;

    private OptionalToolCallGrammar(boolean anyOrder) {
        this.anyOrder = anyOrder;
    }

    /**
     * The rules.
     *
     * @param root name of the first
     * @param many whether several calls may follow each other
     * @param anyOrder whether the gateway defined {@link CallSyntax#MEMBERS}
     */
    static String rules(CallSyntax syntax, String root, boolean many, boolean anyOrder) {
        OptionalToolCallGrammar free = new OptionalToolCallGrammar(anyOrder);
        free.rule("free-gap", "[" + BLANKS + "]{0,16}");
        free.rule(
                "free-object",
                "\"{\" free-gap "
                        + (anyOrder ? CallSyntax.MEMBERS : "\"\\\"name\\\"\" " + CallSyntax.REST));
        switch (syntax) {
            case TAGGED -> free.tagged(root, many);
            case LISTED -> free.listed(root, many);
            case BARE -> free.bare(root, many);
        }
        return free.rules.toString();
    }

    /** A call may begin anywhere. */
    private void tagged(String root, boolean many) {
        String tag = "<tool_call>";
        rule(root, "free-0");
        for (int i = 0; i < tag.length(); i++) {
            String next = i + 1 < tag.length() ? "free-" + (i + 1) : "free-call";
            String on = i == 0 ? "" : literal(tag.charAt(0)) + " free-1 | ";
            String other = i == 0 ? "[^<]" : "[^<" + inClass(tag.charAt(i)) + "]";
            rule(
                    "free-" + i,
                    "\"\" | %s%s %s | %s free-0"
                            .formatted(on, literal(tag.charAt(i)), next, other));
        }
        rule(
                "free-call",
                "(\"\\n\" free-gap)? free-tagged | \" \" free-spaced | \"<\" free-1 | [%s] free-0"
                        .formatted(PUNCTUATION));
        rule(
                "free-spaced",
                "free-tagged | \"\\n\" free-gap free-tagged | \"<\" free-1 | [^{<\\n] free-0");
        rule("free-tagged", "free-object free-gap \"</tool_call>\"" + (many ? " free-0" : ""));
    }

    /** Calls are a list at the beginning, or there is none. */
    private void listed(String root, boolean many) {
        rule(root, "free-start");
        rule(
                "free-start",
                "\"\" | [%s] free-start | \"[\" free-opened | [^%s[] free-text"
                        .formatted(BLANKS, BLANKS));
        rule(
                "free-opened",
                "\"\" | [%s] free-list | \"{\" free-key | \"T\" free-mark-0 | [^%s{T] free-text"
                        .formatted(BLANKS, BLANKS));
        state("free-list", '{', "free-key");
        word("free-mark-", "OOL_CALLS]", "free-marked");
        rule("free-marked", "free-gap \"[\" free-gap free-object free-after");
        key();
        rule("free-after", (many ? more("\",\" free-gap") : "") + "free-gap \"]\"");
    }

    /** The calls are the whole answer, or there is none. */
    private void bare(String root, boolean many) {
        rule(root, "free-start");
        rule(
                "free-start",
                "\"\" | [%s] free-start | \"{\" free-key | \"<\" free-mark-0 | [^%s{<] free-text"
                        .formatted(BLANKS, BLANKS));
        word("free-mark-", "|python_tag|>", "free-marked");
        state("free-marked", '{', "free-key");
        key();
        rule("free-after", many ? more("([,;] free-gap)?") + "free-gap" : "\"\"");
    }

    private static String more(String separator) {
        return "(free-gap %s free-object){0,%s} ".formatted(separator, MOST_MORE_CALLS);
    }

    /**
     * After the brace of what may be a call: the first member decides. Other text ends up in {@code
     * free-text}.
     */
    private void key() {
        state("free-key", '"', anyOrder ? "free-member" : "free-name-0");
        word("free-name-", "name\"", CallSyntax.REST + " free-after");
        if (anyOrder) {
            rule(
                    "free-member",
                    "\"\" | \"n\" free-name-1 | \"t\" free-type-0 | \"p\" free-parameters-0 | [^ntp] free-text");
            word(
                    "free-type-",
                    "ype\": \"function\",",
                    "free-gap " + CallSyntax.MEMBERS + " free-after");
            word("free-parameters-", "arameters\"", CallSyntax.ARGUMENTS_FIRST + " free-after");
        }
        rule("free-text", "\"\" | . free-text");
    }

    /** Blanks, then one character that leads on. */
    private void state(String name, char expected, String next) {
        rule(
                name,
                "\"\" | [%s] %s | %s %s | [^%s%s] free-text"
                        .formatted(
                                BLANKS, name, literal(expected), next, BLANKS, inClass(expected)));
    }

    /** One character after the other. */
    private void word(String name, String expected, String next) {
        for (int i = 0; i < expected.length(); i++) {
            char one = expected.charAt(i);
            String on = i + 1 < expected.length() ? name + (i + 1) : next;
            rule(
                    name + i,
                    "\"\" | %s %s | [^%s] free-text".formatted(literal(one), on, inClass(one)));
        }
    }

    private static String literal(char one) {
        return one == '"' ? "\"\\\"\"" : "\"" + one + "\"";
    }

    private static String inClass(char one) {
        return one == ']' ? "\\]" : String.valueOf(one);
    }

    private void rule(String name, String body) {
        rules.append(name).append(" ::= ").append(body).append('\n');
    }
}
