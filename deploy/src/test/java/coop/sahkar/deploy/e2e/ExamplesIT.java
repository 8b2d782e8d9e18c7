package coop.sahkar.deploy.e2e;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.deploy.cli.InProcessCli;
import coop.sahkar.deploy.docs.Example;
import coop.sahkar.deploy.docs.Page;
import coop.sahkar.deploy.server.demo.Distribution;
import coop.sahkar.testing.SystemStage;
import coop.sahkar.testing.TestDefaults;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;

/** Runs the documentation's examples against a running pool. */
@SystemStage
class ExamplesIT extends WithPool {
    private String key = "";

    /** {@code sahkar doctor} compares the pool's clock with the system's. */
    @Override
    Instant startTime() {
        return Instant.now();
    }

    @BeforeAll
    void start() {
        pool().run("keys", "create", "--account", "asha", "--label", "example");
        key = pool().run("keys", "list").replaceFirst("(?s).*?(key-[0-9a-f]+).*", "$1");
    }

    /** Restores anonymous access, so that the next example needs no key. */
    @AfterEach
    void resetPolicy() {
        pool().run(
                        "policy",
                        "set",
                        "anonymous=on",
                        "tiers.anonymous.requests_per_minute=0",
                        "tiers.member.tokens_per_day=0");
    }

    static Stream<Example> examples() throws IOException {
        return Page.all().stream().flatMap(page -> page.examples().stream()).filter(Example::runs);
    }

    @ParameterizedTest
    @MethodSource("examples")
    void runs(Example example, @TempDir Path folder) throws Exception {
        Example localized =
                example.with("https://pool.example.org", "http://127.0.0.1:7311")
                        .with("127.0.0.1:7311", pool().address())
                        .with("key-0f3a6c1d2b4e5f60", key)
                        .with("old-model", pool().model())
                        .with("(?=(?:books|ledger)\\.csv|pool\\.backup)", folder + "/");
        Map<String, String> environment =
                Map.of(
                        "HOME", folder.toString(),
                        "SAHKAR_COORDINATOR", pool().address(),
                        "SAHKAR_DATA", pool().scratch().resolve("coordinator").toString());
        if (localized.onlySahkar()) {
            for (List<String> arguments : localized.commands()) {
                InProcessCli.Run run =
                        InProcessCli.run(environment, arguments.toArray(String[]::new));
                assertThat(run.exitCode()).as("%s: %s%s", arguments, run.out(), run.err()).isZero();
            }
        } else {
            runInShell(localized.text(), environment, folder);
        }
    }

    private static void runInShell(String text, Map<String, String> environment, Path folder)
            throws Exception {
        Files.createSymbolicLink(folder.resolve("sahkar"), Distribution.launcher());
        Files.writeString(folder.resolve(".curlrc"), "fail-with-body\nsilent\nshow-error\n");
        Path output = folder.resolve("output.txt");
        ProcessBuilder shell = new Distribution(folder).command(List.of());
        shell.environment().putAll(environment);
        shell.environment().merge("PATH", ":" + folder, String::concat);
        Process process =
                shell.command("bash", "-e", "-o", "pipefail", "-c", text)
                        .directory(folder.toFile())
                        .redirectInput(Path.of("/dev/null").toFile())
                        .redirectErrorStream(true)
                        .redirectOutput(output.toFile())
                        .start();
        boolean ended = process.waitFor(TestDefaults.HANG_SECONDS, TimeUnit.SECONDS);
        process.destroyForcibly();
        assertThat(ended).as("the shell exited; output: %s", Files.readString(output)).isTrue();
        assertThat(process.exitValue()).as(Files.readString(output)).isZero();
    }
}
