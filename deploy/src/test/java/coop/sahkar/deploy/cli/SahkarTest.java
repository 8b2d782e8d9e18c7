package coop.sahkar.deploy.cli;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import coop.sahkar.base.process.ExitCode;
import coop.sahkar.base.process.XdgFolders;
import coop.sahkar.deploy.cli.connect.PoolOptions;
import coop.sahkar.deploy.cli.connect.SavedAddresses;
import coop.sahkar.deploy.cli.support.Endpoint;
import coop.sahkar.deploy.server.demo.Distribution;
import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.nio.charset.Charset;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.stream.Collectors;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;
import picocli.CommandLine;

class SahkarTest {
    @TempDir private Path folder = Path.of("");
    @AutoClose private final ClosedPorts closed = new ClosedPorts();

    @ParameterizedTest
    @ValueSource(
            strings = {
                "demo",
                "coordinator",
                "worker",
                "publish",
                "models",
                "chat",
                "complete",
                "providers",
                "status",
                "doctor",
                "workers",
                "pause",
                "resume",
                "limits",
                "drain",
                "upgrade",
                "uninstall",
                "keys",
                "invite",
                "people",
                "notice",
                "lockdown",
                "join",
                "policy",
                "usage",
                "ledger",
                "record",
                "simulate",
                "prepare",
                "version"
            })
    void everyCommandHasHelpWithExamples(String command) {
        InProcessCli.Run result = run(command, "--help");
        assertThat(result.exitCode()).isZero();
        assertThat(result.out())
                .contains("Usage: sahkar " + command, "Example")
                .doesNotContain("Exit codes:");
        assertThat(result.out().lines()).allMatch(line -> line.length() <= 100);
    }

    @Test
    void noCommandIsAUsageError() {
        assertThat(run())
                .matches(r -> r.exitCode() == ExitCode.USAGE && r.err().contains("--help"));
    }

    @Test
    void aMistypedCommandIsAUsageErrorWithASuggestion() {
        InProcessCli.Run result = run("modles");
        assertThat(result.exitCode()).isEqualTo(ExitCode.USAGE);
        assertThat(result.err()).contains("models").doesNotContain("\tat ");
    }

    @Test
    void anUnreachableCoordinatorHasItsOwnExitCode() {
        String address = closed.address();
        for (String command : new String[] {"models", "status"}) {
            InProcessCli.Run result = run(command, "--coordinator", address);
            assertThat(result.exitCode()).isEqualTo(ExitCode.UNREACHABLE);
            assertThat(result.err()).contains(address).hasLineCount(1);
        }
    }

    @Test
    void flagsOverrideTheEnvironmentWhichOverridesTheFile() throws IOException {
        String file = closed.address();
        String environment = closed.address();
        String flag = closed.address();
        Path settings = Files.writeString(folder.resolve("s.properties"), "coordinator=" + file);
        String config = "--config=" + settings;
        Map<String, String> set = Map.of("SAHKAR_COORDINATOR", environment);

        assertThat(run(Map.of(), "models", config).err()).contains(file);
        assertThat(run(set, "models", config).err()).contains(environment);
        assertThat(run(set, "models", config, "-c", flag).err()).contains(flag);
    }

    @Test
    void aSettingMayBeForOneCommand() {
        String all = closed.address();
        String one = closed.address();
        Map<String, String> set =
                Map.of("SAHKAR_COORDINATOR", all, "SAHKAR_STATUS_COORDINATOR", one);
        assertThat(run(set, "status").err()).contains(one);
        assertThat(run(set, "models").err()).contains(all);
        Map<String, String> init = Map.of("SAHKAR_COORDINATOR_LISTEN", "nowhere.invalid:1");
        assertThat(run(init, "coordinator", "init", "--data", folder.toString()).err())
                .contains("nowhere.invalid");
    }

