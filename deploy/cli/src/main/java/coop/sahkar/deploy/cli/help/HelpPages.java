package coop.sahkar.deploy.cli.help;

import java.util.ArrayList;
import java.util.Arrays;
import java.util.Comparator;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.function.Predicate;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import picocli.CommandLine;
import picocli.CommandLine.Model.ArgGroupSpec;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Model.OptionSpec;
import picocli.CommandLine.Model.PositionalParamSpec;
import picocli.CommandLine.Model.UsageMessageSpec;

/**
 * Copies a command for display: its actions become subcommands, and its options are divided into
 * common ones and the rest. The parser keeps the original, in which an action is a parameter, so
 * that options may come before or after it.
 */
public enum HelpPages {
    /** What {@code --help} shows; it fits a screen. */
    BRIEF,
    /** What {@code --help-all} shows. */
    FULL;

    /** The option that selects {@link #FULL}. */
    public static final String FULL_OPTION = "--help-all";

    /** Most commands have these, and most users never need them. */
    private static final Set<String> GENERAL_OPTIONS =
            Set.of(
                    "--help",
                    FULL_OPTION,
                    "--config",
                    "--verbose",
                    "--coordinator",
                    "--ca",
                    "--data",
                    "--api-key",
                    "--timeout-factor");

    private static final Pattern ACTION_PART =
            Pattern.compile(
                    "(?s)(?:^|(?<=\\. ))([a-z-]+(?:, [a-z-]+)*): (.)(.*?)(?=(?<=\\.) (?:[a-z, -]+|Otherwise): |$)");

    private static final int MAX_BRIEF_PARAGRAPHS = 2;
    private static final int MAX_BRIEF_EXAMPLES = 5;

    /** Returns the page of a command, with those of its subcommands and actions below it. */
    public CommandSpec of(CommandSpec command) {
        CommandSpec page = CommandSpec.create().name(command.name());
        Map<String, ActionHelp> actions = Actions.of(command);
        if (actions.isEmpty()) {
            command.positionalParameters()
                    .forEach(one -> page.addPositional(PositionalParamSpec.builder(one).build()));
        }
        command.subcommands()
                .forEach((name, one) -> page.addSubcommand(name, of(one.getCommandSpec())));
        actions.forEach((name, help) -> page.addSubcommand(name, ofAction(command, name, help)));

        UsageMessageSpec usage = command.usageMessage();
        addOptions(page, command.options(), commonOptions(command));
        boolean needsAction = !actions.isEmpty() && defaultAction(command).isEmpty();
        page.usageMessage()
                .description(description(usage))
                .synopsisSubcommandLabel(needsAction ? "ACTION" : "[ACTION]")
                .commandListHeading(page.options().isEmpty() ? "Actions:%n" : "%nActions:%n");
        page.usageMessage().footer(footer(List.of(usage.footer()), command.qualifiedName(), page));
        return page;
    }

    private CommandSpec ofAction(CommandSpec command, String name, ActionHelp help) {
        CommandSpec page = CommandSpec.create().name(name).aliases(help.aliases());
        String invocation = command.qualifiedName() + " " + name;
        List<String> description = new ArrayList<>();
        for (String paragraph : help.value()) {
            description.addAll(List.of(paragraph, ""));
        }
        if (name.equals(defaultAction(command))) {
            description.set(0, description.getFirst().replaceFirst("\\.$", " (the default)."));
        }
        page.usageMessage()
                .customSynopsis((invocation + " [OPTIONS] " + help.parameters()).strip())
                .description(description.toArray(String[]::new));

        List<String> own = Actions.words(help.options());
        Set<String> foreign =
                Actions.of(command).values().stream()
                        .flatMap(other -> Actions.words(other.options()).stream())
                        .filter(option -> !own.contains(option))
                        .collect(Collectors.toSet());
        List<OptionSpec> options =
                command.options().stream()
                        .filter(one -> !foreign.contains(name(one)))
                        .map(one -> forAction(one, name))
                        .toList();
        addOptions(
                page,
                options,
                Stream.concat(own.stream(), commonOptions(command).stream()).toList());
        page.usageMessage().footer(footer(examples(command, name, help), invocation, page));
        return page;
    }

    /** Keeps the part of a description that concerns an action, if it has parts like "rm: …". */
    private static OptionSpec forAction(OptionSpec option, String action) {
        Matcher part = ACTION_PART.matcher(String.join("\n", option.description()));
        while (part.find()) {
            if (List.of(part.group(1).split(", ")).contains(action)) {
                String text = part.group(2).toUpperCase(Locale.ROOT) + part.group(3);
                return option.toBuilder().description(text.split("\n")).build();
            }
        }
        return option;
    }

    private static String defaultAction(CommandSpec command) {
        return Actions.parameter(command).map(PositionalParamSpec::defaultValue).orElse("");
    }

