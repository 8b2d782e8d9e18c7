package coop.sahkar.deploy.monitoring;

import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeSet;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * Extracts the metrics and labels that a PromQL expression uses. Parses just enough of the language
 * to distinguish metric names from functions and labels.
 */
final class PromQl {
    private static final Pattern TOKEN =
            Pattern.compile(
                    "\"(?:[^\"\\\\]|\\\\.)*\"|\\$\\w+|[.\\d][\\w.]*|[A-Za-z_:][\\w:]*|[=!]~|[<>=!]=|\\S");

    private static final Pattern NAME = Pattern.compile("[A-Za-z_:][\\w:]*");
    private static final String LABEL_LIST_KEYWORDS =
            "by without on ignoring group_left group_right".replace(' ', '|');
    private static final String OPERATORS = "and|or|unless|offset|bool|atan2|inf|nan";
    private static final Map<String, String> BRACKETS = Map.of(")", "(", "]", "[", "}", "{");

    /** The built-in functions and aggregations of Prometheus 2. */
    private static final Set<String> FUNCTIONS =
            Set.of(
                    """
                    avg bottomk count count_values group max min quantile stddev stdvar sum topk
                    abs absent absent_over_time acos acosh asin asinh atan atanh avg_over_time ceil changes
                    clamp clamp_max clamp_min cos cosh count_over_time day_of_month day_of_week day_of_year
                    days_in_month deg delta deriv exp floor histogram_quantile holt_winters hour idelta
                    increase irate label_join label_replace last_over_time ln log10 log2 max_over_time
                    min_over_time minute month pi predict_linear present_over_time quantile_over_time rad
                    rate resets round scalar sgn sin sinh sort sort_desc sqrt stddev_over_time
                    stdvar_over_time sum_over_time tan tanh time timestamp vector year
                    """
                            .strip()
                            .split("\\s+"));

    /**
     * A metric selector.
     *
     * @param labels the value of each label matcher, by label name
     */
    record Selector(String metric, Map<String, String> labels) {}

    private final List<String> tokens;
    private final List<Selector> selectors = new ArrayList<>();
    private final Set<String> grouping = new TreeSet<>();
    private int position;

    private PromQl(List<String> tokens) {
        this.tokens = tokens;
    }

    /**
     * Parses an expression.
     *
     * @throws IllegalArgumentException if brackets are unbalanced or a function is unknown
     */
    static PromQl parse(String expression) {
        List<String> tokens = new ArrayList<>();
        Matcher token = TOKEN.matcher(expression);
        while (token.find()) {
            tokens.add(token.group());
        }
        checkBalanced(tokens, expression);
        PromQl query = new PromQl(tokens);
        while (query.position < tokens.size()) {
            query.next();
        }
        return query;
    }

    List<Selector> selectors() {
        return selectors;
    }

    /** Labels that results are grouped or matched by. */
    Set<String> grouping() {
        return grouping;
    }

    private static void checkBalanced(List<String> tokens, String expression) {
        Deque<String> open = new ArrayDeque<>();
        for (String token : tokens) {
            if (BRACKETS.containsValue(token)) {
                open.push(token);
            } else if (BRACKETS.containsKey(token)
                    && (open.isEmpty() || !open.pop().equals(BRACKETS.get(token)))) {
                throw new IllegalArgumentException("nothing opens '" + token + "': " + expression);
            }
        }
        if (!open.isEmpty()) {
            throw new IllegalArgumentException(
                    "nothing closes '" + open.pop() + "': " + expression);
        }
    }

    private void next() {
        String token = tokens.get(position++);
        if (!NAME.matcher(token).matches() || token.matches(OPERATORS)) {
            return;
        }
        if (token.matches(LABEL_LIST_KEYWORDS)) {
            while (!peek().equals(")")) {
                String label = tokens.get(position++);
                if (NAME.matcher(label).matches()) {
                    grouping.add(label);
                }
            }
        } else if (peek().matches("\\(|by|without")) {
            if (!FUNCTIONS.contains(token)) {
                throw new IllegalArgumentException("Prometheus has no function " + token);
            }
        } else {
            selectors.add(new Selector(token, matchers()));
        }
    }

    private Map<String, String> matchers() {
        Map<String, String> labels = new LinkedHashMap<>();
        if (peek().equals("{")) {
            position++;
            while (!peek().equals("}")) {
                String label = tokens.get(position);
                String value = tokens.get(position + 2);
                labels.put(label, value.substring(1, value.length() - 1));
                position += 3;
                if (peek().equals(",")) {
                    position++;
                }
            }
        }
        return labels;
    }

    private String peek() {
        return position < tokens.size() ? tokens.get(position) : "";
    }
}
