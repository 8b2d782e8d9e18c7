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

/** Runs the helper of {@code .ci/compatibility} on two releases and a build of a small API. */
class ApiInspectorTest {
    /** A line that starts with numbers is only in those versions. Version 3 is the build. */
    private static final String API =
            """
            package coop.sahkar.proto;
            @interface Internal {}
            12 public record Api(int a) {
            3  public record Api(int a, int b) {
            12   public record Gains(int a) {}
            3    public record Gains(int a, int b) { public Gains(int a) { this(a, 0); } }
            12   public record Loses(int a, int b) {}
            3    public record Loses(int a) {}
            12   public record Reordered(int a, int b) {}
            3    public record Reordered(int b, int a) {}
            12   protected record Retyped(java.util.List<String> a) {}
            3    protected record Retyped(java.util.List<Long> a) {}
            12   public record BecomesClass() {}
            3    public static final class BecomesClass {}
            1    public record ChangedOnce(int a) {}
            23   public record ChangedOnce(int a, int b) {}
            1    public record ChangedAgain(int a) {}
            2    public record ChangedAgain(int a, int b) {}
            3    public record ChangedAgain(int a, int b, int c) {}
            23   @Internal
            12   public record MarkedLater(int a) {}
            3    public record MarkedLater(long a) {}

                 public sealed interface Sealed {}
            3    private record Added() implements Sealed {}
                 public sealed interface Indirect {}
                 sealed interface Middle extends Indirect {}
            3    public record AddedLeaf() implements Middle {}
            12   public sealed interface Unsealed {}
            3    public interface Unsealed {}
                 public sealed interface Unchanged {}
                 public record Leaf() implements Sealed, Middle, Unsealed, Unchanged {}
            12   public enum Bodies { A {}, B }
            3    public enum Bodies { A {}, B {} }

                 @Internal public sealed interface Marked {
            12     record Nested(int a) implements Marked {}
            3      record Nested(long a) implements Marked {}
            3      record Other() implements Marked {}
                 }
                 interface PackagePrivate {
            12     record Nested(int a) {}
            3      record Nested(long a) {}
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
        for (int version = 1; version <= 3; version++) {
            Path folder = Files.createDirectory(scratch.resolve("version-" + version));
            String source =
                    API.replaceAll("(?m)^\\d*" + version + "\\d*", "").replaceAll("(?m)^\\d.*", "");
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
        String output = inspect(1, "patterns", "3.jar", "1.jar", "2.jar");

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
                        "ChangedAgain",
                        "MarkedLater",
                        "Sealed",
                        "Indirect",
                        "Unsealed");
        assertThat(output)
                .contains("record(int b, int a)", "Api$AddedLeaf")
                .contains("ExtendedOptions", "client-library.md#extending-the-api");
    }

    @Test
    void acceptsChangesThatWereReleased() throws Exception {
        assertThat(inspect(0, "patterns", "2.jar", "1.jar", "2.jar")).doesNotContain("changed");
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
