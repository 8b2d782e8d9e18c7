package coop.sahkar.deploy.cli.support;

import java.util.ArrayList;
import java.util.List;
import java.util.Stack;
import java.util.stream.Stream;
import picocli.CommandLine.IParameterConsumer;
import picocli.CommandLine.Model.ArgSpec;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Model.OptionSpec;
import picocli.CommandLine.Option;
import picocli.CommandLine.ParameterException;

/** The {@code --unset} option of the commands that have {@link SavedOptions}. */
public final class UnsetOption {
    private static final String NAME = "--unset";

    @Option(
            names = NAME,
            paramLabel = "OPTION",
            parameterConsumer = Names.class,
            description =
                    "Return remembered options to their defaults; separate several names by commas."
                            + SavedOptions.NOT_REMEMBERED)
    @SuppressWarnings("UnusedVariable") // Read through picocli's model.
    private List<String> names = List.of();

    /** Returns the options that a parsed command unsets, with their leading dashes. */
    public static List<String> names(CommandSpec command) {
        OptionSpec option = command.findOption(NAME);
        return option == null ? List.of() : option.getValue();
    }

    /** Takes the next argument even if it looks like an option, or like the command 'backup'. */
    private static final class Names implements IParameterConsumer {
        @Override
        public void consumeParameters(
                Stack<String> arguments, ArgSpec option, CommandSpec command) {
            if (arguments.isEmpty()) {
                throw new ParameterException(
                        command.commandLine(), NAME + " needs an option's name");
            }
            List<String> all = new ArrayList<>(option.<List<String>>getValue());
            Stream.of(arguments.pop().split(","))
                    .forEach(name -> all.add(name.strip().replaceFirst("^-*", "--")));
            option.setValue(all);
        }
    }
}
