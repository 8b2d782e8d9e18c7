package coop.sahkar.deploy.launcher;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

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
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.io.TempDir;

/**
 * Base of the launcher tests: runs scripts with an empty home folder, a PATH of basic tools only,
 * and every download pointed at a {@link ToolSite}.
 */
abstract class BareMachine {
    static final Path SCRIPTS = Path.of("src/main/launcher").toAbsolutePath();

    /** Every tool that the scripts use on any system; those not installed here are skipped. */
    static final List<String> TOOLS =
            List.of(
                    ("cat cp curl cut date dirname env find flock grep gzip head ldd ls mkdir mktemp mount mv openssl"
                                    + " readlink rm rmdir sed sh sha256sum sha512sum shasum sort tail tar tee tr"
                                    + " uname wc wget")
                            .split(" ", -1));

    static final String JDK = "jdk-25.0.9+1";

    @TempDir Path folder = Path.of("");
    Path tools = Path.of("");
    Path cache = Path.of("");
    ToolSite site = new ToolSite(new byte[0], new byte[0]);

    record Run(int exitCode, String out, String err) {}

    /** A running script. */
    record Running(Process process, Path out, Path err) {
        Run awaitExit() throws IOException, InterruptedException {
            int code = exitCodeOf(process);
            return new Run(code, Files.readString(out).strip(), Files.readString(err));
        }
    }

    BareMachine() throws IOException {}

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
    void cleanUp() throws IOException {
        site.close();
        for (String name : TOOLS) {
            Files.deleteIfExists(tools.resolve(name)); // JUnit would warn about these symlinks
        }
    }

    Run run(String script, String... arguments) throws Exception {
        List<String> command = new ArrayList<>(List.of("sh", SCRIPTS.resolve(script).toString()));
        command.addAll(List.of(arguments));
        return start(command, script).awaitExit();
    }

    Running start(List<String> command, String name) throws IOException {
        return start(command, name, Map.of());
    }

    Running start(List<String> command, String name, Map<String, String> extraEnvironment)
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
                                "SAHKAR_FETCH_MAVEN", site.address() + "/",
                                "SAHKAR_FETCH_NODE", site.address() + "/dist/"));
        builder.environment().putAll(extraEnvironment);
        return new Running(builder.start(), out, err);
    }

    /** Removes curl and wget from the PATH, except for the named one. */
    void keepOnlyDownloader(String client) throws IOException {
        for (String other : List.of("curl", "wget")) {
            if (!other.equals(client)) {
                Files.deleteIfExists(tools.resolve(other));
            }
        }
        assumeTrue(
                client.equals("neither") || Files.exists(tools.resolve(client)),
                "fetching with " + client + ", which is not installed");
    }

    /** Replaces a tool with a script. */
    void stubTool(String tool, String script) throws IOException {
        Files.deleteIfExists(tools.resolve(tool));
        write(tools.resolve(tool), script);
    }

    byte[] jdk(String home) throws Exception {
        Path top = folder.resolve(JDK + home);
        write(top.resolve("bin/java"), "echo 'openjdk version \"25.0.9\"' >&2");
        write(top.resolve("bin/javac"), "exit 1");
        Files.writeString(top.resolve("release"), "JAVA_VERSION=\"25.0.9\"\n");
        byte[] noise = new byte[300_000]; // larger than a single write
        new Random(1).nextBytes(noise);
        Files.write(top.resolve("modules"), noise);
        return pack(JDK);
    }

    byte[] maven() throws Exception {
        String name = "apache-maven-any";
        write(folder.resolve(name).resolve("bin/mvn"), "echo \"$* with $JAVA_HOME\"");
        return pack(name);
    }

    /** Offers a Node.js whose two commands run the given scripts. */
    void offerNode(String node, String npm) throws Exception {
        write(folder.resolve("node-any/bin/node"), node);
        write(folder.resolve("node-any/bin/npm"), npm);
        site.node = pack("node-any");
    }

    /** Packs a folder into a tar.gz archive and moves the folder out of the way. */
    byte[] pack(String name) throws Exception {
        Path archive = folder.resolve(name + ".tar.gz");
        Process tar =
                new ProcessBuilder("tar", "-czf", archive.toString(), "-C", folder.toString(), name)
                        .inheritIO()
                        .start();
        assertThat(exitCodeOf(tar)).isZero();
        Files.move(folder.resolve(name), Files.createTempDirectory(folder, "packed").resolve(name));
        return Files.readAllBytes(archive);
    }

    static int exitCodeOf(Process process) throws InterruptedException {
        if (!process.waitFor(TestDefaults.HANG)) {
            process.descendants().forEach(ProcessHandle::destroyForcibly);
            process.destroyForcibly();
            throw new AssertionError("the process hangs: " + process);
        }
        return process.exitValue();
    }

    static void write(Path script, String text) throws IOException {
        Files.createDirectories(script.getParent());
        Files.writeString(script, "#!/bin/sh\n" + text + "\n");
        Files.setPosixFilePermissions(script, PosixFilePermissions.fromString("rwxr-xr-x"));
    }

    static Optional<Path> installed(String tool) {
        return Stream.of(System.getenv("PATH").split(":"))
                .map(directory -> Path.of(directory, tool))
                .filter(Files::isExecutable)
                .findFirst();
    }
}
