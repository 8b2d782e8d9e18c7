package coop.sahkar.deploy.docs;

import coop.sahkar.deploy.cli.Commands;
import coop.sahkar.deploy.cli.help.HelpPages;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import picocli.CommandLine;
import picocli.CommandLine.Model.ArgSpec;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Model.OptionSpec;

/**
 * Generates {@code docs/commands.md} from the help texts. An option that several commands share is
 * described once.
 */
final class CommandsPage {
    /** Options that every command has; the page's introduction describes them. */
    private static final Set<String> COMMON =
            Set.of("--help", "--help-all", "--config", "--verbose");

    /** Only contributors need their options. */
    private static final Set<String> TOOLS = Set.of("bench", "faults", "simulate");

    private final StringBuilder text = new StringBuilder();

    /** The first command that has each row of an option. */
    private final Map<String, String> describedBy = new HashMap<>();

    private CommandsPage() {}

    /** Returns the expected content of the page after its introduction. */
    static String of(Commands commands) {
        CommandsPage page = new CommandsPage();
        page.exitCodes();
        commands.all().forEach(page::command);
        return page.text.toString();
    }

    private void exitCodes() {
        text.append("\n## Exit codes\n\n| code | meaning |\n|---|---|\n");
        for (String line : Commands.exitCodes()) {
            int colon = line.indexOf(':');
            text.append(row(line.substring(0, colon).strip(), line.substring(colon + 1)));
        }
    }

    private void command(String name, CommandLine command) {
        CommandSpec page = HelpPages.FULL.of(command.getCommandSpec());
        text.append("\n## sahkar %s\n\n%s\n".formatted(name, escapeMarkdown(summary(page))));
        if (TOOLS.contains(name)) {
            text.append("`sahkar %s --help-all` lists its options.\n".formatted(name));
            return;
        }
        StringBuilder rows = new StringBuilder();
        if (command.getSubcommands().isEmpty()) {
            page.subcommands().values().stream()
                    .distinct()
                    .forEach(action -> rows.append(row(action.getCommandSpec())));
        }
        page.positionalParameters().stream()
                .filter(one -> !one.hidden())
                .forEach(one -> rows.append(row(code(one.paramLabel()), description(one))));
        Map<String, List<String>> shared = new LinkedHashMap<>();
        for (OptionSpec option : Commands.options(command)) {
            if (!COMMON.contains(option.longestName())) {
                String first = describedBy.putIfAbsent(row(option), name);
                if (first == null) {
                    rows.append(row(option));
                } else {
                    shared.computeIfAbsent(first, _ -> new ArrayList<>())
                            .add(code(option.longestName()));
                }
            }
        }
        shared.forEach((first, names) ->
                text.append(
                        "As for [%s](#sahkar-%s): %s.\n"
                                .formatted(
                                        first, first.replace(' ', '-'), String.join(", ", names))));
        if (!rows.isEmpty()) {
            text.append("\n| argument | |\n|---|---|\n").append(rows);
        }
    }

    private static String summary(CommandSpec page) {
        return page.usageMessage().description()[0];
    }

    private static String row(String left, String right) {
        return "| %s | %s |\n".formatted(left, escapeMarkdown(right));
    }

    private static String row(CommandSpec action) {
        String parameters =
                action.usageMessage().customSynopsis()[0].replaceFirst(".*?\\[OPTIONS]", "");
        return row(code(String.join("`, `", action.names()) + parameters), summary(action));
    }

    private static String row(OptionSpec option) {
        String value = option.arity().max() == 0 ? "" : " " + option.paramLabel();
        return row(code(String.join("`, `", option.names()) + value), description(option));
    }

    private static String code(String label) {
        return "`" + label.replace("|", "\\|") + "`";
    }

    private static String description(ArgSpec argument) {
        String all = String.join(" ", argument.description());
        String value = argument.defaultValue();
        return value == null ? all : all.replace("${DEFAULT-VALUE}", value);
    }

    /** Escapes Markdown characters and collapses whitespace. */
    private static String escapeMarkdown(String value) {
        return value.replaceAll("([*<|])", "\\\\$1").replaceAll("\\s+", " ").strip();
    }
}