    @Test
    void anUnknownSettingIsReported() throws IOException {
        Path settings = Files.writeString(folder.resolve("s.properties"), "worker.memroy=8G");
        InProcessCli.Run result = run("version", "--config", settings.toString());
        assertThat(result.exitCode()).isEqualTo(ExitCode.USAGE);
        assertThat(result.err())
                .contains("worker.memroy in " + settings, "did you mean 'worker.memory'?");
    }

    @ParameterizedTest
    @CsvSource({
        "memory=8G\\nmemory=4G, 'memory is set twice, to 8G and to 4G; the last value is used'",
        "log-disk=1G\\nLOG_DISK=2G, 'LOG_DISK is set twice, to 1G and to 2G; the last value is used'",
    })
    void aDuplicateSettingIsReported(String lines, String expected) throws IOException {
        Path settings = Files.writeString(folder.resolve("s"), lines.replace("\\n", "\n"));
        InProcessCli.Run result = run("version", "--config", settings.toString());
        assertThat(result.exitCode()).isZero();
        assertThat(result.err()).contains(expected);
    }

    @Test
    void theLastDuplicateSettingWins() throws IOException {
        String address = closed.address();
        String lines = "; old\nCOORDINATOR=nowhere.invalid\n; new\ncoordinator=" + address;
        Path settings = Files.writeString(folder.resolve("s"), lines);
        assertThat(run("models", "--config", settings.toString()).err())
                .contains("at " + address + ": nothing listens")
                .hasLineCount(2);
    }

    /** A section header must not be reported as a mistyped option. */
    @ParameterizedTest
    @CsvSource({
        "[worker]\\nmemory=4G, worker.memory=8G",
        "worker:\\n  memory: 4G, worker.memory=8G"
    })
    void iniAndYamlSectionsAreReported(String lines, String expected) throws IOException {
        Path settings = Files.writeString(folder.resolve("s"), lines.replace("\\n", "\n"));
        InProcessCli.Run result = run("version", "--config", settings.toString());
        assertThat(result.exitCode()).isEqualTo(ExitCode.USAGE);
        assertThat(result.err()).contains(expected).doesNotContain("did you mean");
    }

    @ParameterizedTest
    @ValueSource(strings = {"UTF-8", "UTF-16LE", "UTF-16BE"})
    void settingsAreReadWithByteOrderMarksAndCrlf(String charset) throws IOException {
        String address = closed.address();
        String saved = "\uFEFFcoordinator = %s\r\n# मेरा\r\n".formatted(address);
        Path settings = Files.writeString(folder.resolve("s"), saved, Charset.forName(charset));
        InProcessCli.Run result = run("models", "--config", settings.toString());
        assertThat(result.err()).contains(address).hasLineCount(1);
    }

    @Test
    void limitsArePrintedAsJsonAsTheyCanBeSetAgain() {
        InProcessCli.Run result =
                run("limits", "--when-idle", "10m", "--json", "--data", folder.toString());

        assertThat(result.out()).contains("\"when_idle\" : \"10m\"", "\"memory\" : \"default\"");
    }

    /** The exceptions run until they are stopped, or have no structured result. */
    @Test
    void allOtherCommandsPrintJsonForPrograms() {
        Set<String> without =
                Sahkar.fullCommandLine().getSubcommands().entrySet().stream()
                        .filter(command ->
                                command.getValue().getCommandSpec().findOption("--json") == null)
                        .map(Map.Entry::getKey)
                        .collect(Collectors.toSet());
        assertThat(without)
                .containsExactlyInAnyOrder(
                        "demo",
                        "home",
                        "coordinator",
                        "worker",
                        "drain",
                        "pause",
                        "resume",
                        "service",
                        "upgrade",
                        "llama",
                        "uninstall",
                        "publish",
                        "chat",
                        "batch",
                        "simulate",
                        "prepare",
                        "completion",
                        "help");
        assertThat(run("version", "--json").out()).startsWith("{").contains("\"protocol\" : ");
    }

