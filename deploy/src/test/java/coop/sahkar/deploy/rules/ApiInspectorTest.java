package coop.sahkar.deploy.rules;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Collections;
import java.util.spi.ToolProvider;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Runs the helper of {@code .ci/compatibility} on a release and a build of a small API. */
class ApiInspectorTest {
    /** A line that starts with 1 is only in the release, and with 2 only in the build. */
    private static final String API =
            """
            package coop.sahkar.proto;
            @interface Internal {}
            1  public record Api(int a) {
            2  public record Api(int a, int b) {
            1    public record Gains(int a) {}
            2    public record Gains(int a, int b) { public Gains(int a) { this(a, 0); } }
            1    public record Loses(int a, int b) {}
            2    public record Loses(int a) {}
            1    public record Reordered(int a, int b) {}
            2    public record Reordered(int b, int a) {}
            1    protected record Retyped(java.util.List<String> a) {}
            2    protected record Retyped(java.util.List<Long> a) {}
            1    public record BecomesClass() {}
            2    public static final class BecomesClass {}
            2    @Internal
            1    public record MarkedLater(int a) {}
            2    public record MarkedLater(long a) {}

                 public sealed interface Sealed {}
            2    private record Added() implements Sealed {}
                 public sealed interface Indirect {}
                 sealed interface Middle extends Indirect {}
            2    public record AddedLeaf() implements Middle {}
            1    public sealed interface Unsealed {}
            2    public interface Unsealed {}
                 public sealed interface Unchanged {}
                 public record Leaf() implements Sealed, Middle, Unsealed, Unchanged {}
            1    public enum Bodies { A {}, B }
            2    public enum Bodies { A {}, B {} }

                 @Internal public sealed interface Marked {
            1      record Nested(int a) implements Marked {}
            2      record Nested(long a) implements Marked {}
            2      record Other() implements Marked {}
                 }
                 interface PackagePrivate {
            1      record Nested(int a) {}
            2      record Nested(long a) {}
                 }
            }
            """;

    @TempDir private static Path scratch = Path.of("");

    @BeforeAll
    static void compile() throws IOException {
        runTool(
                "javac",
                "-proc:none",
                "-cp",
                "",
                "-d",
                scratch.toString(),
                "../.ci/ApiInspector.java");
        for (int version = 1; version <= 2; version++) {
            Path folder = Files.createDirectory(scratch.resolve("version-" + version));
            String source = API.replaceAll("(?m)^" + version, "").replaceAll("(?m)^\\d.*", "");
            Path file = Files.writeString(folder.resolve("Api.java"), source);
            runTool("javac", "-proc:none", "-cp", "", "-d", folder.toString(), file.toString());
            runTool(
                    "jar",
                    "cf",
                    scratch.resolve(version + ".jar").toString(),
                    "-C",
                    folder.toString(),
                    ".");
        }
    }

    @Test
    void failsForEachChangedRecordAndSealedTypeAndNamesTheRemedy() throws Exception {
        String output = inspect(1, "patterns", "1.jar", "2.jar");

        assertThat(output.lines())
                .filteredOn(line -> line.endsWith(" changed"))
                .map(line -> line.replaceAll(".*[.$]| changed", ""))
                .containsExactlyInAnyOrder(
                        "Api",
                        "Gains",
                        "Loses",
                        "Reordered",
                        "Retyped",
                        "BecomesClass",
                        "MarkedLater",
                        "Sealed",
                        "Indirect",
                        "Unsealed");
        assertThat(output)
                .contains("record(int b, int a)", "Api$AddedLeaf")
                .contains("ExtendedOptions", "client-library.md#extending-the-api");
    }

    @Test
    void acceptsAnUnchangedApi() throws Exception {
        assertThat(inspect(0, "patterns", "1.jar", "1.jar")).doesNotContain("changed");
    }

    @Test
    void listsInternalTypesWithTheirNestedTypes() throws Exception {
        assertThat(inspect(0, "internal", "1.jar").lines())
                .contains("coop.sahkar.proto.Api$Marked;coop.sahkar.proto.Api$Marked$Nested");
    }

    private static void runTool(String name, String... arguments) {
        assertThat(
                        ToolProvider.findFirst(name)
                                .orElseThrow()
                                .run(System.out, System.err, arguments))
                .isZero();
    }

    private static String inspect(int exitCode, String... arguments) throws Exception {
        String java = Path.of(System.getProperty("java.home"), "bin", "java").toString();
        ProcessBuilder command = new ProcessBuilder(java, "-cp", ".", "ApiInspector");
        Collections.addAll(command.command(), arguments);
        Process process = command.directory(scratch.toFile()).redirectErrorStream(true).start();
        String output = new String(process.getInputStream().readAllBytes(), StandardCharsets.UTF_8);
        assertThat(process.waitFor()).as(output).isEqualTo(exitCode);
        return output;
    }
}
