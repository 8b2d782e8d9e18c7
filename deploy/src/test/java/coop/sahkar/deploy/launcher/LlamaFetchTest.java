package coop.sahkar.deploy.launcher;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import coop.sahkar.testing.SystemStage;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.FileTime;
import java.security.MessageDigest;
import java.util.ArrayList;
import java.util.Base64;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/**
 * How {@code ./sahkar} gets llama.cpp on a machine without npm. The scripts and npm are real; Maven
 * is replaced by a script that assembles a distribution of what was fetched.
 */
@SystemStage
class LlamaFetchTest extends BareMachine {
    private static final String NATIVES = "worker/src/main/natives/";

    private static final String FAKE_MAVEN =
            """
            [ "$1" != --version ] || exit 0
            echo built >>builds
            echo '[INFO] Building Sahkar worker 0.1.0      [5/9]'
            [ ! -f broken ] || { echo '[ERROR] a compile error'; exit 1; }
            mkdir -p deploy/target/sahkar/lib
            cp -R worker/target/natives deploy/target/sahkar/lib/llama
            cp -R bin deploy/target/sahkar/
            : >deploy/target/sahkar/.built
            """;

    private Path clone = Path.of("");
    private byte[] llama = new byte[0];

    LlamaFetchTest() throws IOException {}

    @BeforeEach
    void createClone() throws Exception {
        clone = folder.resolve("my clone");
        for (String script :
                List.of(
                        "sahkar",
                        NATIVES + "bring.sh",
                        "deploy/src/main/launcher/fetch.sh",
                        "deploy/src/main/launcher/find-java.sh")) {
            Files.createDirectories(clone.resolve(script).getParent());
            Files.copy(Path.of("..", script), clone.resolve(script));
        }
        write(clone.resolve("mvnw"), FAKE_MAVEN);
        write(clone.resolve("bin/sahkar"), "cd \"${0%/*}/../lib/llama\" && echo */libllama.so");
        stubTool("uname", "if [ $1 = -s ]; then echo Linux; else echo x86_64; fi");

        write(folder.resolve("package/bins/any/libllama.so"), "");
        Files.writeString(folder.resolve("package/LICENSE"), "MIT");
        Files.writeString(
                folder.resolve("package/package.json"),
                "{\"name\": \"%s\", \"version\": \"%s\"}"
                        .formatted(ToolSite.NPM_PACKAGE, ToolSite.NPM_VERSION));
        llama = pack("package");
        pin(llama);
    }

    @Test
    void nodeIsFetchedToFetchLlamaCpp() throws Exception {
        offerRealNode();
        site.npmPackage = llama;

        Run run = sahkar("demo");

        assertThat(run.out()).as(run.err()).isEqualTo("linux-x64/libllama.so");
        assertThat(run.err())
                .contains("fetching Node.js", "fetching llama.cpp for linux-x64")
                .doesNotContain("b4916");
        assertThat(sahkar("demo")).isEqualTo(new Run(0, run.out(), ""));
    }

    @Test
    void theBuildShowsItsModulesAndItsFailure() throws Exception {
        assertThat(sahkar("status").err()).contains("[5/9] worker, after ", "built in ");

        Files.createFile(clone.resolve("broken"));
        Files.createFile(clone.resolve("pom.xml"));
        Files.setLastModifiedTime(
                clone.resolve("deploy/target/sahkar/.built"), FileTime.fromMillis(0));
        Run run = sahkar("status");

        assertThat(run.exitCode()).isEqualTo(1);
        assertThat(run.err()).contains("a compile error", "the whole log is in");
        assertThat(run.out()).isEmpty();
    }

    @Test
    void anNpmThatDoesNotRunIsNotUsed() throws Exception {
        stubTool("node", "echo 'No version is set for command node' >&2; exit 126");
        stubTool("npm", "exit 126");
        offerRealNode();
        site.npmPackage = llama;

        assertThat(sahkar("demo").out()).isEqualTo("linux-x64/libllama.so");
    }

    @Test
    void aFailureIsReportedAndTheNextDemoTriesAgain() throws Exception {
        Run offline = sahkar("demo");
        assertThat(offline.exitCode()).as(offline.err()).isZero();
        assertThat(offline.err())
                .contains(
                        "Node.js could not be fetched",
                        "SAHKAR_FETCH_NODE",
                        "b4916",
                        "Qwen3",
                        "gpt-oss",
                        "no GPU");
        assertThat(sahkar("status").err()).isEmpty();
        assertThat(sahkar("worker", "--llama", "/opt/llama.cpp").err()).isEmpty();

        offerRealNode();
        assertThat(sahkar("demo").err())
                .contains(
                        "npm cannot fetch llama-build@1.0.0 (404", "npm_config_registry", "b4916");

        site.npmPackage = llama;
        assertThat(sahkar("worker").out()).isEqualTo("linux-x64/libllama.so");
        assertThat(clone.resolve("builds")).hasContent("built");
    }

    @Test
    void aPackageWithAnotherChecksumIsDiscarded() throws Exception {
        offerRealNode();
        site.npmPackage = llama;
        pin(new byte[1]);

        Run run = sahkar("demo");

        assertThat(run.err()).contains("has the wrong checksum", "b4916");
        assertThat(clone.resolve("deploy/target/sahkar/lib/llama")).isEmptyDirectory();
    }

    private void pin(byte[] tarball) throws Exception {
        byte[] checksum = MessageDigest.getInstance("SHA-512").digest(tarball);
        Files.writeString(
                clone.resolve(NATIVES + "packages"),
                "linux-x64 %s %s sha512-%s\n"
                        .formatted(
                                ToolSite.NPM_PACKAGE,
                                ToolSite.NPM_VERSION,
                                Base64.getEncoder().encodeToString(checksum)));
    }

    private void offerRealNode() throws Exception {
        Optional<Path> node = installed("node");
        Optional<Path> npm = installed("npm");
        assumeTrue(
                node.isPresent() && npm.isPresent(), "fetching with npm, which is not installed");
        offerNode(
                "exec '" + node.orElseThrow() + "' \"$@\"",
                "exec '" + npm.orElseThrow() + "' \"$@\"");
    }

    private Run sahkar(String... arguments) throws Exception {
        List<String> command = new ArrayList<>(List.of("sh", clone.resolve("sahkar").toString()));
        command.addAll(List.of(arguments));
        Map<String, String> npm =
                Map.of(
                        "npm_config_registry",
                        site.address() + "/npm/",
                        "npm_config_update_notifier",
                        "false");
        return start(command, "sahkar", npm).awaitExit();
    }
}