    private static String name(OptionSpec option) {
        return Arrays.stream(option.names())
                .filter(name -> name.startsWith("--"))
                .findFirst()
                .orElseThrow();
    }

    /** The options that the command's brief page shows, and each action's beside its own. */
    private static List<String> commonOptions(CommandSpec command) {
        CommonOptions chosen = command.userObject().getClass().getAnnotation(CommonOptions.class);
        if (chosen != null) {
            return Actions.words(chosen.value());
        }
        List<String> names =
                command.options().stream()
                        .map(HelpPages::name)
                        .filter(name -> !GENERAL_OPTIONS.contains(name))
                        .collect(Collectors.toCollection(ArrayList::new));
        Actions.of(command).values().forEach(one -> names.removeAll(Actions.words(one.options())));
        return names;
    }

    private void addOptions(CommandSpec page, List<OptionSpec> options, List<String> common) {
        List<OptionSpec> sorted =
                options.stream()
                        .filter(option -> !option.hidden())
                        .sorted(Comparator.comparing(HelpPages::name))
                        .toList();
        ArgGroupSpec.Builder rest =
                ArgGroupSpec.builder()
                        .validate(false)
                        .heading(common.isEmpty() ? "" : "%nMore options:%n");
        for (OptionSpec option : sorted) {
            OptionSpec.Builder copy = option.toBuilder().required(false);
            if (option.type().isEnum()) {
                copy.completionCandidates(
                        Arrays.stream(option.type().getEnumConstants())
                                .map(constant -> Actions.name(constant.toString()))
                                .toList());
            }
            if (common.contains(name(option))) {
                page.addOption(copy.order(common.indexOf(name(option))).build());
            } else {
                rest.addArg(copy.order(common.size() + sorted.indexOf(option)).build());
            }
        }
        if (this == FULL) {
            page.addArgGroup(rest.build());
        }
        page.usageMessage().sortOptions(false);
    }

    /** A brief page has the summary and the first paragraph. */
    private String[] description(UsageMessageSpec usage) {
        String text =
                String.join("\n", usage.header()) + "\n" + String.join("\n", usage.description());
        return Arrays.stream(text.strip().split("\n\n"))
                .limit(this == BRIEF ? MAX_BRIEF_PARAGRAPHS : Long.MAX_VALUE)
                .flatMap(paragraph -> Stream.concat(paragraph.lines(), Stream.of("")))
                .toArray(String[]::new);
    }

    private static List<String> examples(CommandSpec command, String name, ActionHelp help) {
        Predicate<String> usesAction =
                line ->
                        Stream.concat(Stream.of(name), Arrays.stream(help.aliases()))
                                .anyMatch(word ->
                                        (line + " ")
                                                .contains(
                                                        command.qualifiedName()
                                                                + " "
                                                                + word
                                                                + " "));
        Predicate<String> usesNoAction =
                line -> line.matches(" +" + command.qualifiedName() + "( [ -].*)?");
        List<String> lines =
                Arrays.stream(command.usageMessage().footer())
                        .filter(HelpPages::isExample)
                        .filter(
                                name.equals(defaultAction(command))
                                        ? usesAction.or(usesNoAction)
                                        : usesAction)
                        .toList();
        return lines.isEmpty()
                ? lines
                : Stream.concat(Stream.of("", "Examples:"), lines.stream()).toList();
    }

    private static boolean isExample(String line) {
        return line.startsWith("  ");
    }

    private String[] footer(List<String> lines, String invocation, CommandSpec page) {
        List<String> footer = new ArrayList<>();
        int examples = 0;
        for (String line : lines) {
            // A deeper indentation continues the example above it.
            examples += isExample(line) && !line.startsWith("   ") ? 1 : 0;
            if (this == FULL || !isExample(line) || examples <= MAX_BRIEF_EXAMPLES) {
                footer.add(line);
            }
        }
        footer.add("");
        if (!page.subcommands().isEmpty()) {
            footer.add("'%s ACTION --help' describes an action.".formatted(invocation));
        }
        if (this == BRIEF) {
            footer.add("'%s %s' shows all options.".formatted(invocation, FULL_OPTION));
        }
        return String.join("\n", footer).stripTrailing().lines().toArray(String[]::new);
    }

    /** Prints the page of a parsed command, or of its action if the command line names one. */
    public void print(CommandLine command) {
        CommandSpec spec = command.getCommandSpec();
        CommandSpec page = of(spec);
        page.parent(spec.parent());
        CommandLine shown = new CommandLine(page);
        PreferredNamesHelp.configure(shown);
        for (String typed :
                Actions.parameter(spec)
                        .map(PositionalParamSpec::originalStringValues)
                        .orElse(List.of())) {
            shown =
                    Objects.requireNonNullElse(
                            shown.getSubcommands().get(Actions.name(typed)), shown);
        }
        shown.usage(command.getOut(), command.getColorScheme());
    }
}
