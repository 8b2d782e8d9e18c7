package coop.sahkar.deploy.docs;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/**
 * A Markdown page of the documentation.
 *
 * @param file path relative to the repository root
 */
public record Page(Path file, String text) {
    /** The repository root. Tests run in their module's directory. */
    static final Path ROOT = Path.of("..");

    private static final Pattern EXAMPLE =
            Pattern.compile("(?m)^(?:<!-- (.*) -->\\n)?```(\\w*)\\n((?:(?!```).*\\n)*)```$");
    private static final Pattern CODE = Pattern.compile("`([^`]+)`");
    private static final Pattern LINK = Pattern.compile("]\\(([^)\\s]+)\\)|src=\"([^\"]+)\"");
    private static final Pattern HEADING = Pattern.compile("(?m)^#+ (.+)$");
    private static final Pattern HIDDEN = Pattern.compile("(?s)<!--.*?-->|(?<=])\\([^)\\s]+\\)");
    private static final Pattern WORD = Pattern.compile("[\\p{L}\\p{N}]\\S*");

    /** Reads all pages. */
    public static List<Page> all() throws IOException {
        List<Page> pages = new ArrayList<>();
        for (String name : List.of("README.md", "README.hi.md", "CONTRIBUTING.md")) {
            pages.add(read(Path.of(name)));
        }
        try (Stream<Path> files = Files.walk(ROOT.resolve("docs"))) {
            for (Path file : files.filter(f -> f.toString().endsWith(".md")).sorted().toList()) {
                pages.add(read(ROOT.relativize(file)));
            }
        }
        return pages;
    }

    private static Page read(Path file) throws IOException {
        return new Page(file, Files.readString(ROOT.resolve(file)));
    }

    /** Returns the code blocks that a reader may paste, which excludes text diagrams. */
    public List<Example> examples() {
        return EXAMPLE.matcher(text)
                .results()
                .filter(found -> !found.group(2).equals("text"))
                .map(found ->
                        new Example(
                                file,
                                found.group(1) == null ? "" : found.group(1),
                                found.group(2),
                                found.group(3)))
                .toList();
    }

    /** True for the READMEs and the manual; false for the pages for contributors. */
    boolean isForUsers() {
        return !file.startsWith("docs/internals") && !file.endsWith("CONTRIBUTING.md");
    }

    /** Returns the text without comments and link targets. */
    String visibleText() {
        return HIDDEN.matcher(text).replaceAll("");
    }

    /** Counts the visible words, including those in tables and examples. */
    long wordCount() {
        return WORD.matcher(visibleText()).results().count();
    }

    private String prose() {
        return EXAMPLE.matcher(text).replaceAll("");
    }

    /** Returns the inline code spans of the prose and tables. */
    List<String> code() {
        return CODE.matcher(prose()).results().map(found -> found.group(1)).toList();
    }

    /** Returns the targets of links and images, as written. */
    List<String> links() {
        return LINK.matcher(CODE.matcher(prose()).replaceAll(""))
                .results()
                .map(found -> found.group(1) == null ? found.group(2) : found.group(1))
                .toList();
    }

    /** Returns the anchors that GitHub generates from the headings. */
    List<String> anchors() {
        List<String> anchors = new ArrayList<>();
        Map<String, Integer> times = new HashMap<>();
        Matcher heading = HEADING.matcher(prose());
        while (heading.find()) {
            String anchor =
                    heading.group(1)
                            .toLowerCase(Locale.ROOT)
                            .replaceAll("[^\\p{L}\\p{M}\\p{N}_ -]", "")
                            .replace(' ', '-');
            int before = times.merge(anchor, 1, Integer::sum) - 1;
            anchors.add(before == 0 ? anchor : anchor + "-" + before);
        }
        return anchors;
    }
}
