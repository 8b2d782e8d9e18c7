package coop.sahkar.deploy.cli;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import coop.sahkar.deploy.cli.help.ActionHelp;
import coop.sahkar.deploy.cli.help.CommonOptions;
import coop.sahkar.deploy.cli.help.HelpPages;
import java.io.IOException;
import java.lang.reflect.Field;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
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
import picocli.CommandLine.Model.PositionalParamSpec;

class HelpTest {
    private static final int SCREEN_LINES = 50;
    private static final Map<String, CommandLine> COMMANDS = new Commands().all();

    private static String help(String line) {
        InProcessCli.Run run = InProcessCli.run(Map.of(), line.split(" "));
        assertThat(run.exitCode()).as(line + ": " + run.err()).isZero();
        return run.out();
    }

    private static CommandLine command(String name) {
        return Objects.requireNonNull(COMMANDS.get(name));
    }

    static Stream<String> commands() {
        return COMMANDS.keySet().stream().filter(name -> !name.equals("help"));
    }

    private static List<Field> actions(CommandSpec command) {
        return command.positionalParameters().stream()
                .filter(parameter -> parameter.paramLabel().equals("ACTION"))
                .map(PositionalParamSpec::type)
                .flatMap(type -> Stream.of(type.getDeclaredFields()))
                .filter(Field::isEnumConstant)
                .toList();
    }

    @ParameterizedTest
    @MethodSource("commands")
    void everyCommandAndActionHasItsOwnPageThatFitsAScreen(String name) {
        assertThat(help(name + " --help")).startsWith("Usage: sahkar " + name);
        assertThat(help(name + " --help").lines()).hasSizeLessThanOrEqualTo(SCREEN_LINES);
        for (Field action : actions(command(name).getCommandSpec())) {
            String typed = action.getName().toLowerCase(Locale.ROOT).replace('_', '-');
            String page = help("%s %s --help".formatted(name, typed));
            assertThat(page).as(typed).containsPattern("^Usage: sahkar " + name + " [a-z]");
            assertThat(page.lines()).as(typed).hasSizeLessThanOrEqualTo(SCREEN_LINES);
        }
    }

    @ParameterizedTest
    @MethodSource("commands")
    void theFullPageHasEveryOptionAndTheAnnotationsNameNoOther(String name) {
        CommandSpec command = command(name).getCommandSpec();
        String page = help(name + " " + HelpPages.FULL_OPTION);
        assertThat(Commands.options(command(name)))
                .allMatch(option -> page.contains(option.longestName().substring(2)));

        List<String> named = new ArrayList<>();
        Stream.ofNullable(command.userObject().getClass().getAnnotation(CommonOptions.class))
                .forEach(common -> named.addAll(List.of(common.value().split(" "))));
        actions(command).stream()
                .flatMap(action -> Stream.ofNullable(action.getAnnotation(ActionHelp.class)))
                .forEach(action -> named.addAll(List.of(action.options().split(" "))));
        assertThat(named)
                .allMatch(option -> option.isEmpty() || command.findOption(option) != null);
    }

    @Test
    void theOverviewFitsAScreenAndTheFullOneListsAllCommandsAndExitCodes() {
        assertThat(help("--help").lines()).hasSizeLessThanOrEqualTo(SCREEN_LINES);
        assertThat(help("help")).isEqualTo(help("--help")).contains("Use a pool:", "--help-all");
        String full = help("--help-all");
        assertThat(full).contains("Measure and test:", "Exit codes:", "config.properties");
        assertThat(Sahkar.fullCommandLine().getSubcommands().keySet())
                .contains("demo", "bench", "faults", "simulate")
                .allSatisfy(name ->
                        assertThat(full).containsPattern("(?m)^  " + name + " +[A-Z].{5,63}\\.$"));
    }

    @ParameterizedTest
    @ValueSource(
            strings = {
                "models rm --help",
                "models -h withdraw",
                "models REMOVE old -h",
                "help models rm"
            })
    void anActionsPageHasOnlyItsOptionsAndExamples(String line) {
        assertThat(help(line))
                .contains(
                        "sahkar models rm [OPTIONS] MODEL",
                        "Time until the withdrawal",
                        "withdraw old-model")
                .doesNotContain("--none", "draft", "--coordinator");
    }

