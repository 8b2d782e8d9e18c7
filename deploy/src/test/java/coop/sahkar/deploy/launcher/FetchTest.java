package coop.sahkar.deploy.launcher;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import coop.sahkar.testing.SystemStage;
import coop.sahkar.testing.TestDefaults;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Random;
import java.util.concurrent.CountDownLatch;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/**
 * What a machine without a JDK or Maven does: the scripts as they are, with small tools of the same
 * shape from a site of this machine. What the scripts may call lies in a folder of its own, so that
 * a test can leave something out. It needs curl, wget, flock and unshare, which the demo does not.
 */
@SystemStage
class FetchTest {
    private static final Path SCRIPTS = Path.of("src/main/launcher").toAbsolutePath();

    /** All that the scripts use, on any system; what this one does not have is left out. */
    private static final List<String> TOOLS =
            List.of(
                    ("cat curl cut dirname flock grep gzip head ldd ls mkdir mktemp mount mv openssl"
                                    + " readlink rm sed sh sha256sum sha512sum shasum sort tar tr"
                                    + " uname wc wget")
                            .split(" ", -1));

    private static final String JDK = "jdk-25.0.9+1";

    @TempDir private Path folder = Path.of("");
    private Path tools = Path.of("");
    private Path cache = Path.of("");
    private ToolSite site = new ToolSite(new byte[0], new byte[0]);

    private record Run(int exitCode, String out, String err) {}

    /** A script that runs. */
    private record Running(Process process, Path out, Path err) {
        Run end() throws IOException, InterruptedException {
            int code = exitCodeOf(process);
            return new Run(code, Files.readString(out).strip(), Files.readString(err));
        }
    }

    FetchTest() throws IOException {}

    @BeforeEach
    void prepare() throws Exception {
        tools = Files.createDirectory(folder.resolve("tools"));
        cache = folder.resolve("home/.cache/sahkar");
        for (String name : TOOLS) {
            Optional<Path> tool = installed(name);
            if (tool.isPresent()) {
                Files.createSymbolicLink(tools.resolve(name), tool.orElseThrow());
            }
        }
        site.close();
        site = new ToolSite(jdk(""), maven());
    }

    @AfterEach
    void end() throws IOException {
        site.close();
        for (String name : TOOLS) {
            Files.deleteIfExists(tools.resolve(name)); // a link that JUnit would warn of
        }
    }

    @Test
    void aJdkIsFetchedOnceAndKept() throws Exception {
        Run first = run("fetch.sh", "jdk");
        Run second = run("fetch.sh", "jdk");

        assertThat(first.exitCode()).as(first.err()).isZero();
        assertThat(first.out()).isEqualTo(cache.resolve("jdk").resolve(JDK).toString());
        assertThat(first.err())
                .startsWith("sahkar: there is no JDK 25 here: fetching Eclipse Temurin's " + JDK);
        assertThat(second).isEqualTo(new Run(0, first.out(), ""));
        assertThat(site.begun).containsExactly(0);
        assertThat(Path.of(first.out(), "bin/javac")).isExecutable();
        assertNothingIsLeftBut("jdk");
    }

    @ParameterizedTest
    @CsvSource({
        "Linux, x86_64, glibc, linux, x64",
        "Linux, aarch64, glibc, linux, aarch64",
        "Linux, x86_64, musl, alpine-linux, x64",
        "Darwin, x86_64, none, mac, x64",
        "Darwin, arm64, none, mac, aarch64"
    })
    void eachSystemGetsItsOwn(
            String system, String machine, String libc, String os, String architecture)
            throws Exception {
        imitate(
                "uname",
                "if [ $1 = -s ]; then echo %s; else echo %s; fi".formatted(system, machine));
        imitate("ldd", "echo '%s libc' >&2; exit 1".formatted(libc));
        String home = system.equals("Darwin") ? "/Contents/Home" : "";
        site.close();
        site = new ToolSite(jdk(home), maven());

        Run run = run("fetch.sh", "jdk");

        assertThat(run.out()).as(run.err()).endsWith(JDK + home);
        assertThat(site.asked.getFirst())
                .contains("architecture=" + architecture + "&image_type=jdk&os=" + os + "&");
    }

