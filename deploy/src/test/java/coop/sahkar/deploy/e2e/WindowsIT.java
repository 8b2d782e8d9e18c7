package coop.sahkar.deploy.e2e;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import coop.sahkar.base.LlamaArchive;
import coop.sahkar.base.files.FileTrees;
import coop.sahkar.deploy.e2e.TestInternet.Machine;
import coop.sahkar.deploy.server.demo.Distribution;
import coop.sahkar.proto.Sha256;
import coop.sahkar.testing.SystemStage;
import coop.sahkar.testing.TestDefaults;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.nio.file.StandardOpenOption;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/**
 * A Windows donor under Wine and a Linux donor, each behind NAT, install llama.cpp v1.0 through a
 * pool that fetches it for them. The Windows user's name has letters outside the ANSI code page.
 */
@SystemStage
class WindowsIT {
    private static final String ARCHIVES = System.getenv("sahkar_test_llamaArchives");
    private static final String WINE = System.getenv("sahkar_test_wine");
    private static final int TOKENS = 24;
    private static final int MIRROR_PORT = 8000;
    private static final String USER = "José आशा";
    private static final String LIMITS = "--memory 60M --threads 1";

    @TempDir private Path scratch = Path.of("");
    private Path wine = Path.of("");
    private TestInternet internet;
    private Machine server;
    private Machine pc;
    private int scripts;

    @BeforeEach
    void addMachines() throws IOException {
        assumeTrue(
                ARCHIVES != null && WINE != null,
                "Windows, which needs the scripts in deploy/src/test/platforms; see .ci/run");
        wine = Path.of(WINE);
        internet = TestInternet.createOrSkip(scratch);
        server = internet.addServer("server", "unused.test", 443);
        pc = internet.addHome("pc");
    }

    @AfterEach
    void stop() throws IOException {
        if (pc != null) {
            try (TestInternet _ = internet) {
                pc.run(wine.resolve("windows"), "--stop");
            }
        }
    }

    @Test
    void aWindowsDonorInstallsServesPausesDrainsUpgradesAndUninstalls() throws Exception {
        Machine linux = internet.addHome("linux");
        try {
            server.start(
                    Path.of(System.getProperty("java.home"), "bin/jwebserver"),
                    "-p",
                    MIRROR_PORT,
                    "-d",
                    ARCHIVES);
            PublicPool pool =
                    new PublicPool(
                            server,
                            unpackDistribution(scratch.resolve("distribution")),
                            TestInternet.FIRST_PUBLIC_ADDRESS,
                            "http://127.0.0.1:" + MIRROR_PORT);
            Node neighbour =
                    linux.start(
                            PublicPool.JAVA_HOME,
                            "SAHKAR_TIMEOUT_FACTOR=" + TestDefaults.TIMEOUT_FACTOR,
                            "sh",
                            "-c",
                            pool.installCommand("sh") + " " + LIMITS);
            install(pool);
            PublicPool.awaitOutput(neighbour, "computes with llama.cpp v1.0.0");
            serve(pool);
            upgradeAndUninstall(pool);
        } catch (Exception | AssertionError e) {
            System.out.println(internet.transcript());
            throw e;
        }
    }