    @Test
    void commonOptionsComeFirst() {
        assertThat(help("worker --help")).contains("--memory").doesNotContain("--codec");
        assertThat(help("worker --help-all"))
                .containsSubsequence("--memory=", "More options:", "--codec=");
    }

    @ParameterizedTest
    @CsvSource({
        "mod, models",
        "models dis, disk discard",
        "models rm --no, --notice",
        "member cancel-r, cancel-replacement",
        "coordinator init --op, --open",
        "worker --relay al, always"
    })
    void bashCompletesCommandsActionsOptionsAndValues(
            String typed, String expected, @TempDir Path folder) throws IOException {
        Path script = Files.writeString(folder.resolve("sahkar.sh"), help("completion bash"));
        String complete =
                """
                . "$1"; COMP_LINE="sahkar $2"; COMP_WORDS=($COMP_LINE); COMP_CWORD=$((${#COMP_WORDS[@]} - 1))
                _complete_sahkar; printf '%s\\n' "${COMPREPLY[@]}"
                """;
        Process bash =
                new ProcessBuilder("bash", "-c", complete, "bash", script.toString(), typed)
                        .start();
        assertThat(
                        new String(bash.getInputStream().readAllBytes(), StandardCharsets.UTF_8)
                                .split("\\s+"))
                .containsExactlyInAnyOrder(expected.split(" "));
    }

    /** An interactive bash, since readline completes and quotes the file names. */
    @Test
    void bashCompletesFileNamesWhereverTheyAreAccepted(@TempDir Path folder) throws IOException {
        Path setsid = Path.of("/usr/bin/setsid");
        assumeTrue(Files.exists(setsid), "bash must not take over the terminal of the build");
        Files.writeString(folder.resolve("sahkar.sh"), help("completion"));
        Files.createFile(folder.resolve("my model.gguf"));
        Files.createFile(Files.createDirectory(folder.resolve("sub")).resolve("token"));
        Map<String, String> completed = new LinkedHashMap<>();
        for (String before :
                List.of(
                        "publish ",
                        "publish --name home --replace ",
                        "publish x --mmproj ",
                        "publish x --mtp=",
                        "publish x --chat-template ",
                        "home ",
                        "worker --join ",
                        "worker --join=",
                        "worker --config=",
                        "coordinator join --join ",
                        "coordinator restore ",
                        "service install home ",
                        "service install worker --join ",
                        "demo --model ",
                        "models fit ",
                        "ledger export ")) {
            completed.put(before + "my\t", before.replace(' ', '|') + "my model.gguf|");
        }
        completed.put("publish \"my m\t", "publish|my model.gguf|");
        completed.put("publish my\\ m\t", "publish|my model.gguf|");
        completed.put("worker --join=~/su\t\t", "worker|--join=~/sub/token|");
        completed.put("worker --data=su\t", "worker|--data=sub/|");
        completed.put("worker --relay=al\t", "worker|--relay=always|");
        completed.put("worker --name my\t", "worker|--name|my|");
        completed.put("models pin my\t", "models|pin|my|");
        StringBuilder keys = new StringBuilder(". ./sahkar.sh\n");
        keys.append("sahkar() { printf '%s|' \"$@\"; echo; }\n");
        completed.keySet().forEach(typed -> keys.append("sahkar " + typed + "\n"));
        ProcessBuilder bash =
                new ProcessBuilder(setsid.toString(), "-w", "bash", "--norc", "-i")
                        .directory(folder.toFile())
                        .redirectInput(Files.writeString(folder.resolve("keys"), keys).toFile())
                        .redirectError(ProcessBuilder.Redirect.DISCARD);
        bash.environment().putAll(Map.of("HOME", folder.toString(), "TERM", "dumb"));

        assertThat(bash.start().inputReader(StandardCharsets.UTF_8).lines())
                .containsExactlyElementsOf(completed.values());
    }
}
