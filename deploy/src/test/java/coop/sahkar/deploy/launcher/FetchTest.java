package coop.sahkar.deploy.launcher;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import coop.sahkar.testing.SystemStage;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CountDownLatch;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/**
 * Tests the launcher on a machine without a JDK, Maven or npm: the real scripts download small
 * stand-ins from a local site. The tools that the scripts may call are linked into a separate
 * folder, so that a test can remove one. Needs curl, wget, flock and unshare, which the demo does
 * not.
 */
@SystemStage
class FetchTest extends BareMachine {
    FetchTest() throws IOException {}

    @Test
    void aJdkIsFetchedOnceAndCached() throws Exception {
        Run first = run("fetch.sh", "jdk");
        Run second = run("fetch.sh", "jdk");

        assertThat(first.exitCode()).as(first.err()).isZero();
        assertThat(first.out()).isEqualTo(cache.resolve("jdk").resolve(JDK).toString());
        assertThat(first.err())
                .startsWith("sahkar: there is no JDK 25 here: fetching Eclipse Temurin's " + JDK);
        assertThat(second).isEqualTo(new Run(0, first.out(), ""));
        assertThat(site.downloadOffsets).containsExactly(0);
        assertThat(Path.of(first.out(), "bin/javac")).isExecutable();
        assertCacheContainsOnly("jdk");
    }

    @ParameterizedTest
    @CsvSource({
        "Linux, x86_64, glibc, linux, x64",
        "Linux, aarch64, glibc, linux, aarch64",
        "Linux, x86_64, musl, alpine-linux, x64",
        "Darwin, x86_64, none, mac, x64",
        "Darwin, arm64, none, mac, aarch64"
    })
    void eachPlatformGetsItsOwnJdk(
            String system, String machine, String libc, String os, String architecture)
            throws Exception {
        stubTool(
                "uname",
                "if [ $1 = -s ]; then echo %s; else echo %s; fi".formatted(system, machine));
        stubTool("ldd", "echo '%s libc' >&2; exit 1".formatted(libc));
        String home = system.equals("Darwin") ? "/Contents/Home" : "";
        site.close();
        site = new ToolSite(jdk(home), maven());

        Run run = run("fetch.sh", "jdk");

        assertThat(run.out()).as(run.err()).endsWith(JDK + home);
        assertThat(site.requests.getFirst())
                .contains("architecture=" + architecture + "&image_type=jdk&os=" + os + "&");
    }

    @ParameterizedTest
    @CsvSource({"curl, true", "curl, false", "wget, true"})
    void anInterruptedDownloadIsResumed(String client, boolean ranges) throws Exception {
        keepOnlyDownloader(client);
        site.interruptionsLeft.set(2);
        site.supportsRanges = ranges;

        Run run = run("fetch.sh", "jdk");

        assertThat(run.exitCode()).as(run.err()).isZero();
        assertThat(site.downloadOffsets.getFirst()).isZero();
        assertThat(site.downloadOffsets.stream().anyMatch(from -> from > 0)).isEqualTo(ranges);
        assertCacheContainsOnly("jdk");
    }

    @Test
    void theNextRunResumesAKilledDownload() throws Exception {
        assumeTrue(
                installed("flock").isPresent(), "resuming a download in the next run needs flock");
        site.hold = new CountDownLatch(1);
        Running first =
                start(List.of("sh", SCRIPTS.resolve("fetch.sh").toString(), "jdk"), "first");
        await().until(() -> partBytes() > 0);
        Stream.concat(Stream.of(first.process().toHandle()), first.process().descendants())
                .toList()
                .forEach(ProcessHandle::destroyForcibly);
        int _ = exitCodeOf(first.process());
        assertThat(cache.resolve("jdk")).doesNotExist();
        site.hold.countDown();

        Run run = run("fetch.sh", "jdk");

        assertThat(run.exitCode()).as(run.err()).isZero();
        assertThat(site.downloadOffsets).hasSize(2).last().matches(from -> from > 0);
        assertCacheContainsOnly("jdk");
    }

    @Test
    void twoTerminalsFetchOnce() throws Exception {
        assumeTrue(
                installed("flock").isPresent(),
                "concurrent downloads from two terminals need flock");
        site.hold = new CountDownLatch(1);
        List<String> command = List.of("sh", SCRIPTS.resolve("fetch.sh").toString(), "jdk");
        Running first = start(command, "first");
        await().until(() -> !site.downloadOffsets.isEmpty());
        Running second = start(command, "second");
        await().until(() -> Files.readString(second.err()).contains("another terminal"));
        site.hold.countDown();

        assertThat(first.awaitExit().out()).isNotEmpty().isEqualTo(second.awaitExit().out());
        assertThat(site.downloadOffsets).containsExactly(0);
    }

    @Test
    void aDownloadWithTheWrongChecksumIsDiscarded() throws Exception {
        site.wrongChecksums = true;

        Run run = run("fetch.sh", "jdk");

        assertThat(run.exitCode()).isEqualTo(2);
        assertThat(run.out()).isEmpty();
        assertThat(run.err()).contains("has another checksum than it should");
        assertCacheContainsOnly();
    }