    /**
     * Accepts the spellings of other programs' configuration files and of environment variables.
     */
    @ParameterizedTest
    @ValueSource(
            strings = {
                "coordinator=\"%s\"",
                "coordinator = '%s' # ours",
                "coordinator=%s   # ours",
                "; ours\ncoordinator: %s",
                "--coordinator=%s",
                "Models.Coordinator=%s",
                "SAHKAR_MODELS_COORDINATOR=%s",
                "coordinator=%s\nworker.log_disk=1G\nmodels.json=yes",
                "models.coordinator=%s\nworker.memory=\nkey="
            })
    void settingsAcceptCommonSyntaxVariants(String lines) throws IOException {
        String address = closed.address();
        Path settings = Files.writeString(folder.resolve("s"), lines.formatted(address));
        InProcessCli.Run result = run("models", "--config", settings.toString());
        assertThat(result.err()).contains("at " + address + ": nothing listens").hasLineCount(1);
    }

    @Test
    void anEmptySettingMeansTheDefault() throws IOException {
        Path settings = Files.writeString(folder.resolve("s"), "coordinator=nowhere.invalid");
        // The built-in default is the address that this machine's coordinator last listened on.
        String local = closed.address();
        Path coordinator = Files.createDirectory(folder.resolve("coordinator"));
        new SavedAddresses(Endpoint.parse(local), List.of(), false).write(coordinator);
        Map<String, String> set =
                Map.of("SAHKAR_COORDINATOR", "", "SAHKAR_DATA", folder.toString());
        assertThat(run(set, "models", "--config", settings.toString()).err())
                .contains(local)
                .doesNotContain("nowhere.invalid", "is not a coordinator's address");
    }

    @Test
    void anInvalidSettingIsReportedWithItsSource() throws IOException {
        Path settings = Files.writeString(folder.resolve("s"), "threads=four");
        String config = "--config=" + settings;
        assertThat(run("worker", config).err())
                .contains("'four' is not a whole", "threads in " + settings);
        assertThat(run(Map.of("SAHKAR_MEMORY", " \"lots\""), "worker").err())
                .contains("'lots' is not", "(SAHKAR_MEMORY in the environment)");
        assertThat(run("worker", config, "--threads=six").err())
                .contains("'six'")
                .doesNotContain(settings.toString());
    }

    /** Also where no shell has expanded it. */
    @Test
    void aTildeExpandsToTheHomeDirectory() throws IOException {
        Path settings = Files.writeString(folder.resolve("s"), "chat-template = ~/absent.jinja");
        String home = System.getProperty("user.home");
        assertThat(run("version", "--config", "~/absent.s").err()).contains(home + "/absent.s");
        assertThat(XdgFolders.expandHome("~/x")).isEqualTo(home + "/x");
        assertThat(XdgFolders.expandHome("~x/~")).isEqualTo("~x/~");
        assertThat(
                        runIsolated(
                                        "publish",
                                        "--config=" + settings,
                                        Distribution.bundledModel().toString())
                                .err())
                .contains(home + "/absent.jinja");
    }

    @Test
    void aMissingSettingsFileIsReported() {
        InProcessCli.Run result = run("version", "--config", folder.resolve("absent").toString());
        assertThat(result.exitCode()).isEqualTo(ExitCode.USAGE);
        assertThat(result.err()).contains("absent");
    }

    @ParameterizedTest
    @ValueSource(strings = {"coordinator", "worker"})
    void exposingPlaintextRequiresAnExplicitFlag(String command) {
        InProcessCli.Run result =
                run(command, "--listen", "0.0.0.0:0", "--data", folder.resolve("d").toString());
        assertThat(result.exitCode()).isEqualTo(ExitCode.USAGE);
        assertThat(result.err()).contains("--expose-without-encryption");
        assertThat(folder.resolve("d")).doesNotExist();
    }

