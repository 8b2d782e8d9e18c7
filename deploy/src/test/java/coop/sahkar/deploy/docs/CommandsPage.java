package coop.sahkar.deploy.docs;

import coop.sahkar.deploy.cli.Commands;
import java.util.Arrays;
import java.util.Set;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import picocli.CommandLine;
import picocli.CommandLine.Model.ArgSpec;
import picocli.CommandLine.Model.OptionSpec;
import picocli.CommandLine.Model.PositionalParamSpec;
import picocli.CommandLine.Model.UsageMessageSpec;

/**
 * Generates {@code docs/commands.md}, the list of all commands and options, from the {@code --help}
 * texts.
 */
final class CommandsPage {
    /** Options that every command has; the page describes them once. */
    private static final Set<String> COMMON = Set.of("--help", "--config", "--verbose");

    private final StringBuilder text = new StringBuilder();

    private CommandsPage() {}

    /** Returns the expected content of the page after its introduction. */
    static String of(Commands commands) {
        CommandsPage page = new CommandsPage();
        page.exitCodes();
        page.text.append("\n## Commands\n\n| command | |\n|---|---|\n");
        commands.all()
                .forEach((name, command) -> {
                    String anchor = "#sahkar-" + name.replace(' ', '-');
                    page.row("[%s](%s)".formatted(name, anchor), summary(command));
                });
        commands.all().forEach(page::command);
        return page.text.toString();
    }

    private void exitCodes() {
        text.append("\n## Exit codes\n\n| code | meaning |\n|---|---|\n");
        for (String line : Commands.exitCodes()) {
            int colon = line.indexOf(':');
            row(line.substring(0, colon).strip(), line.substring(colon + 1));
        }
    }

    private void command(String name, CommandLine command) {
        text.append("\n## sahkar %s\n\n%s\n".formatted(name, escapeMarkdown(summary(command))));
        String rows = rows(command);
        String inherited = name.contains(" ") ? rows(command.getParent()) : "";
        if (!inherited.isEmpty() && rows.contains(inherited)) {
            text.append(
                    "Accepts the options of `sahkar %s`".formatted(name.replaceFirst(" .*", "")));
            rows = rows.replace(inherited, "");
            text.append(rows.isEmpty() ? ".\n" : ", plus these.\n");
        }
        if (!rows.isEmpty()) {
            text.append("\n| option | |\n|---|---|\n").append(rows);
        }
    }

    private static String summary(CommandLine command) {
        UsageMessageSpec help = command.getCommandSpec().usageMessage();
        return Arrays.stream(help.header().length > 0 ? help.header() : help.description())
                .takeWhile(line -> !line.isBlank())
                .collect(Collectors.joining(" "));
    }

    private static String rows(CommandLine command) {
        Stream<OptionSpec> options =
                Commands.options(command).stream().filter(o -> !COMMON.contains(o.longestName()));
        Stream<PositionalParamSpec> parameters =
                command.getCommandSpec().positionalParameters().stream().filter(p -> !p.hidden());
        return Stream.concat(parameters.map(CommandsPage::row), options.map(CommandsPage::row))
                .collect(Collectors.joining());
    }

    private void row(String left, String right) {
        text.append("| %s | %s |\n".formatted(left, escapeMarkdown(right)));
    }

    private static String row(PositionalParamSpec parameter) {
        return "| `%s` | %s |\n".formatted(inCode(parameter.paramLabel()), description(parameter));
    }

    private static String row(OptionSpec option) {
        String value = option.arity().max() == 0 ? "" : " " + option.paramLabel();
        String names = String.join("`, `", option.names());
        return "| `%s%s` | %s |\n".formatted(names, inCode(value), description(option));
    }

    private static String inCode(String label) {
        return label.replace("|", "\\|");
    }

    private static String description(ArgSpec argument) {
        String all = String.join(" ", argument.description());
        String value = argument.defaultValue();
        return escapeMarkdown(value == null ? all : all.replace("${DEFAULT-VALUE}", value));
    }

    /** Escapes Markdown characters and collapses whitespace. */
    private static String escapeMarkdown(String value) {
        return value.replaceAll("([*<|])", "\\\\$1").replaceAll("\\s+", " ").strip();
    }
}
