package coop.sahkar.worker.gguf;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.proto.LlamaRelease;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.junit.jupiter.api.Test;

/** Checks that the architectures in docs/models.md match those that the exactness test runs. */
class ArchitectureTableTest {
    private static final Pattern ROW =
            Pattern.compile("\\| (.+) \\| (\\d+) layers? \\| (any|v0.5 or newer) \\|.*");

    private static final Pattern ID = Pattern.compile("`([^`]+)`");

    @Test
    void listsEachSplittableArchitectureWithItsGranularityAndRelease() throws Exception {
        Map<String, String> documented = new TreeMap<>();
        for (String line : Files.readAllLines(Path.of("..", "docs", "models.md"))) {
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
                .filter(Architecture::isSplittable)
                .forEach(one ->
                        tested.put(
                                one.id(),
                                "%d, %s"
                                        .formatted(
                                                one.grain(),
                                                one.oldestRelease() == LlamaRelease.B4916
                                                        ? "any"
                                                        : "v0.5 or newer")));
        assertThat(documented).isEqualTo(tested);
    }

    @Test
    void listsTheUnsplittableArchitectures() throws Exception {
        String page = Files.readString(Path.of("..", "docs", "models.md"));
        String below = page.substring(page.indexOf("## Models that run whole"));
        List<String> documented =
                ID.matcher(
                                below.lines()
                                        .filter(line -> line.startsWith("`"))
                                        .findFirst()
                                        .orElse(""))
                        .results()
                        .map(id -> id.group(1))
                        .toList();
        assertThat(documented).isNotEmpty().allMatch(UnsplittableArchitectures::contains);
    }
}