    @Test
    void aWindowsPcFoundsAPoolThatSurvivesBeingKilled() throws Exception {
        Machine linux = internet.addNeighbour(pc, "linux");
        try (WholeModel whole = new WholeModel(Distribution.bundledModel(), scratch)) {
            setUpFounder();
            refuseToDownloadUnderSmartAppControl();

            String limits = LIMITS + " --disk 3500K"; // too little for the whole model
            Node home = asFounder("home " + limits + " \"R&D tiny.gguf\"");
            PublicPool.awaitOutput(home, "In another terminal");
            Node donor =
                    linux.start(
                            PublicPool.JAVA_HOME,
                            "SAHKAR_TIMEOUT_FACTOR=" + TestDefaults.TIMEOUT_FACTOR,
                            "sh",
                            "-c",
                            PublicPool.find("SAHKAR_JOIN=.*", home.output()) + " " + limits);
            PublicPool.awaitOutput(home, "Chat at");
            String chat =
                    "chat --temperature 0 --max-tokens %d \"%s\""
                            .formatted(TOKENS, Questions.STEADY);
            String expected = whole.generate(Questions.STEADY, TOKENS).strip();
            assertThat(finish(asFounder(chat))).contains(expected);
            assertThat(List.of(home, donor))
                    .allSatisfy(node ->
                            assertThat(node.output())
                                    .containsOnlyOnce("Serving r-d-tiny")
                                    .doesNotContain("r-d-tiny layers 0-5"));

            cmd("taskkill /f /im java.exe");
            var _ = TestInternet.awaitExit(home);
            home =
                    powershell(
                            "$env:SAHKAR_TIMEOUT_FACTOR=%s; & 'Z:\\files\\My Sahkar\\bin\\sahkar.cmd' home"
                                    .formatted(TestDefaults.TIMEOUT_FACTOR));
            PublicPool.awaitOutput(home, "[Y/n]"); // for Vulkan, which the mirror lacks
            Files.writeString(keyboard(), "n\r", StandardOpenOption.APPEND);
            PublicPool.awaitOutput(home, "Serving");
            assertThat(finish(asFounder(chat))).contains(expected);
            assertThat(text(home)).contains("60.0").doesNotContain("recovery");
            Files.deleteIfExists(wine.resolve("files/pool.backup"));
            finish(asFounder("coordinator backup pool.backup"));
            assertThat(wine.resolve("files/pool.backup")).isNotEmptyFile();
            PublicPool.awaitOutput(
                    asFounder("doctor"), "GGML_CUDA_MMQ_PREC=q8\r\n  KMP_BLOCKTIME=1");

            Files.writeString(keyboard(), "\003", StandardOpenOption.APPEND);
            await("the end of all three processes")
                    .pollInterval(Duration.ofSeconds(2))
                    .until(() -> !cmd("tasklist").contains("java"));
            assertThat(text(home)).doesNotContain("Exception", "ERROR");
        } finally {
            System.out.println(internet.transcript());
        }
    }

    private void setUpFounder() throws IOException {
        pc.start(
                Path.of(System.getProperty("java.home"), "bin/jwebserver"),
                "-p",
                MIRROR_PORT,
                "-d",
                ARCHIVES);
        unpackDistribution(wine.resolve("files/My Sahkar"));
        Files.copy(
                Distribution.bundledModel(),
                wine.resolve("files/R&D tiny.gguf"),
                StandardCopyOption.REPLACE_EXISTING);
        pc.run(wine.resolve("windows"), "--reset");
    }

    private void refuseToDownloadUnderSmartAppControl() throws IOException {
        String policy =
                "reg add HKLM\\SYSTEM\\CurrentControlSet\\Control\\CI\\Policy /v VerifiedAndReputablePolicyState /t REG_DWORD /f /d ";
        cmd(policy + 1);
        Node refused = asFounder("llama");
        assertThat(TestInternet.awaitExit(refused)).isOne();
        assertThat(refused.output())
                .contains("Smart App Control", "WSL")
                .doesNotContain("Downloading");
        cmd(policy + 0);
    }

    private Node asFounder(String arguments) throws IOException {
        return start(
                "set SAHKAR_FETCH_LLAMA=http://127.0.0.1:%d\r\nset SAHKAR_TIMEOUT_FACTOR=%s\r\ncall \"My Sahkar\\bin\\sahkar\" %s"
                        .formatted(MIRROR_PORT, TestDefaults.TIMEOUT_FACTOR, arguments));
    }

    /**
     * Like a build on Linux, it has no llama.cpp for Windows. Its list pins the archives of the
     * test.
     */
    private Path unpackDistribution(Path copy) throws IOException {
        Path archives = Path.of(ARCHIVES);
        FileTrees.delete(copy);
        Files.createDirectories(copy);
        server.run(
                "sh",
                "-c",
                "tar -xzf \"$(ls -t \"$0\"-*.tar.gz | head -n 1)\" --strip-components 1 -C \"$1\"",
                Distribution.folder(),
                copy);
        FileTrees.delete(copy.resolve("lib/llama/windows-x64"));
        List<String> lines = new ArrayList<>();
        for (LlamaArchive pinned : LlamaArchive.list(copy)) {
            if (Files.exists(archives.resolve(pinned.path()))) {
                byte[] bytes = Files.readAllBytes(archives.resolve(pinned.path()));
                pinned =
                        new LlamaArchive(
                                pinned.platform(),
                                pinned.backend(),
                                bytes.length,
                                Sha256.hexOf(bytes),
                                pinned.path());
            }
            lines.add(
                    String.join(
                            " ",
                            pinned.platform(),
                            pinned.backend(),
                            "" + pinned.bytes(),
                            pinned.sha256(),
                            pinned.path()));
        }
        Files.write(copy.resolve(LlamaArchive.LIST), lines);
        return copy;
    }