    /** 192.0.2.1 is reserved for documentation (RFC 5737), so no machine has it. */
    @ParameterizedTest
    @CsvSource({
        "192.0.2.1:7311, add --advertise",
        "nowhere.invalid:7311, Unknown host nowhere.invalid"
    })
    void theListenAddressMustBeLocal(String listen, String expected) {
        for (String command : new String[] {"coordinator", "worker"}) {
            InProcessCli.Run result = run(command, "--listen", listen, "--data", folder.toString());
            assertThat(result.exitCode()).isEqualTo(ExitCode.USAGE);
            assertThat(result.err()).contains(expected).doesNotContain("--expose");
        }
    }

    /** Otherwise the CA would already exist, or a joining coordinator's token would be spent. */
    @Test
    void initCreatesNothingIfAPortIsInUse() throws IOException {
        try (ServerSocket taken = new ServerSocket(0, 1, InetAddress.getLoopbackAddress())) {
            String at = "127.0.0.1:" + taken.getLocalPort();
            String any = "127.0.0.1:0";
            for (List<String> addresses : List.of(List.of(at, any), List.of(any, at))) {
                InProcessCli.Run result =
                        run(
                                "coordinator",
                                "init",
                                "--data",
                                folder.toString(),
                                "--listen",
                                addresses.getFirst(),
                                "--raft-listen",
                                addresses.getLast());
                assertThat(result.exitCode()).isEqualTo(ExitCode.FAILED);
                assertThat(result.err()).contains("cannot listen at", at, "--raft-listen");
                assertThat(folder).isEmptyDirectory();
            }
        }
    }

    @Test
    void fileErrorsIncludeTheCause() throws IOException {
        String absent = folder.resolve("absent").toString();
        assertThat(run("coordinator", "restore", absent, "--data", folder.toString()).err())
                .contains(absent + " cannot be read: there is no such file");
        String file = Files.writeString(folder.resolve("file"), "").toString();
        assertThat(runIsolated("worker", "--data", file).err())
                .containsPattern("cannot be created \\((?!/).+\\); choose another with --data");
    }

    /** Otherwise it would serve its own pool while appearing to be a member of the other. */
    @Test
    void aCoordinatorWithItsOwnPoolCannotJoinAnother() throws IOException {
        Path own = Files.createDirectories(folder.resolve("coordinator"));
        String founder =
                "sahkar coordinator 1\nfirst\ngroup 9392cc5f-451a-47af-a9e8-8703c7e9cbca\n";
        Files.writeString(own.resolve("identity"), founder);
        InProcessCli.Run result =
                run("coordinator", "join", closed.address(), "--data", folder.toString());
        assertThat(result.exitCode()).isEqualTo(ExitCode.FAILED);
        assertThat(result.err()).contains("a pool of its own", "first", "--data");
    }

    /** Otherwise the API key or the prompt would be sent in plaintext. */
    @Test
    void httpsNeverFallsBackToPlaintext() {
        Map<String, String> noCertificate = Map.of("XDG_DATA_HOME", folder.toString());
        String at = "https://" + closed.address() + "/v1";
        InProcessCli.Run worker = InProcessCli.run(noCertificate, "worker", "-c", at);
        assertThat(worker.exitCode()).isEqualTo(ExitCode.USAGE);
        assertThat(worker.err()).contains("the co-operative's CA certificate");

        PoolOptions pool = new PoolOptions().withDataFolder(folder);
        new CommandLine(pool).parseArgs("-c", at);
        assertThat(pool.transport().isPubliclyTrusted()).isTrue();
        assertThatThrownBy(pool::publisherTransport).hasMessageContaining("requires a certificate");
    }

