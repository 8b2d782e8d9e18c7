package coop.sahkar.coordinator.gateway.grammar;

import java.util.HashSet;
import java.util.Optional;
import java.util.Set;
import java.util.regex.MatchResult;
import java.util.regex.Pattern;

/**
 * Checks a caller's GBNF grammar for unbalanced brackets and undefined rules before it reaches a
 * worker.
 */
public final class GrammarValidator {
    private static final Pattern RULE_DEFINITION = Pattern.compile("([A-Za-z0-9-]+)\\s*::=");
    private static final Pattern RULE_NAME = Pattern.compile("[A-Za-z0-9-]+");
    private static final String OPENERS = "\"[{<";
    private static final String CLOSERS = "\"]}>";

    private GrammarValidator() {}

    /** Returns the error as a phrase such as "has an unmatched bracket"; empty if there is none. */
    public static Optional<String> findError(String grammar) {
        StringBuilder names = new StringBuilder();
        int depth = 0;
        for (int index = 0; index < grammar.length(); index++) {
            char c = grammar.charAt(index);
            int kind = OPENERS.indexOf(c);
            if (kind >= 0) {
                index = findClosing(grammar, index + 1, CLOSERS.charAt(kind));
                names.append(' ');
            } else {
                names.append(c);
                depth += c == '(' ? 1 : c == ')' ? -1 : 0;
            }
            if (depth < 0 || index >= grammar.length()) {
                return Optional.of("has an unmatched bracket or quotation mark");
            }
        }
        Set<String> defined = new HashSet<>();
        RULE_DEFINITION.matcher(names).results().forEach(rule -> defined.add(rule.group(1)));
        return depth > 0
                ? Optional.of("has an unmatched bracket")
                : RULE_NAME
                        .matcher(names)
                        .results()
                        .map(MatchResult::group)
                        .filter(name -> !defined.contains(name))
                        .findFirst()
                        .map("refers to the undefined rule %s"::formatted);
    }

    private static int findClosing(String grammar, int from, char close) {
        int index = from;
        while (index < grammar.length() && grammar.charAt(index) != close) {
            index += grammar.charAt(index) == '\\' ? 2 : 1;
        }
        return index;
    }
}
