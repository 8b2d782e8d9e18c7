package coop.sahkar.deploy.rules;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.testing.SystemStage;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.TreeSet;
import java.util.function.Predicate;
import java.util.regex.Pattern;
import org.junit.jupiter.api.Test;

/** Style rules that the compiler does not check. The limits are documented in CONTRIBUTING.md. */
@SystemStage
class TidyTest {
    private static final int MAX_METHOD_LINES = 60;

    /** String literals do not count: the formatter cannot split them. */
    private static final int MAX_COLUMNS = 110;

    private static final long MAX_FILE_BYTES = 5_000_000;
    private static final Pattern UNFINISHED_MARKER =
            Pattern.compile("\\b(TO" + "DO|FIX" + "ME|X" + "XX)\\b");
    private static final Pattern OWN_TIMEOUT = Pattern.compile("\\.atMost\\(");
    private static final Pattern CAMPAIGN_USE =
            Pattern.compile("getBoolean\\(\"sahkar\\.campaign|\\b(TimeLimit|CrashSample)\\.");
    private static final Pattern CAMPAIGN_CLASS =
            Pattern.compile("(?m)^@(StricterInCampaign|CampaignOnly)$");
    private static final Pattern HOST_NETWORK_CHANGE =
            Pattern.compile("\\b(NamespaceSupport|NamespaceNetwork|PrivateNetwork|Containers)\\.");
    private static final Pattern HOST_NETWORK_LOCK =
            Pattern.compile("(?m)@ChangesHostNetwork|^@(Isolated|CampaignOnly)");

    @Test
    void linesAreShort() {
        List<String> tooLong = new ArrayList<>();
        for (Path path : SourceTree.javaFiles()) {
            int number = 0;
            for (String line : JavaText.withoutStrings(SourceTree.read(path)).lines().toList()) {
                number++;
                if (line.length() > MAX_COLUMNS) {
                    tooLong.add(SourceTree.relative(path) + ":" + number);
                }
            }
        }
        assertThat(tooLong).isEmpty();
    }

    @Test
    void nothingIsIndentedWithTabs() {
        assertThat(lines(line -> line.indexOf('\t') >= 0)).isEmpty();
    }

    @Test
    void thereAreNoUnfinishedWorkMarkers() {
        assertThat(lines(line -> UNFINISHED_MARKER.matcher(line).find())).isEmpty();
    }

    /** A custom timeout would make a test depend on the machine's speed. */
    @Test
    void waitsUseTheGlobalTimeout() {
        assertThat(lines(line -> OWN_TIMEOUT.matcher(line).find())).isEmpty();
    }

    /** The campaign selects by annotation, so it would never use such a class's larger sizes. */
    @Test
    void theCampaignRunsEveryTestThatDependsOnIt() {
        assertEachUseIsMarked(".*(Test|IT)", CAMPAIGN_USE, CAMPAIGN_CLASS);
    }

    /** The system stage runs two classes at a time. */
    @Test
    void browsersNeverRunBesideAChangeOfTheNetwork() {
        assertEachUseIsMarked(".*IT", HOST_NETWORK_CHANGE, HOST_NETWORK_LOCK);
        assertEachUseIsMarked(
                ".*", Pattern.compile("Chromium\\.start\\(\\)"), Pattern.compile("@UsesBrowser"));
    }

    private static void assertEachUseIsMarked(String classes, Pattern use, Pattern annotation) {
        assertThat(SourceTree.javaFiles())
                .filteredOn(path -> path.toString().matches(classes + "\\.java"))
                .filteredOn(path -> use.matcher(SourceTree.read(path)).find())
                .isNotEmpty()
                .allMatch(path -> annotation.matcher(SourceTree.read(path)).find());
    }

    /**
     * Refusal messages are part of the replicated state, and {@code client} and {@code proto} run
     * in third-party programs; %d prints different digits in an Arabic locale.
     */
    @Test
    void replicatedAndLibraryMessagesAreLocaleIndependent() {
        List<String> localeDependent = new ArrayList<>();
        for (Path path : SourceTree.javaFiles()) {
            String file = SourceTree.relative(path);
            boolean mustBeLocaleIndependent =
                    file.startsWith("client/src/main/")
                            || file.startsWith("proto/src/main/")
                            || file.contains("main/java/coop/sahkar/coordinator/state/")
                            || file.contains("main/java/coop/sahkar/governance/");
            if (mustBeLocaleIndependent && SourceTree.read(path).contains("%" + "d")) {
                localeDependent.add(file);
            }
        }
        assertThat(localeDependent).isEmpty();
    }

    @Test
    void methodsAreShort() {
        List<String> tooLong = new ArrayList<>();
        int seen = 0;
        for (Path path : SourceTree.javaFiles()) {
            for (JavaText.Method method : JavaText.methods(SourceTree.read(path))) {
                seen++;
                if (method.lines() > MAX_METHOD_LINES) {
                    tooLong.add(
                            "%s:%d %s has %d lines"
                                    .formatted(
                                            SourceTree.relative(path),
                                            method.line(),
                                            method.name(),
                                            method.lines()));
                }
            }
        }
        assertThat(tooLong).isEmpty();
        assertThat(seen).as("methods found").isGreaterThan(500);
    }

    @Test
    void everyPackageHasAPackageInfo() {
        Set<String> undocumented = new TreeSet<>();
        for (Path path : SourceTree.javaFiles()) {
            Path folder = path.resolveSibling(".").normalize();
            if (path.toString().contains("src/main/java")
                    && !Files.exists(folder.resolve("package-info.java"))) {
                undocumented.add(SourceTree.relative(folder));
            }
        }
        assertThat(undocumented).isEmpty();
    }

    @Test
    void onlyModelsAreLarge() throws IOException {
        List<String> large = new ArrayList<>();
        for (Path path : SourceTree.files()) {
            if (Files.size(path) > MAX_FILE_BYTES && !path.toString().contains("/sahkar-tiny/")) {
                large.add(SourceTree.relative(path));
            }
        }
        assertThat(large).isEmpty();
    }

    @Test
    void methodsAreFoundByTheirBraces() {
        String source =
                """
                class A {
                    int[] x = {1};
                    A() {
                    }
                    void b(String s) {
                        if (s.equals("{")) { // }
                            return;
                        }
                    }
                    Runnable r = () -> {
                    };
                }
                """;
        assertThat(JavaText.methods(source))
                .containsExactly(new JavaText.Method("A", 3, 2), new JavaText.Method("b", 5, 5));
    }

    private static List<String> lines(Predicate<String> bad) {
        List<String> found = new ArrayList<>();
        for (Path path : SourceTree.javaFiles()) {
            int number = 0;
            for (String line : SourceTree.read(path).lines().toList()) {
                number++;
                if (bad.test(line)) {
                    found.add(SourceTree.relative(path) + ":" + number + ": " + line.strip());
                }
            }
        }
        return found;
    }
}
