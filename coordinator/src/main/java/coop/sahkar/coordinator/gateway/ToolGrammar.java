package coop.sahkar.coordinator.gateway;

import coop.sahkar.proto.CallSyntax;
import coop.sahkar.proto.Grammar;
import java.util.ArrayList;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Set;

/**
 * A grammar for calls of functions, whose arguments follow the functions' schemas. How the model
 * writes calls it leaves to {@link CallSyntax}, whose rules the head adds.
 */
final class ToolGrammar {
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
    private final SchemaRelaxer loose = new SchemaRelaxer();

    /** Whether arguments follow a schema only where they must, so that many functions fit. */
    private final boolean brief;

    private ToolGrammar(boolean brief) {
        this.brief = brief;
    }

    /**
     * A grammar for calls, or for calls and other text.
     *
     * @param form grammar of the other text; empty: an answer must be a call
     * @throws InvalidRequestException naming what cannot be had
     */
    static String of(List<ToolReader.Tool> tools, boolean parallel, String form) {
        ToolGrammar made = new ToolGrammar(false);
        made.addAll(tools, parallel, form);
        if (made.isTooLarge()) {
            made = new ToolGrammar(true);
            made.addAll(tools, parallel, form);
        }
        return made.text();
    }

    private void addAll(List<ToolReader.Tool> tools, boolean parallel, String form) {
        add(ROOT + (form.isEmpty() ? "calls" : "calls | form"));
        addCalls(tools, parallel);
        if (!form.isEmpty()) {
            include(form, "form");
        }
    }

    /**
     * A grammar for any text, in which a call is one as soon as it begins. Functions that make too
     * large a grammar are called in whatever way the model likes.
     *
     * @return empty for none
     * @throws InvalidRequestException naming what cannot be had
     */
    static String free(List<ToolReader.Tool> tools, boolean parallel) {
        ToolGrammar made = new ToolGrammar(false);
        made.add(ROOT + (parallel ? CallSyntax.FREE : CallSyntax.FREE_ONE));
        made.addCalls(tools, true);
        List<String> nameFirst = new ArrayList<>();
        List<String> argumentsFirst = new ArrayList<>();
        for (int i = 0; i < tools.size(); i++) {
            String name = "\"\\\"%s\\\"\"".formatted(tools.get(i).name());
            nameFirst.add("%s member-arguments args-%d".formatted(name, i));
            argumentsFirst.add("args-%d member-name %s".formatted(i, name));
        }
        String rule = "%s ::= member-colon (%s) member-close";
        made.add(rule.formatted(CallSyntax.REST, String.join(" | ", nameFirst)));
        made.add(rule.formatted(CallSyntax.ARGUMENTS_FIRST, String.join(" | ", argumentsFirst)));
        MEMBER_RULES.lines().forEach(made::add);
        return made.isTooLarge() ? "" : made.written();
    }

    private void addCalls(List<ToolReader.Tool> tools, boolean parallel) {
        String more = "(%s call){0,%d} ".formatted(CallSyntax.BETWEEN, GatewayLimits.MAX_CALLS - 1);
        add(
                "calls ::= %s call %s%s"
                        .formatted(CallSyntax.OPEN, parallel ? more : "", CallSyntax.CLOSE));
        List<String> names = new ArrayList<>();
        for (int i = 0; i < tools.size(); i++) {
            names.add("call-" + i);
        }
        add(
                "call ::= %s (%s) %s"
                        .formatted(CallSyntax.BEGIN, String.join(" | ", names), CallSyntax.END));
        for (int i = 0; i < tools.size(); i++) {
            ToolReader.Tool tool = tools.get(i);
            add(
                    "%s ::= \"{\\\"name\\\": \\\"%s\\\"\" %s args-%d \"}\""
                            .formatted(names.get(i), tool.name(), CallSyntax.KEY, i));
            include(arguments(tool, "t" + i + "-"), "args-" + i);
        }
    }

    /**
     * A schema that no grammar holds to is refused only where it must be followed; elsewhere the
     * rest of it counts.
     */
    private String arguments(ToolReader.Tool tool, String prefix) {
        if (tool.parameters() == null) {
            return ROOT + "\"{}\"";
        }
        if (brief && !tool.strict()) {
            return SchemaGrammar.anyObject();
        }
        String at = tool.at() + ".parameters";
        try {
            return SchemaGrammar.of(tool.parameters(), at, prefix);
        } catch (InvalidRequestException refused) {
            if (tool.strict()) {
                throw refused;
            }
        }
        try {
            return SchemaGrammar.of(loose.ofArguments(tool.parameters()), at, prefix);
        } catch (InvalidRequestException impossible) {
            return SchemaGrammar.anyObject();
        }
    }

    /** Takes another grammar in, its root under a name; rules that both have are the same. */
    private void include(String grammar, String name) {
        for (String rule : grammar.split("\n", -1)) {
            add(rule.startsWith(ROOT) ? name + " ::= " + rule.substring(ROOT.length()) : rule);
        }
    }

    private void add(String rule) {
        if (!rule.isBlank()) {
            rules.add(rule);
        }
    }

    private String text() {
        if (isTooLarge()) {
            throw new InvalidRequestException(
                    "tools", "tools make too large a grammar; offer fewer or simpler functions.");
        }
        return written();
    }

    private boolean isTooLarge() {
        for (CallSyntax syntax : CallSyntax.values()) {
            if (Grammar.fault(syntax.complete(written())).isPresent()) {
                return true;
            }
        }
        return false;
    }

    private String written() {
        return String.join("\n", rules) + "\n";
    }
}
