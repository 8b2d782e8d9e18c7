package coop.sahkar.deploy.docs;

import coop.sahkar.deploy.cli.Commands;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.Set;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import picocli.CommandLine;
import picocli.CommandLine.Model.ArgSpec;
import picocli.CommandLine.Model.OptionSpec;
import picocli.CommandLine.Model.PositionalParamSpec;
import picocli.CommandLine.Model.UsageMessageSpec;

/** The page that lists every command and option, made of what {@code --help} is made of. */
final class CommandsPage {
    private static final Path FILE = Page.TOP.resolve("docs/commands.md");
    private static final String BEGIN = "<!-- written by DocumentationTest -->\n";

    /** Those that every command has, of which the page tells once. */
    private static final Set<String> COMMON = Set.of("--help", "--config", "--verbose");

    private final StringBuilder text = new StringBuilder();

    private CommandsPage() {}

    /** What the page should say behind its introduction. */
    static String of(Commands commands) {
        CommandsPage page = new CommandsPage();
        page.exitCodes();
        page.text.append("\n## Commands\n\n| command | |\n|---|---|\n");
        commands.all()
                .forEach((name, command) -> {
                    String place = "#sahkar-" + name.replace(' ', '-');
                    page.row("[%s](%s)".formatted(name, place), first(command));
                });
        commands.all().forEach(page::command);
        return page.text.toString();
    }

    /** What it says there. */
    static String written() throws IOException {
        String all = Files.readString(FILE);
        return all.substring(all.indexOf(BEGIN) + BEGIN.length());
    }

    static void write(String content) throws IOException {
        String all = Files.readString(FILE);
        Files.writeString(FILE, all.substring(0, all.indexOf(BEGIN)) + BEGIN + content);
    }

    private void exitCodes() {
        text.append("\n## Exit codes\n\n| code | meaning |\n|---|---|\n");
        for (String line : Commands.exitCodes()) {
            int colon = line.indexOf(':');
            row(line.substring(0, colon).strip(), line.substring(colon + 1));
        }
    }

    private void command(String name, CommandLine command) {
        text.append("\n## sahkar %s\n\n%s\n".formatted(name, said(first(command))));
        String rows = rows(command);
        String more = name.contains(" ") ? rows(command.getParent()) : "";
        if (!more.isEmpty() && rows.contains(more)) {
            text.append(
                    "Accepts the options of `sahkar %s`".formatted(name.replaceFirst(" .*", "")));
            rows = rows.replace(more, "");
            text.append(rows.isEmpty() ? ".\n" : ", plus these.\n");
        }
        if (!rows.isEmpty()) {
            text.append("\n| option | |\n|---|---|\n").append(rows);
        }
    }

    private static String first(CommandLine command) {
        UsageMessageSpec help = command.getCommandSpec().usageMessage();
        return Arrays.stream(help.header().length > 0 ? help.header() : help.description())
                .takeWhile(line -> !line.isBlank())
                .collect(Collectors.joining(" "));
    }

    private static String rows(CommandLine command) {
        Stream<OptionSpec> options =
                Commands.options(command).stream().filter(o -> !COMMON.contains(o.longestName()));
        Stream<PositionalParamSpec> words =
                command.getCommandSpec().positionalParameters().stream().filter(p -> !p.hidden());
        return Stream.concat(words.map(CommandsPage::row), options.map(CommandsPage::row))
                .collect(Collectors.joining());
    }

    private void row(String left, String right) {
        text.append("| %s | %s |\n".formatted(left, said(right)));
    }

    private static String row(PositionalParamSpec word) {
        return "| `%s` | %s |\n".formatted(inCode(word.paramLabel()), described(word));
    }

    private static String row(OptionSpec option) {
        String value = option.arity().max() == 0 ? "" : " " + option.paramLabel();
        String names = String.join("`, `", option.names());
        return "| `%s%s` | %s |\n".formatted(names, inCode(value), described(option));
    }

    private static String inCode(String label) {
        return label.replace("|", "\\|");
    }

    private static String described(ArgSpec argument) {
        String all = String.join(" ", argument.description());
        String value = argument.defaultValue();
        return said(value == null ? all : all.replace("${DEFAULT-VALUE}", value));
    }

    /** As Markdown has it, where some signs mean something. */
    private static String said(String sentence) {
        return sentence.replaceAll("([*<|])", "\\\\$1").replaceAll("\\s+", " ").strip();
    }
}
