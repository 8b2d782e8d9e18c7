package coop.sahkar.deploy.rules;

import java.util.ArrayList;
import java.util.List;
import java.util.regex.Pattern;

/** Scans formatted Java source: finds methods by their braces and strips string literals. */
final class JavaText {
    /** A method with its first line and its length in lines. */
    record Method(String name, int line, int lines) {}

    private static final String STRINGS =
            "\"\"\".*?\"\"\"|\"(?:\\\\.|[^\"\\\\\\n])*\"|'(?:\\\\.|[^'\\\\\\n])+'";
    private static final Pattern STRING = Pattern.compile(STRINGS, Pattern.DOTALL);
    private static final Pattern NOT_CODE =
            Pattern.compile(STRINGS + "|//[^\\n]*|/\\*.*?\\*/", Pattern.DOTALL);
    private static final Pattern TYPE =
            Pattern.compile("\\b(class|interface|enum|record|@interface)\\s+\\w+");
    private static final Pattern CALLABLE = Pattern.compile("([\\w.<>]+)\\s*\\(");

    private JavaText() {}

    /**
     * Finds methods and constructors: blocks directly inside a type whose header has parentheses.
     */
    static List<Method> methods(String source) {
        String code = blank(source);
        List<Method> methods = new ArrayList<>();
        List<Boolean> typeAtDepth = new ArrayList<>();
        List<Integer> openedAt = new ArrayList<>();
        List<String> headers = new ArrayList<>();
        int headerStart = 0;
        int line = 1;
        for (int i = 0; i < code.length(); i++) {
            char c = code.charAt(i);
            if (c == '\n') {
                line++;
            } else if (c == ';') {
                headerStart = i + 1;
            } else if (c == '{') {
                String header = code.substring(headerStart, i);
                headers.add(header);
                typeAtDepth.add(TYPE.matcher(header).find());
                openedAt.add(line);
                headerStart = i + 1;
            } else if (c == '}' && !headers.isEmpty()) {
                String header = headers.removeLast();
                boolean isType = typeAtDepth.removeLast();
                int opened = openedAt.removeLast();
                boolean inType = !typeAtDepth.isEmpty() && typeAtDepth.getLast();
                var named = CALLABLE.matcher(header);
                if (!isType && inType && !header.contains("=") && named.find()) {
                    methods.add(new Method(named.group(1), opened, line - opened + 1));
                }
                headerStart = i + 1;
            }
        }
        return methods;
    }

    /**
     * Removes string literals but keeps line breaks, so that long messages do not count toward the
     * line length.
     */
    static String withoutStrings(String source) {
        return STRING.matcher(source).replaceAll(found -> found.group().replaceAll("[^\\n]", ""));
    }

    /** Replaces comments, string literals and character literals with spaces. */
    private static String blank(String source) {
        return NOT_CODE.matcher(source)
                .replaceAll(found -> found.group().replaceAll("[^\\n]", " "));
    }
}