    /** On a busy machine a node can take a minute to become ready or to report a failure. */
    @Test
    void nodesPrintAStartMessageImmediately() throws IOException {
        String data = folder.toString();
        Files.createDirectories(folder.resolve("coordinator/lock"));
        String any = "127.0.0.1:0";
        InProcessCli.Run coordinator =
                run("coordinator", "--data", data, "--listen", any, "--raft-listen", any);
        assertThat(coordinator.exitCode()).isEqualTo(ExitCode.FAILED);
        assertThat(coordinator.err()).startsWith("coordinator: starting at " + any);
        assertThat(coordinator.out()).isEmpty();
        InProcessCli.Run worker =
                runIsolated("worker", "--data", data, "--llama", folder + "/absent");
        assertThat(worker.exitCode()).isEqualTo(ExitCode.FAILED);
        assertThat(worker.err()).startsWith("worker: starting ...");
    }

    @Test
    void aMissingFileCannotBePublished() {
        InProcessCli.Run result = runIsolated("publish", folder.resolve("no.gguf").toString());
        assertThat(result.exitCode()).isEqualTo(ExitCode.USAGE);
        assertThat(result.err()).contains("no.gguf");
    }

    @Test
    void aNonModelFileIsRefusedWithAHint() throws IOException {
        Path text = Files.writeString(folder.resolve("README.md"), "# A model\n\nRead me first.");
        InProcessCli.Run file = runIsolated("publish", text.toString());
        assertThat(file.exitCode()).isEqualTo(ExitCode.FAILED);
        assertThat(file.err()).contains("README.md", "give a .gguf file");
        assertThat(runIsolated("publish", folder.toString()).err())
                .contains("without a GGUF file; name");
        Files.copy(text, folder.resolve("b.gguf"));
        Files.copy(text, folder.resolve("a-00001-of-00002.gguf"));
        Files.copy(text, folder.resolve("a-00002-of-00002.gguf"));
        assertThat(runIsolated("publish", folder.toString()).err())
                .contains("several models; name one of its files: a-0000", ", b.gguf.");
        Files.delete(folder.resolve("b.gguf"));
        assertThat(runIsolated("publish", folder.toString()).err()).contains("a-0000", "is a text");
    }

    @Test
    void aModelSettingNeedsOneValue() {
        for (String[] testCase :
                new String[][] {
                    {"draft", "", "Specify the model"},
                    {"draft large", "", "or use --none"},
                    {"draft large small", "--none", "or use --none"},
                    {"context large", "", "such as 32768 or 32k"},
                    {"context large 0", "", "such as 32768 or 32k"},
                    {"context large 32k", "--none", "or use --none"},
                    {"withdraw one other", "", "Only draft, context and defaults take a value"},
                    {"keep one", "--none", "Only draft, context and defaults take a value"}
                }) {
            String line = "models %s %s".formatted(testCase[0], testCase[1]).strip();
            InProcessCli.Run result = runIsolated(line.split(" +"));
            assertThat(result.exitCode()).as(line).isEqualTo(ExitCode.USAGE);
            assertThat(result.err()).as(line).contains(testCase[2]);
        }
    }

    @Test
    void aSimulationIsGeneratedFromItsSeed() {
        InProcessCli.Run result =
                run(
                        "simulate",
                        "--workers",
                        "4",
                        "--models",
                        "1",
                        "--hours",
                        "0.02",
                        "--seeds",
                        "5");
        assertThat(result.exitCode()).isZero();
        assertThat(result.out()).contains("seed 5", "generations");
        InProcessCli.Run sized = run("simulate", "--sessions", "--workers", "3");
        assertThat(sized.exitCode()).isEqualTo(ExitCode.USAGE);
        assertThat(sized.err()).contains("--sessions");
    }

    private static InProcessCli.Run run(String... arguments) {
        return run(Map.of(), arguments);
    }

    private static InProcessCli.Run run(Map<String, String> environment, String... arguments) {
        return InProcessCli.run(environment, arguments);
    }

    /** Keeps a command away from the default coordinator address and the user's data folder. */
    private InProcessCli.Run runIsolated(String... arguments) {
        String data = folder.resolve("data").toString();
        return run(Map.of("SAHKAR_COORDINATOR", closed.address(), "SAHKAR_DATA", data), arguments);
    }
}