    @ParameterizedTest
    @CsvSource({"curl, true", "curl, false", "wget, true"})
    void aDownloadThatBreaksOffGoesOn(String client, boolean ranges) throws Exception {
        only(client);
        site.breaks.set(2);
        site.ranges = ranges;

        Run run = run("fetch.sh", "jdk");

        assertThat(run.exitCode()).as(run.err()).isZero();
        assertThat(site.begun.getFirst()).isZero();
        assertThat(site.begun.stream().anyMatch(from -> from > 0)).isEqualTo(ranges);
        assertNothingIsLeftBut("jdk");
    }

    @Test
    void whoIsKilledLeavesWhatTheNextOneGoesOnFrom() throws Exception {
        assumeTrue(installed("flock").isPresent(), "downloads go on next time, without flock");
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
        assertThat(site.begun).hasSize(2).last().matches(from -> from > 0);
        assertNothingIsLeftBut("jdk");
    }

    @Test
    void twoTerminalsFetchOnce() throws Exception {
        assumeTrue(installed("flock").isPresent(), "two terminals at once, without flock");
        site.hold = new CountDownLatch(1);
        List<String> command = List.of("sh", SCRIPTS.resolve("fetch.sh").toString(), "jdk");
        Running first = start(command, "first");
        await().until(() -> !site.begun.isEmpty());
        Running second = start(command, "second");
        await().until(() -> Files.readString(second.err()).contains("another terminal"));
        site.hold.countDown();

        assertThat(first.end().out()).isNotEmpty().isEqualTo(second.end().out());
        assertThat(site.begun).containsExactly(0);
    }

    @Test
    void otherBytesThanPromisedAreThrownAway() throws Exception {
        site.lies = true;

        Run run = run("fetch.sh", "jdk");

        assertThat(run.exitCode()).isEqualTo(2);
        assertThat(run.out()).isEmpty();
        assertThat(run.err()).contains("has another checksum than it should");
        assertNothingIsLeftBut();
    }

    @Test
    void whatStandsInTheWayIsSaid() throws Exception {
        site.offers = false;
        assertRefused(Map.of(), "offers none for ");
        assertRefused(
                Map.of("SAHKAR_FETCH_JDK", site.address() + "/nowhere"),
                "does not say where to get one");
        int asked = site.asked.size();
        assertRefused(
                Map.of("SAHKAR_FETCH_JDK", "off"),
                "there is no JDK 25 here, and none is to be fetched");
        assertRefused(
                Map.of("SAHKAR_FETCH_JDK", "yes"),
                "'yes' is neither off nor the address of a mirror");
        only("neither");
        assertRefused(Map.of(), "neither curl nor wget");
        assertThat(site.asked).hasSize(asked);
    }

    /**
     * Both at once, as on a new machine; only where the test can hide the JDK it runs on itself.
     */
    @Test
    void mavenRunsWhereThereIsNeitherMavenNorJava() throws Exception {
        String hidden =
                """
                if [ -d /usr/lib/jvm ]; then mount -t tmpfs none /usr/lib/jvm || exit 99; fi
                . "$0/find-java.sh"
                if find_java_home; then exit 99; fi
                exec "$0/../../../../mvnw" clean install
                """;
        Optional<Path> unshare = installed("unshare");
        assumeTrue(unshare.isPresent(), "a machine without Java, which takes unshare");
        List<String> command =
                List.of(
                        unshare.orElseThrow().toString(),
                        "-m",
                        "sh",
                        "-c",
                        hidden,
                        SCRIPTS.toString());

        Run run = start(command, "mvnw").end();

        assumeTrue(
                run.exitCode() != 99 && !run.err().startsWith("unshare:"),
                () -> "a machine without Java; it cannot be hidden here: " + run);
        assertThat(run.exitCode()).as(run.err()).isZero();
        assertThat(run.out()).isEqualTo("clean install with " + cache.resolve("jdk").resolve(JDK));
        assertThat(run.err()).contains("there is no Maven here: fetching Apache Maven 3.");
    }

