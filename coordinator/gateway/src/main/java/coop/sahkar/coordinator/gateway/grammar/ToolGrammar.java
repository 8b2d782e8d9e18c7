package coop.sahkar.coordinator.gateway.grammar;

import coop.sahkar.coordinator.gateway.core.GatewayLimits;
import coop.sahkar.coordinator.gateway.core.InvalidRequestException;
import coop.sahkar.proto.CallSyntax;
import coop.sahkar.proto.Limits;
import coop.sahkar.proto.grammar.Grammar;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.NavigableMap;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.function.Consumer;

/**
 * Builds a GBNF grammar for tool calls whose arguments follow the tools' schemas. The
 * model-specific call syntax is left to {@link CallSyntax}, whose rules the head adds.
 */
public final class ToolGrammar {
    private static final String ROOT = "root ::= ";

    /** The spellings of a call that {@link coop.sahkar.proto.CallReader} accepts. */
    private static final String MEMBER_RULES =
            """
            member-gap ::= [ \\t\\r\\n]{0,16}
            member-colon ::= member-gap ":" member-gap
            member-comma ::= member-gap "," member-gap
            member-id ::= "\\"id\\"" member-colon "\\"" [a-zA-Z0-9_-]{0,64} "\\""
            member-ignored ::= "\\"type\\"" member-colon "\\"function\\"" | member-id
            member-next ::= member-comma (member-ignored member-comma)?
            member-key ::= "\\"arguments\\"" | "\\"parameters\\""
            member-arguments ::= member-next member-key member-colon
            member-name ::= member-next "\\"name\\"" member-colon
            member-close ::= (member-comma member-ignored){0,2} member-gap "}"
            member-plain ::= "\\"name\\"" %1$s | member-key %2$s
            member-nested ::= "\\"function\\"" (%1$s | member-colon "{" member-gap member-plain member-close)
            %3$s ::= (member-ignored member-comma){0,2} (member-plain | member-nested)
            """
                    .formatted(CallSyntax.REST, CallSyntax.ARGUMENTS_FIRST, CallSyntax.MEMBERS);

    private final Set<String> rules = new LinkedHashSet<>();
    private final SchemaRelaxer relaxer = new SchemaRelaxer();

    /** If true, only strict tools get schema rules, so that many tools fit in the grammar. */
    private final boolean strictSchemasOnly;

    private int chars;

    /**
     * A grammar for tool calls.
     *
     * @param reduced whether schemas were left out to make it fit
     */
    public record Result(String grammar, boolean reduced) {}

    private ToolGrammar(boolean strictSchemasOnly) {
        this.strictSchemasOnly = strictSchemasOnly;
    }

    /**
     * Returns a grammar for tool calls, or for either tool calls or text.
     *
     * @param textGrammar the grammar of the text; empty if the response must be a tool call
     * @return empty if even the reduced grammar does not fit
     * @throws InvalidRequestException naming what is unsupported
     */
    public static Optional<Result> of(List<Tool> tools, boolean parallel, String textGrammar) {
        return largest(builder -> builder.addAll(tools, parallel, textGrammar));
    }

    /**
     * Returns a grammar that allows any text, but constrains a tool call once it starts. If even
     * the reduced grammar does not fit, the result has none, and calls are unconstrained.
     *
     * @throws InvalidRequestException naming what is unsupported
     */
    public static Result withFreeText(List<Tool> tools, boolean parallel) {
        return largest(builder -> builder.addWithFreeText(tools, parallel))
                .orElse(new Result("", true));
    }

    /** True if a grammar is within the limits after any head has added its syntax. */
    private static boolean isWithinLimits(String grammar) {
        return Arrays.stream(CallSyntax.values())
                .allMatch(syntax -> Grammar.faultWithTools(syntax.complete(grammar)).isEmpty());
    }

    private static Optional<Result> largest(Consumer<ToolGrammar> addRules) {
        for (boolean reduced : List.of(false, true)) {
            ToolGrammar builder = new ToolGrammar(reduced);
            addRules.accept(builder);
            String grammar = String.join("\n", builder.rules) + "\n";
            if (isWithinLimits(grammar)) {
                return Optional.of(new Result(grammar, reduced));
            }
        }
        return Optional.empty();
    }

    private void addAll(List<Tool> tools, boolean parallel, String textGrammar) {
        add(ROOT + (textGrammar.isEmpty() ? "calls" : "calls | form"));
        addCalls(tools, parallel);
        if (!textGrammar.isEmpty()) {
            include(textGrammar, "form");
        }
    }