    @Test
    void reportsWhyNoJdkCanBeFetched() throws Exception {
        site.offersJdk = false;
        assertRefused(Map.of(), "offers none for ");
        assertRefused(
                Map.of("SAHKAR_FETCH_JDK", site.address() + "/nowhere"),
                "does not say where to get one");
        int requestCount = site.requests.size();
        assertRefused(
                Map.of("SAHKAR_FETCH_JDK", "off"),
                "there is no JDK 25 here, and none is to be fetched");
        assertRefused(
                Map.of("SAHKAR_FETCH_JDK", "yes"),
                "'yes' is neither off nor the address of a mirror");
        keepOnlyDownloader("neither");
        assertRefused(Map.of(), "neither curl nor wget");
        assertThat(site.requests).hasSize(requestCount);
    }

    /** Fetches both, as on a new machine. Runs only where the test can hide its own JDK. */
    @Test
    void mavenRunsWhereThereIsNeitherMavenNorJava() throws Exception {
        String script =
                """
                if [ -d /usr/lib/jvm ]; then mount -t tmpfs none /usr/lib/jvm || exit 99; fi
                . "$0/find-java.sh"
                if find_java_home; then exit 99; fi
                exec "$0/../../../../mvnw" clean install
                """;
        Optional<Path> unshare = installed("unshare");
        assumeTrue(unshare.isPresent(), "hiding the installed JDK needs unshare");
        List<String> command =
                List.of(
                        unshare.orElseThrow().toString(),
                        "-m",
                        "sh",
                        "-c",
                        script,
                        SCRIPTS.toString());

        Run run = start(command, "mvnw").awaitExit();

        assumeTrue(
                run.exitCode() != 99 && !run.err().startsWith("unshare:"),
                () -> "the installed JDK cannot be hidden here: " + run);
        assertThat(run.exitCode()).as(run.err()).isZero();
        assertThat(run.out()).isEqualTo("clean install with " + cache.resolve("jdk").resolve(JDK));
        assertThat(run.err()).contains("there is no Maven here: fetching Apache Maven 3.");
    }

    @ParameterizedTest
    @CsvSource({
        "Linux, x86_64, linux-x64",
        "Linux, aarch64, linux-arm64",
        "Darwin, x86_64, darwin-x64",
        "Darwin, arm64, darwin-arm64"
    })
    void nodeIsFetchedOnceForThisSystem(String system, String machine, String build)
            throws Exception {
        stubTool(
                "uname",
                "if [ $1 = -s ]; then echo %s; else echo %s; fi".formatted(system, machine));
        offerNode("echo v22.1.0", "echo 10.0.0");

        Run first = run("fetch.sh", "node", "22.1.0");
        Run second = run("fetch.sh", "node", "22.1.0");

        assertThat(first.out()).as(first.err()).isEqualTo(cache.resolve("node-v22.1.0").toString());
        assertThat(first.err()).startsWith("sahkar: there is no npm here: fetching Node.js 22.1.0");
        assertThat(second).isEqualTo(new Run(0, first.out(), ""));
        assertThat(site.requests)
                .containsExactly(
                        "/dist/v22.1.0/SHASUMS256.txt",
                        "/dist/v22.1.0/node-v22.1.0-" + build + ".tar.gz");
        assertCacheContainsOnly("node-v22.1.0");
    }

    @ParameterizedTest
    @CsvSource({"true, exit 0, has another checksum", "false, exit 127, does not run here"})
    void anUnusableNodeIsNotKept(boolean wrongChecksum, String node, String message)
            throws Exception {
        offerNode(node, "exit 0");
        site.wrongChecksums = wrongChecksum;

        Run run = run("fetch.sh", "node", "22.1.0");

        assertThat(run.exitCode()).isEqualTo(2);
        assertThat(run.err()).contains(message, "Install npm", "SAHKAR_FETCH_NODE");
        assertCacheContainsOnly();
    }

    private void assertRefused(Map<String, String> environment, String reason) throws Exception {
        List<String> command = List.of("sh", SCRIPTS.resolve("fetch.sh").toString(), "jdk");
        Run run = start(command, "refused", environment).awaitExit();
        assertThat(run.exitCode()).isEqualTo(2);
        assertThat(run.out()).isEmpty();
        assertThat(run.err()).contains(reason).contains("Install a JDK 25");
    }

    private void assertCacheContainsOnly(String... names) throws IOException {
        try (Stream<Path> left = Files.list(cache)) {
            assertThat(left.map(path -> path.getFileName().toString()))
                    .filteredOn(file -> !file.equals(".fetching"))
                    .containsExactly(names);
        }
    }

    private long partBytes() throws IOException {
        if (!Files.isDirectory(cache)) {
            return 0;
        }
        try (Stream<Path> files = Files.list(cache)) {
            return files.filter(file -> file.toString().endsWith(".part"))
                    .mapToLong(file -> file.toFile().length())
                    .sum();
        }
    }
}