    private void assertRefused(Map<String, String> environment, String why) throws Exception {
        List<String> command = List.of("sh", SCRIPTS.resolve("fetch.sh").toString(), "jdk");
        Run run = start(command, "refused", environment).end();
        assertThat(run.exitCode()).isEqualTo(2);
        assertThat(run.out()).isEmpty();
        assertThat(run.err()).contains(why).contains("Install a JDK 25");
    }

    private void assertNothingIsLeftBut(String... names) throws IOException {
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

    private Run run(String script, String... arguments) throws Exception {
        List<String> command = new ArrayList<>(List.of("sh", SCRIPTS.resolve(script).toString()));
        command.addAll(List.of(arguments));
        return start(command, script).end();
    }

    private Running start(List<String> command, String name) throws IOException {
        return start(command, name, Map.of());
    }

    private Running start(List<String> command, String name, Map<String, String> more)
            throws IOException {
        Path out = folder.resolve(name + ".out");
        Path err = folder.resolve(name + ".err");
        ProcessBuilder builder =
                new ProcessBuilder(command)
                        .redirectOutput(out.toFile())
                        .redirectError(err.toFile());
        builder.environment().clear();
        builder.environment()
                .putAll(
                        Map.of(
                                "PATH", tools.toString(),
                                "HOME", folder.resolve("home").toString(),
                                "SAHKAR_FETCH_JDK", site.address(),
                                "SAHKAR_FETCH_MAVEN", site.address() + "/"));
        builder.environment().putAll(more);
        return new Running(builder.start(), out, err);
    }

    /** Leaves one of the programs that can fetch, or none. */
    private void only(String client) throws IOException {
        for (String other : List.of("curl", "wget")) {
            if (!other.equals(client)) {
                Files.deleteIfExists(tools.resolve(other));
            }
        }
        assumeTrue(
                client.equals("neither") || Files.exists(tools.resolve(client)),
                "fetching with " + client + ", which is not installed");
    }

    /** Puts a script in the place of a tool. */
    private void imitate(String tool, String script) throws IOException {
        Files.deleteIfExists(tools.resolve(tool));
        write(tools.resolve(tool), script);
    }

    private byte[] jdk(String home) throws Exception {
        Path top = folder.resolve(JDK + home);
        write(top.resolve("bin/java"), "echo 'openjdk version \"25.0.9\"' >&2");
        write(top.resolve("bin/javac"), "exit 1");
        Files.writeString(top.resolve("release"), "JAVA_VERSION=\"25.0.9\"\n");
        byte[] noise = new byte[300_000]; // more than is written at once
        new Random(1).nextBytes(noise);
        Files.write(top.resolve("modules"), noise);
        return packed(JDK);
    }

    private byte[] maven() throws Exception {
        String name = "apache-maven-any";
        write(folder.resolve(name).resolve("bin/mvn"), "echo \"$* with $JAVA_HOME\"");
        return packed(name);
    }

    /** Packs a folder, and takes it away. */
    private byte[] packed(String name) throws Exception {
        Path archive = folder.resolve(name + ".tar.gz");
        Process tar =
                new ProcessBuilder("tar", "-czf", archive.toString(), "-C", folder.toString(), name)
                        .inheritIO()
                        .start();
        assertThat(exitCodeOf(tar)).isZero();
        Files.move(folder.resolve(name), Files.createTempDirectory(folder, "packed").resolve(name));
        return Files.readAllBytes(archive);
    }

    private static int exitCodeOf(Process process) throws InterruptedException {
        if (!process.waitFor(TestDefaults.HANG)) {
            process.descendants().forEach(ProcessHandle::destroyForcibly);
            process.destroyForcibly();
            throw new AssertionError("the process hangs: " + process);
        }
        return process.exitValue();
    }

    private static void write(Path script, String text) throws IOException {
        Files.createDirectories(script.getParent());
        Files.writeString(script, "#!/bin/sh\n" + text + "\n");
        Files.setPosixFilePermissions(script, PosixFilePermissions.fromString("rwxr-xr-x"));
    }

    private static Optional<Path> installed(String tool) {
        return Stream.of(System.getenv("PATH").split(":"))
                .map(place -> Path.of(place, tool))
                .filter(Files::isExecutable)
                .findFirst();
    }
}