    private void addWithFreeText(List<Tool> tools, boolean parallel) {
        add(ROOT + (parallel ? CallSyntax.FREE : CallSyntax.FREE_ONE));
        addArguments(tools);
        List<String> argumentsFirst = new ArrayList<>();
        for (int i = 0; i < tools.size(); i++) {
            argumentsFirst.add(
                    "args-%d member-name \"\\\"%s\\\"\"".formatted(i, tools.get(i).name()));
        }
        add(
                "%s ::= member-colon \"\\\"\" (%s) member-close"
                        .formatted(CallSyntax.REST, nameAndArguments(tools, "member-arguments")));
        add(
                "%s ::= member-colon (%s) member-close"
                        .formatted(CallSyntax.ARGUMENTS_FIRST, String.join(" | ", argumentsFirst)));
        MEMBER_RULES.lines().forEach(this::add);
    }

    private void addCalls(List<Tool> tools, boolean parallel) {
        String moreCalls =
                "(%s call){0,%d} ".formatted(CallSyntax.BETWEEN, GatewayLimits.MAX_TOOL_CALLS - 1);
        add(
                "calls ::= %s call %s%s"
                        .formatted(CallSyntax.OPEN, parallel ? moreCalls : "", CallSyntax.CLOSE));
        add(
                "call ::= %s \"{\\\"name\\\": \\\"\" (%s) \"}\" %s"
                        .formatted(
                                CallSyntax.BEGIN,
                                nameAndArguments(tools, CallSyntax.KEY),
                                CallSyntax.END));
        addArguments(tools);
    }

    private void addArguments(List<Tool> tools) {
        // A grammar beyond the limit is discarded, so the remaining schemas need no compiling.
        for (int i = 0; i < tools.size() && chars <= Limits.MAX_TOOLS_GRAMMAR_CHARS; i++) {
            include(argumentsGrammar(tools.get(i), "t" + i + "-"), "args-" + i);
        }
    }

    /**
     * Returns alternatives for a tool's name, its closing quote, a separator and its arguments. The
     * names form a trie, because llama.cpp keeps a stack for every alternative that still matches,
     * and its time per token grows with the square of their number.
     */
    private String nameAndArguments(List<Tool> tools, String separator) {
        NavigableMap<String, String> suffixes = new TreeMap<>();
        for (int i = 0; i < tools.size(); i++) {
            suffixes.put(tools.get(i).name() + '"', separator + " args-" + i);
        }
        return trie(suffixes, 0);
    }

    /** Returns alternatives for names whose first {@code matched} characters are the same. */
    private String trie(NavigableMap<String, String> suffixes, int matched) {
        List<String> alternatives = new ArrayList<>();
        String first = suffixes.firstKey();
        while (first != null) {
            String bound = first.substring(0, matched + 1) + Character.MAX_VALUE;
            NavigableMap<String, String> branch = suffixes.subMap(first, true, bound, false);
            int end = Arrays.mismatch(first.toCharArray(), branch.lastKey().toCharArray());
            String rest = branch.firstEntry().getValue();
            if (end >= 0) {
                String body = trie(branch, end);
                rest = "name-" + rules.size();
                add(rest + " ::= " + body);
            }
            String text = first.substring(matched, end < 0 ? first.length() : end);
            alternatives.add("\"%s\" %s".formatted(text.replace("\"", "\\\""), rest));
            first = suffixes.higherKey(branch.lastKey());
        }
        return String.join(" | ", alternatives);
    }

    /** An unsupported schema is rejected for a strict tool, and relaxed for any other. */
    private String argumentsGrammar(Tool tool, String prefix) {
        if (tool.parameters() == null) {
            return ROOT + "\"{}\"";
        }
        if (strictSchemasOnly && !tool.strict()) {
            return SchemaGrammar.anyObject();
        }
        String path = tool.path() + ".parameters";
        try {
            return SchemaGrammar.of(tool.parameters(), path, prefix);
        } catch (InvalidRequestException invalid) {
            if (tool.strict()) {
                throw invalid;
            }
        }
        try {
            return SchemaGrammar.of(relaxer.relaxArguments(tool.parameters()), path, prefix);
        } catch (InvalidRequestException unsupported) {
            return SchemaGrammar.anyObject();
        }
    }

    /** Includes another grammar with its root renamed. Rules that share a name are identical. */
    private void include(String grammar, String name) {
        for (String rule : grammar.split("\n", -1)) {
            add(rule.startsWith(ROOT) ? name + " ::= " + rule.substring(ROOT.length()) : rule);
        }
    }

    private void add(String rule) {
        if (!rule.isBlank() && rules.add(rule)) {
            chars += rule.length();
        }
    }
}
