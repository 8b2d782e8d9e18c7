package coop.sahkar.deploy.rules;

import java.io.IOException;
import java.nio.file.FileSystems;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.PathMatcher;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.stream.Stream;
import javax.xml.parsers.DocumentBuilderFactory;
import javax.xml.parsers.ParserConfigurationException;
import org.w3c.dom.Element;
import org.w3c.dom.NodeList;
import org.xml.sax.SAXException;

/**
 * Prints at the end of a build which tests were skipped and why; Maven itself only counts them.
 * {@code .ci/skips} checks these lines.
 */
public final class SkippedTests {
    private static final PathMatcher REPORT =
            FileSystems.getDefault().getPathMatcher("glob:**/target/*-reports/TEST-*.xml");

    /** The depth of a report file below the repository root. */
    private static final int DEPTH = 5;

    /** What JUnit and AssertJ put before a reason. */
    private static final String PREAMBLE =
            "^.* ==> |^\\S+Exception:\\s*(Assumption failed:|assumption was not met due to:)?\\s*";

    private SkippedTests() {}

    /** Takes the repository root and the build's start time as arguments. */
    public static void main(String[] arguments) throws Exception {
        lines(Path.of(arguments[0]), Instant.parse(arguments[1])).forEach(System.out::println);
    }

    /** Returns one line for each class and reason of the tests skipped since the given time. */
    static List<String> lines(Path top, Instant since)
            throws IOException, ParserConfigurationException, SAXException {
        Map<String, Integer> counts = new TreeMap<>();
        for (Path report : reports(top, since)) {
            NodeList skipped =
                    DocumentBuilderFactory.newDefaultInstance()
                            .newDocumentBuilder()
                            .parse(report.toFile())
                            .getElementsByTagName("skipped");
            String name = report.getFileName().toString().replaceAll(".*\\.(.+)\\.xml", "$1");
            for (int i = 0; i < skipped.getLength(); i++) {
                counts.merge(name + ": " + reason((Element) skipped.item(i)), 1, Integer::sum);
            }
        }
        List<String> lines = new ArrayList<>();
        counts.forEach((skip, count) -> lines.add("SKIPPED: %d of %s".formatted(count, skip)));
        return lines;
    }

    private static List<Path> reports(Path top, Instant since) throws IOException {
        try (Stream<Path> found =
                Files.find(
                        top,
                        DEPTH,
                        (file, attributes) ->
                                REPORT.matches(file)
                                        && !attributes
                                                .lastModifiedTime()
                                                .toInstant()
                                                .isBefore(since))) {
            return found.sorted().toList();
        }
    }

    private static String reason(Element skipped) {
        String message =
                skipped.hasAttribute("message")
                        ? skipped.getAttribute("message")
                        : skipped.getTextContent();
        return message.replaceFirst(PREAMBLE, "").lines().findFirst().orElse("").strip();
    }
}
