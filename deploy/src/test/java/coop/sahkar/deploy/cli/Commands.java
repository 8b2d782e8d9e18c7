package coop.sahkar.deploy.cli;

import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import picocli.CommandLine;
import picocli.CommandLine.Model.OptionSpec;
import picocli.CommandLine.ParameterException;

/** What {@code sahkar} takes, for tests of what is said about it. */
public final class Commands {
    private final CommandLine root = Sahkar.fullCommandLine();

    /** Every command and command of a command, by its words, such as {@code coordinator init}. */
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

    /** Its options that people are told of. */
    public static List<OptionSpec> options(CommandLine command) {
        return command.getCommandSpec().options().stream().filter(o -> !o.hidden()).toList();
    }

    /** What the environment may call an option of a command, or of all that have it. */
    public static List<String> variables(String command, OptionSpec option) {
        String name = option.longestName().replaceFirst("^-+", "");
        return List.of(variable(name), variable(command.replaceFirst(" .*", "") + "." + name));
    }

    private static String variable(String setting) {
        return "SAHKAR_" + setting.toUpperCase(Locale.ROOT).replaceAll("[-.]", "_");
    }

    /** What is wrong with a command line, as its user would be told; empty if nothing is. */
    public String fault(List<String> arguments) {
        List<String> asked = new ArrayList<>(arguments);
        if (!asked.contains("--help")) { // with it, what is lacking may be left out
            asked.add(Math.min(1, asked.size()), "--help");
        }
        try {
            root.parseArgs(asked.toArray(String[]::new));
            return "";
        } catch (ParameterException wrong) {
            return String.valueOf(wrong.getMessage());
        }
    }

    /** The words of a command line that say what is to be done, such as {@code keys create}. */
    public List<String> deed(List<String> arguments) {
        CommandLine command =
                arguments.isEmpty() ? null : root.getSubcommands().get(arguments.getFirst());
        if (command == null || arguments.size() == 1) {
            return arguments;
        }
        boolean acts =
                command.getSubcommands().containsKey(arguments.get(1))
                        || command.getCommandSpec().positionalParameters().stream()
                                .anyMatch(word -> word.paramLabel().equals("ACTION"));
        return arguments.subList(0, acts && !arguments.get(1).startsWith("-") ? 2 : 1);
    }

    /** Numbers that scripts see, with what they mean, such as {@code 0:done}. */
    public static List<String> exitCodes() {
        return ExitCode.DESCRIPTIONS;
    }
}