    private void copyToWindows(Class<?> program) throws IOException {
        String file = program.getName().replace('.', '/') + ".class";
        Path target = wine.resolve("files/classes").resolve(file);
        Files.createDirectories(target.getParent());
        Files.copy(
                Path.of("target/test-classes", file), target, StandardCopyOption.REPLACE_EXISTING);
    }

    private void install(PublicPool pool) throws IOException {
        copyToWindows(Windows10Curl.class);
        copyToWindows(WindowsAbort.class);
        pc.run(wine.resolve("windows"), "--reset");
        cmd("reg add HKCU\\Environment /v Path /t REG_EXPAND_SZ /d %%USERPROFILE%%\\tools /f");

        // Wine has a Vulkan loader, and the mirror no Vulkan archive.
        assertThat(
                        finish(
                                powershell(
                                        pool.installCommand("powershell")
                                                + " -Memory 60M -Threads 1 -NoStart")))
                .contains(
                        "No llama.cpp for Vulkan",
                        "llama.cpp v1.0.0 for the CPU is installed",
                        "Joined");
        assertThat(userPath())
                .contains("REG_EXPAND_SZ    %USERPROFILE%\\tools;C:\\ProgramData\\Sahkar-");
        assertThat(
                        Files.getPosixFilePermissions(
                                profile()
                                        .resolve(".local/share/sahkar/worker/tls/credentials.pem")))
                .as("Wine stores an ACL as a mode, and an inherited one lets others read")
                .noneMatch(permission -> permission.name().startsWith("OTHERS"));
    }

    private void serve(PublicPool pool) throws Exception {
        assertThat(
                        cmd(
                                "sahkar service install worker --drain-timeout 10 --speed 1000000000 --timeout-factor "
                                        + TestDefaults.TIMEOUT_FACTOR
                                        + " >Z:\\files\\service.txt 2>&1\r\ntype Z:\\files\\service.txt"))
                .contains("starts whenever you sign in");
        awaitBothWorkers(pool);
        pool.publish(2);
        cmd("sahkar join \"%s\" --name asha".formatted(pool.invitation()));
        try (WholeModel model = new WholeModel(Distribution.bundledModel(), scratch)) {
            assertThat(
                            cmd(
                                    "sahkar chat --temperature 0 --max-tokens %d \"%s\""
                                            .formatted(TOKENS, Questions.STEADY)))
                    .contains(model.generate(Questions.STEADY, TOKENS).strip());
        }
        await("direct links")
                .pollInterval(Duration.ofSeconds(1))
                .until(() -> pool.links().equals(List.of("hole_punch", "hole_punch")));

        abortAndServeAgain();
        assertThat(finish(powershell("sahkar limits --name 'नमस्ते café'")))
                .as("in a console")
                .contains("नमस्ते café");
        chatInAConsole();
        assertThat(cmd("sahkar pause")).contains("Paused until you resume");
        assertThat(cmd("sahkar resume")).contains("The worker is running");
        assertThat(cmd("sahkar drain")).contains("The worker has left");
    }

    /** The model needs both workers. */
    private void abortAndServeAgain() throws IOException {
        Path pidFile = profile().resolve(".local/share/sahkar/worker/worker.pid");
        String pid = Files.readString(pidFile);
        long startNanos = System.nanoTime();
        cmd(
                "java\\bin\\java -cp classes %s %s"
                        .formatted(WindowsAbort.class.getName(), pid.strip()));
        await("the end of the worker").until(() -> !Files.readString(pidFile).equals(pid));
        await("a completion")
                .until(() -> {
                    Node chat = start("sahkar chat --temperature 0 \"What is a worker?\"");
                    return TestInternet.awaitExit(chat) == 0 && chat.output().contains("volunteer");
                });
        System.out.printf(
                "Under Wine, an aborted worker completed a chat again after %d s%n",
                Duration.ofNanos(System.nanoTime() - startNanos).toSeconds());
    }

