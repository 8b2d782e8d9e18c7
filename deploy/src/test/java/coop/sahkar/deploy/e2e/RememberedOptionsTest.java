package coop.sahkar.deploy.e2e;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import coop.sahkar.deploy.cli.Commands;
import coop.sahkar.deploy.cli.InProcessCli;
import coop.sahkar.deploy.cli.support.OptionsFile;
import coop.sahkar.deploy.cli.support.SavedOptions;
import coop.sahkar.deploy.cli.support.Settings;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.MethodSource;
import org.junit.jupiter.params.provider.ValueSource;
import picocli.CommandLine;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Model.OptionSpec;

/** Parses command lines without running them; {@link RememberedOptionsIT} starts the nodes. */
class RememberedOptionsTest {
    @TempDir private Path folder = Path.of("");

    private final Map<String, CommandLine> commands = new Commands().all();
    private final List<String> notes = new ArrayList<>();
    private Map<String, String> environment = Map.of();
    private String settingsFile = "";

    static Stream<String> nodeCommands() {
        return OptionTable.SAVED.keySet().stream().sorted();
    }

    private CommandSpec start(String command, String... options) throws IOException {
        Path config = Files.writeString(folder.resolve("config.properties"), settingsFile);
        CommandLine line = Objects.requireNonNull(commands.get(command));
        line.setDefaultValueProvider(
                Settings.read(new String[] {"--config=" + config}, environment));
        List<String> arguments = new ArrayList<>(List.of(command.split(" ")));
        arguments.addAll(List.of(options));
        if (command.endsWith("join")) {
            arguments.add("127.0.0.1:7311");
        }
        line.getCommandSpec().root().commandLine().parseArgs(arguments.toArray(String[]::new));
        SavedOptions.load(line.getCommandSpec(), folder, notes::add).save();
        return line.getCommandSpec();
    }

    private static Object value(CommandSpec command, String option) {
        Object value = command.findOption(option).getValue();
        return value instanceof Map<?, ?> || value == null ? String.valueOf(value) : value;
    }

    @ParameterizedTest
    @MethodSource("nodeCommands")
    void everyOptionIsRememberedOrItsHelpSaysThatItIsNot(String name) {
        CommandSpec command = Objects.requireNonNull(commands.get(name)).getCommandSpec();
        List<String> state = new ArrayList<>(OptionTable.OTHER_STATE);
        OptionTable.state(name).forEach(row -> state.add(OptionTable.name(row.argument())));
        List<String> saved =
                Objects.requireNonNull(OptionTable.SAVED.get(name)).stream()
                        .map(OptionTable::name)
                        .toList();
        for (OptionSpec option : command.options()) {
            if (option.longestName().startsWith("--help")) {
                continue;
            }
            List<String> rows =
                    String.join(" ", option.description()).endsWith("Not remembered.")
                            ? OptionTable.NOT_REMEMBERED
                            : switch (SavedOptions.rules(option).in()) {
                                case OPTIONS -> saved;
                                case STATE -> state;
                                case FIRST_START -> OptionTable.FIRST_START;
                            };
            assertThat(rows).as("add %s to OptionTable", option).contains(option.longestName());
        }
    }

    @ParameterizedTest
    @MethodSource("nodeCommands")
    void anOptionLastsUntilItIsUnset(String command) throws IOException {
        for (String argument : Objects.requireNonNull(OptionTable.SAVED.get(command))) {
            String name = OptionTable.name(argument);
            Object byDefault = value(start(command), name);
            Object given = value(start(command, argument), name);
            assertThat(given).as(name).isNotEqualTo(byDefault);

            assertThat(value(start(command), name)).as(name).isEqualTo(given);
            assertThat(notes.getLast()).contains(name).doesNotContain("hooks.test", "cat >");
            assertThat(value(start(command, "--unset", name.substring(2)), name))
                    .as(name)
                    .isEqualTo(byDefault)
                    .isEqualTo(value(start(command), name));
        }
        assertThat(Files.getPosixFilePermissions(folder.resolve("options")))
                .isEqualTo(PosixFilePermissions.fromString("rw-------"));
    }

    @ParameterizedTest
    @CsvSource({
        "--no-cors, --cors-origin=https://a.test, --cors-origin https://a.test",
        "--cors-origin=https://a.test, --no-cors, --no-cors",
        "--no-cors, --no-cors=false, ''",
        "--no-cors --no-route-headers, '--unset=--no-cors,no-route-headers', ''",
        "--visitors-see=none, --unset=visitors-see, ''",
        "--model-alias=a=b --model-alias=c=d, '', '--model-alias a=b,c=d'",
        "--model-alias=a=b, --model-alias=c=d, --model-alias c=d",
        "--tls-cert=/a --tls-key=/b, --unset=tls-cert, ''",
        "--backup=off, '', --backup off"
    })
    void aLaterStartReplacesWhatItContradicts(String first, String second, String expected)
            throws IOException {
        start("coordinator", first.split(" "));
        start("coordinator", second.isEmpty() ? new String[0] : second.split(" "));
        assertThat(SavedOptions.describe(OptionsFile.read(folder))).isEqualTo(expected);
    }

