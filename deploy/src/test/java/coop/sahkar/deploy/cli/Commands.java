package coop.sahkar.deploy.cli;

import coop.sahkar.base.process.ExitCode;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import picocli.CommandLine;
import picocli.CommandLine.Model.OptionSpec;
import picocli.CommandLine.ParameterException;

/** The commands and options of {@code sahkar}, for tests of the documentation. */
public final class Commands {
    private final CommandLine root = Sahkar.fullCommandLine();

    /** Returns every command and subcommand by its full name, such as {@code coordinator init}. */
    public Map<String, CommandLine> all() {
        Map<String, CommandLine> all = new java.util.LinkedHashMap<>();
        root.getSubcommands()
                .forEach((name, command) -> {
                    all.put(name, command);
                    command.getSubcommands()
                            .forEach((action, one) -> all.put(name + " " + action, one));
                });
        return all;
    }

    /** Returns the command's options that are not hidden. */
    public static List<OptionSpec> options(CommandLine command) {
        return command.getCommandSpec().options().stream().filter(o -> !o.hidden()).toList();
    }

    /**
     * Returns the environment variables for an option: the global one and the command-specific one.
     */
    public static List<String> variables(String command, OptionSpec option) {
        String name = option.longestName().replaceFirst("^-+", "");
        return List.of(variable(name), variable(command.replaceFirst(" .*", "") + "." + name));
    }

    private static String variable(String setting) {
        return "SAHKAR_" + setting.toUpperCase(Locale.ROOT).replaceAll("[-.]", "_");
    }

    /** Returns the parse error for a command line, or an empty string if it is valid. */
    public String parseError(List<String> arguments) {
        List<String> withHelp = new ArrayList<>(arguments);
        if (!withHelp.contains("--help")) { // with --help, required arguments may be omitted
            withHelp.add(Math.min(1, withHelp.size()), "--help");
        }
        try {
            root.parseArgs(withHelp.toArray(String[]::new));
            return "";
        } catch (ParameterException e) {
            return String.valueOf(e.getMessage());
        }
    }

    /** Returns the command and action of a command line, such as {@code keys create}. */
    public List<String> commandAndAction(List<String> arguments) {
        CommandLine command =
                arguments.isEmpty() ? null : root.getSubcommands().get(arguments.getFirst());
        if (command == null || arguments.size() == 1) {
            return arguments;
        }
        boolean hasAction =
                command.getSubcommands().containsKey(arguments.get(1))
                        || command.getCommandSpec().positionalParameters().stream()
                                .anyMatch(word -> word.paramLabel().equals("ACTION"));
        return arguments.subList(0, hasAction && !arguments.get(1).startsWith("-") ? 2 : 1);
    }

    /** Returns the exit codes with their meanings, such as {@code 0:done}. */
    public static List<String> exitCodes() {
        return ExitCode.DESCRIPTIONS;
    }
}
