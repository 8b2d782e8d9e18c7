package coop.sahkar.model.gguf;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.proto.LlamaRelease;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.junit.jupiter.api.Test;

/** Checks the architectures in the documentation against those that a pool serves. */
class ArchitectureTableTest {
    private static final Path PAGE = Path.of("../..", "docs", "models.md");
    private static final Path COVERAGE = Path.of("../..", "docs", "internals", "architectures.md");

    private static final Pattern ROW =
            Pattern.compile("\\| (.+) \\| (\\d+) layers? \\| (any|v0.[59] or newer) \\|.*");

    private static final Pattern MODELS = Pattern.compile("[^`]+ \\(`([^`]+)`\\)");

    private static final Pattern ID = Pattern.compile("`([^`]+)`");

    @Test
    void listsEachSplittableArchitectureWithItsGranularityAndRelease() throws Exception {
        Map<String, String> documented = new TreeMap<>();
        for (String line : Files.readAllLines(PAGE)) {
            Matcher row = ROW.matcher(line);
            if (row.matches()) {
                Matcher ids = ID.matcher(row.group(1));
                while (ids.find()) {
                    String splitAndRelease = "%s, %s".formatted(row.group(2), row.group(3));
                    assertThat(documented.put(ids.group(1), splitAndRelease)).isNull();
                }
            }
        }
        Map<String, String> tested = new TreeMap<>();
        Arrays.stream(Architecture.values())
                .filter(one -> one.isSplittable() && !one.hasIrregularSplitPoints())
                .forEach(one ->
                        tested.put(
                                one.id(),
                                "%d, %s"
                                        .formatted(
                                                one.grain(),
                                                one.oldestRelease() == LlamaRelease.B4916
                                                        ? "any"
                                                        : one.oldestRelease().title()
                                                                + " or newer")));
        assertThat(documented).isEqualTo(tested);
    }

    @Test
    void listsEachArchitectureWithIrregularSplitPoints() throws Exception {
        assertThat(architecturesOfModelsIn(PAGE, "Architectures with irregular split points"))
                .containsExactlyInAnyOrderElementsOf(
                        Arrays.stream(Architecture.values())
                                .filter(Architecture::hasIrregularSplitPoints)
                                .map(Architecture::id)
                                .toList());
    }

    @Test
    void listsTheUnsplittableArchitectures() throws Exception {
        String page = Files.readString(COVERAGE);
        String below = page.substring(page.indexOf("## Models that cannot be split"));
        List<String> documented =
                ID.matcher(
                                below.lines()
                                        .filter(line -> line.startsWith("`"))
                                        .findFirst()
                                        .orElse(""))
                        .results()
                        .map(id -> id.group(1))
                        .toList();
        assertThat(documented).isNotEmpty().allMatch(UnsplittableArchitectures.ALL::contains);
    }

    @Test
    void modelsListedAsTestedCanBeServed() throws Exception {
        assertThat(architecturesOfModelsIn(COVERAGE, "Test coverage"))
                .isNotEmpty()
                .allMatch(id -> Architecture.ofId(id).isPresent(), "is served");
    }

    @Test
    void modelsListedAsRefusedAreRefused() throws Exception {
        String page = Files.readString(PAGE);
        assertThat(
                        page.substring(page.indexOf("## Refused models"))
                                .lines()
                                .dropWhile(line -> !line.startsWith("|---"))
                                .takeWhile(line -> line.startsWith("|"))
                                .flatMap(row -> ID.matcher(row).results())
                                .map(id -> id.group(1)))
                .isNotEmpty()
                .allMatch(id -> Architecture.ofId(id).isEmpty(), "is refused");
    }

    /** Reads the first column of a section's table, where each model must name its architecture. */
    private static List<String> architecturesOfModelsIn(Path page, String heading)
            throws IOException {
        List<String> models =
                Files.readAllLines(page).stream()
                        .dropWhile(line -> !line.equals("## " + heading))
                        .dropWhile(line -> !line.startsWith("|---"))
                        .skip(1)
                        .takeWhile(line -> line.startsWith("|"))
                        .map(row -> row.substring(2, row.indexOf(" | ")))
                        .flatMap(cell -> Arrays.stream(cell.split("; ")))
                        .toList();
        assertThat(models).allMatch(MODELS.asMatchPredicate(), "names its architecture");
        return models.stream().map(entry -> MODELS.matcher(entry).replaceFirst("$1")).toList();
    }
}
