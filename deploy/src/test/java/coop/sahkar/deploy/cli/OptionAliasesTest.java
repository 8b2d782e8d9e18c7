package coop.sahkar.deploy.cli;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.coordinator.gateway.page.PageVisibility;
import coop.sahkar.deploy.cli.support.Settings;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.stream.Stream;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.MethodSource;
import picocli.CommandLine;

/** Options with a preferred name keep their released name everywhere that options can be set. */
class OptionAliasesTest {
    /**
     * An option with two names.
     *
     * @param command the command, with its required arguments
     * @param value differs from the option's default
     */
    record Alias(String command, String preferred, String released, String value) {
        String commandName() {
            return command.replaceFirst(" .*", "");
        }
    }

    @TempDir Path folder;

    static Stream<Alias> aliases() {
        return Stream.of(
                new Alias("vote", "reason", "why", "broken"),
                new Alias("workers", "reason", "why", "broken"),
                new Alias("ledger", "allow-stale", "known", "true"),
                new Alias("publish m.gguf", "keep-serving", "stay", "true"),
                new Alias("coordinator", "public-visibility", "visitors-see", "nothing"),
                new Alias("models", "notice", "in", "30d"),
                new Alias("policy", "expect", "if", "anonymous=off"));
    }

    @ParameterizedTest
    @MethodSource("aliases")
    void helpShowsThePreferredNameFirstAndUsesItInExamples(Alias alias) {
        String help = InProcessCli.run(Map.of(), alias.commandName(), "--help-all").out();
        assertThat(help).containsOnlyOnce("--%s, --%s".formatted(alias.preferred, alias.released));
        assertThat(help.replace(", --" + alias.released, ""))
                .doesNotContainPattern("--" + alias.released + "(?![\\w-])");
    }

    @ParameterizedTest
    @MethodSource("aliases")
    void bothNamesWorkOnTheCommandLine(Alias alias) throws IOException {
        String expected = parse(alias, "", Map.of(), "--" + alias.preferred + "=" + alias.value);
        assertThat(expected).isNotEqualTo(parse(alias, "", Map.of()));
        assertThat(parse(alias, "", Map.of(), "--" + alias.released + "=" + alias.value))
                .isEqualTo(expected);
    }

    @ParameterizedTest
    @MethodSource("aliases")
    void bothNamesWorkInTheEnvironmentAndInTheFile(Alias alias) throws IOException {
        String expected = parse(alias, "", Map.of(), "--" + alias.preferred + "=" + alias.value);
        for (String name : List.of(alias.preferred, alias.released)) {
            for (String key : List.of(name, alias.commandName() + "." + name)) {
                String variable = "SAHKAR_" + key.replaceAll("[-.]", "_").toUpperCase(Locale.ROOT);
                assertThat(parse(alias, "", Map.of(variable, alias.value)))
                        .as(variable)
                        .isEqualTo(expected);
                assertThat(parse(alias, key + "=" + alias.value, Map.of()))
                        .as(key)
                        .isEqualTo(expected);
            }
        }
    }

    @ParameterizedTest
    @CsvSource({
        "none, NOTHING",
        "nothing, NOTHING",
        "anonymized, POOL",
        "POOL, POOL",
        "names, NAMES"
    })
    void visibilityLevelsKeepTheirReleasedNames(String value, PageVisibility expected)
            throws IOException {
        Alias alias = new Alias("coordinator", "public-visibility", "visitors-see", value);
        assertThat(parse(alias, "", Map.of(), "--visitors-see=" + value))
                .isEqualTo(expected.name());
    }

    /** Parses a command line without running it, and returns the option's value. */
    private String parse(
            Alias alias, String file, Map<String, String> environment, String... options)
            throws IOException {
        Path config = Files.writeString(folder.resolve("config.properties"), file);
        Settings settings = Settings.read(new String[] {"--config=" + config}, environment);
        CommandLine root = Sahkar.fullCommandLine();
        settings.rejectUnknown(() -> root);
        root.setDefaultValueProvider(settings);
        List<String> arguments = new ArrayList<>(List.of(alias.command.split(" ")));
        arguments.addAll(List.of(options));
        var command = root.parseArgs(arguments.toArray(String[]::new)).subcommand().commandSpec();
        Object value = command.findOption("--" + alias.preferred).getValue();
        return String.valueOf(value);
    }
}