    @Test
    void anEnginesKeyIsRememberedUntilItsAddressChanges() throws IOException {
        environment = Map.of("SAHKAR_ENGINE_KEY", "secret");
        start("worker", "--engine=a.test", "--engine-slots=2");
        environment = Map.of();
        assertThat(value(start("worker"), "--engine-key")).isEqualTo("secret");
        assertThat(value(start("home", "--engine=a.test"), "--engine-key")).isEqualTo("secret");
        assertThat(notes).noneMatch(note -> note.contains("secret"));

        start("worker", "--engine=b.test");
        assertThat(OptionsFile.read(folder)).isEqualTo(Map.of("engine", "b.test"));
    }

    @Test
    void joiningSavesTheEngineForTheStartThatFollows() {
        InProcessCli.Run run =
                InProcessCli.run(
                        Map.of("SAHKAR_ENGINE_KEY", "secret"),
                        "worker",
                        "--join-only",
                        "--engine=a.test",
                        "--relay=always",
                        "--data=" + folder);
        assertThat(run.err()).contains("valid").doesNotContain("secret");
        assertThat(OptionsFile.read(folder.resolve("worker")))
                .isEqualTo(Map.of("engine", "a.test", "engine-key", "secret"));
    }

    @Test
    void aRelativePathKeepsItsMeaningInAnotherWorkingFolder() throws IOException {
        start("coordinator", "--backup=here");
        assertThat(value(start("coordinator"), "--backup"))
                .isEqualTo(Path.of("here").toAbsolutePath());
    }

    @Test
    void theEnvironmentIsRememberedAndTheSettingsFileIsReadAtEachStart() throws IOException {
        environment = Map.of("SAHKAR_NO_CORS", "yes");
        settingsFile = "coordinator.no-route-headers=yes";
        assertThat(value(start("coordinator"), "--no-route-headers")).isEqualTo(true);
        start("coordinator", "--unset=no-route-headers");
        assertThat(notes.getLast()).contains("stays in force", "config.properties");

        environment = Map.of();
        settingsFile = "";
        CommandSpec later = start("coordinator");
        assertThat(value(later, "--no-cors")).isEqualTo(true);
        assertThat(value(later, "--no-route-headers")).isEqualTo(false);
    }

    @Test
    void theFilesOfEarlierReleasesApplyUntilTheirOptionsAreUnset() throws IOException {
        Files.writeString(folder.resolve("certificate-options"), "acme=off\nacme-email=\n");
        Files.writeString(folder.resolve("trusted-proxies"), "127.0.0.1,10.0.0.0/24\n");
        start("coordinator");
        assertThat(notes.getLast()).endsWith(": --no-acme --trusted-proxy 127.0.0.1,10.0.0.0/24");
        start("coordinator", "--unset=no-acme,trusted-proxy");
        assertThat(OptionsFile.read(folder)).isEmpty();
    }

    @ParameterizedTest
    @ValueSource(strings = {"", "\0\0\0\0", "public-visibility none"})
    void aDamagedFileStopsTheStart(String content) throws IOException {
        Path file = Files.writeString(folder.resolve("options"), content);
        assertThatThrownBy(() -> start("coordinator"))
                .hasMessageContainingAll(file.toString(), "delete it");
    }

    @Test
    void anInvalidSavedValueCanBeUnset() throws IOException {
        OptionsFile.write(folder, Map.of("model-disk", "much"));
        assertThatThrownBy(() -> start("coordinator")).hasMessageContaining("--unset model-disk");
        start("coordinator", "--unset=model-disk");
    }

    @ParameterizedTest
    @CsvSource({
        "coordinator --unset no-cros, did you mean 'no-cors'?",
        "coordinator --unset id, cannot be unset",
        "coordinator --unset no-cors --no-cors, is also given",
        "coordinator --no-cors --timeout-factor 0, takes a number",
        "worker --unset join, is not remembered",
        "worker --relay always --drain-timeout=-1, drain-timeout",
        "worker --engine ftp://engine.test, must start with http",
        "worker --engine me:secret@engine.test, must not hold a user or password",
        "worker --engine engine.test --engine-key secret, Set SAHKAR_ENGINE_KEY",
        "worker --engine engine.test --engine-key-file secret, does not exist",
        "worker --engine engine.test --engine-slots 0, from 1 to",
        "worker --engine engine.test --engine-model a=, takes two names",
        "home --engine-slots 2, needs an engine",
        "home --unset nonsense, has no option --nonsense"
    })
    void aBadCommandLineIsExplainedAndSavesNothing(String line, String message) {
        InProcessCli.Run run = InProcessCli.run(Map.of(), (line + " --data " + folder).split(" "));
        assertThat(run.err()).contains(message).doesNotContain("secret");
        assertThat(folder).isEmptyDirectory();
    }
}