    private static void awaitBothWorkers(PublicPool pool) {
        await("both workers")
                .pollInterval(Duration.ofSeconds(1))
                .until(() ->
                        pool.status()
                                .findValuesAsString("reached")
                                .equals(List.of("relayed", "relayed")));
    }

    private void chatInAConsole() throws IOException {
        Node chat = powershell("sahkar chat --temperature 0");
        PublicPool.awaitOutput(chat, ">");
        Files.writeString(keyboard(), "What is a worker?\r", StandardOpenOption.APPEND);
        await().untilAsserted(() -> assertThat(text(chat)).contains("volunteer"));
        Files.writeString(keyboard(), "/exit\r", StandardOpenOption.APPEND);
        finish(chat);
    }

    /** What is written to this pipe is typed in the latest console. */
    private Path keyboard() {
        return scratch.resolve("keyboard");
    }

    private void upgradeAndUninstall(PublicPool pool) throws IOException {
        Path root;
        try (Stream<Path> folders = Files.list(wine.resolve("files/prefix/drive_c/ProgramData"))) {
            root =
                    folders.filter(folder -> folder.getFileName().toString().startsWith("Sahkar-"))
                            .findFirst()
                            .orElseThrow();
        }
        String version = Files.readString(root.resolve("current")).strip();
        Files.writeString(
                root.resolve("versions").resolve(version).resolve("archives"), "an older version");
        assertThat(finish(powershell("sahkar upgrade")))
                .contains("is installed already", "Upgraded")
                .doesNotContain("sahkar: ");
        assertThat(root.resolve("current")).content().doesNotContain(version);

        pc.start(wine.resolve("windows"), "wineboot"); // signs in
        awaitBothWorkers(pool);
        assertThat(finish(powershell("sahkar uninstall --delete-data")))
                .contains("The worker has left", "Sahkar was removed");
        assertThat(root).doesNotExist();
        assertThat(
                        profile()
                                .resolve(
                                        "AppData/Roaming/Microsoft/Windows/Start Menu/Programs/StartUp"))
                .isEmptyDirectory();
        assertThat(userPath().strip()).endsWith("REG_EXPAND_SZ    %USERPROFILE%\\tools");
        assertThat(pool.status().get("workers")).hasSize(1);
    }

    private Path profile() {
        return wine.resolve("files/prefix/drive_c/users").resolve(USER);
    }

    private String userPath() throws IOException {
        return cmd("reg query HKCU\\Environment /v Path");
    }

    private Path script(String suffix, String text) throws IOException {
        return Files.writeString(wine.resolve("files/step" + scripts++ + suffix), text)
                .getFileName();
    }

    /** Starts a line of cmd.exe without a console. */
    private Node start(String line) throws IOException {
        return pc.start(
                wine.resolve("windows"),
                "cmd",
                "/c",
                script(
                        ".cmd",
                        "@echo off\r\n" + line.replaceFirst("^sahkar", "call sahkar") + "\r\n"));
    }

    private String cmd(String line) throws IOException {
        return finish(start(line));
    }

    /** Starts a line of PowerShell in a console, without which it runs nothing under Wine. */
    private Node powershell(String line) throws IOException {
        String command =
                "stty cols 500; exec '%s' pwsh -NoProfile -File %s"
                        .formatted(wine.resolve("windows"), script(".ps1", line));
        return pc.start(
                "env",
                "SAHKAR_ENGINE_PORTS=0",
                "sh",
                "-c",
                "[ -p \"$1\" ] || mkfifo \"$1\"; exec script -qec \"$0\" /dev/null <>\"$1\"",
                command,
                keyboard());
    }

    private static String finish(Node node) {
        assertThat(TestInternet.awaitExit(node)).as(node::output).isZero();
        return text(node);
    }

    /**
     * Returns the output without escape sequences, one of which Wine's console writes for a space.
     */
    private static String text(Node node) {
        return node.output().replace("\033[1C", " ").replaceAll("\033\\[[0-9;?]*[a-zA-Z]", "");
    }
}
