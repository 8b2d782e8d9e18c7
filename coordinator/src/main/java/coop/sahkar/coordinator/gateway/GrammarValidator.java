package coop.sahkar.coordinator.gateway;

import java.util.HashSet;
import java.util.Optional;
import java.util.Set;
import java.util.regex.MatchResult;
import java.util.regex.Pattern;

/** Finds rules that a caller's grammar names and lacks, before a worker stumbles over them. */
final class GrammarValidator {
    private static final Pattern DEFINED = Pattern.compile("([A-Za-z0-9-]+)\\s*::=");
    private static final Pattern NAMED = Pattern.compile("[A-Za-z0-9-]+");
    private static final String OPENS = "\"[{<";
    private static final String CLOSES = "\"]}>";

    private GrammarValidator() {}

    /** What is wrong, as the end of a sentence; empty if nothing is. */
    static Optional<String> fault(String grammar) {
        StringBuilder names = new StringBuilder();
        int open = 0;
        for (int at = 0; at < grammar.length(); at++) {
            char now = grammar.charAt(at);
            int kind = OPENS.indexOf(now);
            if (kind >= 0) {
                at = end(grammar, at + 1, CLOSES.charAt(kind));
                names.append(' ');
            } else {
                names.append(now);
                open += now == '(' ? 1 : now == ')' ? -1 : 0;
            }
            if (open < 0 || at >= grammar.length()) {
                return Optional.of("has a bracket or quotation mark without its other");
            }
        }
        Set<String> defined = new HashSet<>();
        DEFINED.matcher(names).results().forEach(rule -> defined.add(rule.group(1)));
        return open > 0
                ? Optional.of("has a bracket without its other")
                : NAMED.matcher(names)
                        .results()
                        .map(MatchResult::group)
                        .filter(name -> !defined.contains(name))
                        .findFirst()
                        .map("names a rule %s that it lacks"::formatted);
    }

    private static int end(String grammar, int from, char close) {
        int at = from;
        while (at < grammar.length() && grammar.charAt(at) != close) {
            at += grammar.charAt(at) == '\\' ? 2 : 1;
        }
        return at;
    }
}
