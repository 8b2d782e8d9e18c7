package coop.sahkar.deploy.docs;

import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * A code block in the documentation.
 *
 * @param marker the HTML comment before the block: {@code run by SomeTest}, or {@code not run:
 *     why}; empty if {@code ExamplesIT} runs it
 * @param language the language of the code fence; empty for shell commands
 */
public record Example(Path page, String marker, String language, String text) {
    private static final Pattern WORD =
            Pattern.compile("#.*|[|;]|&&|[<>]+ *\\S+|(?:\"[^\"]*\"|'[^']*'|[^\\s\"'|;<>])+");
    private static final Pattern SAHKAR = Pattern.compile("(?:\\./|bin/)?sahkar");
    private static final Pattern PLAIN_COMMAND =
            Pattern.compile("(?:\\./)?sahkar [^|<>;&#]*(#.*)?");
    private static final Pattern SEPARATOR = Pattern.compile("[|;]|&&");
    private static final Pattern IN_CONTAINER = Pattern.compile("run|exec");

    /** True if {@code ExamplesIT} runs this example. */
    public boolean runs() {
        return marker.isEmpty();
    }

    /** Returns a copy with every match of the pattern replaced, to fill in placeholders. */
    public Example with(String pattern, String replacement) {
        return new Example(page, marker, language, text.replaceAll(pattern, replacement));
    }

    /** True if every line is a plain {@code sahkar} command that needs no shell. */
    public boolean onlySahkar() {
        return text.lines().allMatch(line -> PLAIN_COMMAND.matcher(line).matches());
    }

    /** Returns the arguments of each {@code sahkar} invocation in the example. */
    public List<List<String>> commands() {
        return language.isEmpty() ? commands(text) : List.of();
    }

    /** Returns the arguments of each {@code sahkar} invocation in a shell script. */
    static List<List<String>> commands(String text) {
        List<List<String>> found = new ArrayList<>();
        for (String line : text.replace("\\\n", " ").lines().toList()) {
            List<String> words = new ArrayList<>();
            Matcher word = WORD.matcher(line);
            while (word.find()) {
                if (SEPARATOR.matcher(word.group()).matches()) {
                    add(words, found);
                    words.clear();
                } else if (!word.group().startsWith("#") && !word.group().matches("[<>].*")) {
                    words.add(word.group().replaceAll("[\"']", ""));
                }
            }
            add(words, found);
        }
        return found;
    }

    private static void add(List<String> words, List<List<String>> found) {
        for (int i = 0; i < words.size(); i++) {
            boolean command =
                    i == 0
                            || words.getFirst().equals("sudo")
                            || words.subList(0, i).stream()
                                    .anyMatch(w -> IN_CONTAINER.matcher(w).matches());
            if (command && SAHKAR.matcher(words.get(i)).matches()) {
                found.add(List.copyOf(words.subList(i + 1, words.size())));
                return;
            }
        }
    }

    @Override
    public String toString() {
        return page + ": " + text.lines().findFirst().orElse("");
    }
}
