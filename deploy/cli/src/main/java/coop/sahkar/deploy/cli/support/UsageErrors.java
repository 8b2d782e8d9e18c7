package coop.sahkar.deploy.cli.support;

import coop.sahkar.base.Spelling;
import java.util.Arrays;
import java.util.Collection;
import java.util.List;
import java.util.Locale;
import java.util.Optional;
import java.util.stream.Stream;
import picocli.CommandLine;
import picocli.CommandLine.MissingParameterException;
import picocli.CommandLine.Model.ArgSpec;
import picocli.CommandLine.Model.OptionSpec;
import picocli.CommandLine.ParameterException;
import picocli.CommandLine.UnmatchedArgumentException;

/** Builds error messages for invalid command lines, with "did you mean" suggestions. */
public final class UsageErrors {

    private UsageErrors() {}

    /** Builds the message for a parse error. */
    public static String message(ParameterException error, List<String> args) {
        CommandLine command = error.getCommandLine();
        String name = command.getCommandSpec().qualifiedName(" ");
        String helpHint = "'%s --help' shows its usage.".formatted(name);
        if (error instanceof UnmatchedArgumentException unmatched) {
            return unmatchedMessage(unmatched.getUnmatched().getFirst(), command, name, helpHint);
        }
        if (error instanceof MissingParameterException missing) {
            Optional<String> actions = actions(missing.getMissing().getFirst());
            if (actions.isPresent()) {
                return "'%s' needs an action: %s.".formatted(name, actions.get());
            }
        }
        Optional<ArgSpec> argument = Optional.ofNullable(error.getArgSpec());
        Optional<String> actions = argument.flatMap(UsageErrors::actions);
        if (actions.isPresent()) {
            return "'%s' has no action '%s'; use %s."
                    .formatted(name, error.getValue(), actions.get());
        }
        String text =
                String.valueOf(error.getMessage())
                        .replaceFirst("is not an? (int|long)$", "is not a whole number")
                        .replaceFirst("is not a (double|float)$", "is not a number")
                        .replaceFirst(
                                "^Value for option option ('.*?') \\((.*?)\\) should .* but was (.*)$",
                                "Invalid value for option $1: '$3' is not $2")
                        .replaceFirst(
                                "expected one of \\[(.*)] .*? but was (.*)", "$2 is not one of $1");
        String source =
                argument.flatMap(candidate -> valueSource(candidate, command, args)).orElse("");
        return text.contains("--help")
                ? text
                : "%s%s%nTry '%s --help'.".formatted(text, source, name);
    }

    /**
     * Names the environment variable or settings file that supplied a value, if it was not on the
     * command line.
     */
    private static Optional<String> valueSource(
            ArgSpec argument, CommandLine command, List<String> args) {
        boolean typed =
                argument instanceof OptionSpec option
                        && Arrays.stream(option.names())
                                .anyMatch(name -> args.stream().anyMatch(a -> a.startsWith(name)));
        return !typed && command.getDefaultValueProvider() instanceof Settings settings
                ? settings.sourceOf(argument).map(" (%s)"::formatted)
                : Optional.empty();
    }

    private static String unmatchedMessage(
            String word, CommandLine command, String name, String helpHint) {
        if (!word.startsWith("-")) {
            Collection<String> commands = command.getSubcommands().keySet();
            String template = commands.isEmpty() ? "takes no '%s'" : "has no command '%s'";
            String suggestion = suggestion(word, commands.stream(), name + " ");
            return "'%s' %s; %s%s".formatted(name, template.formatted(word), suggestion, helpHint);
        }
        String option = word.replaceFirst("=.*", "");
        Stream<String> options =
                command.getCommandSpec().options().stream()
                        .filter(candidate -> !candidate.hidden())
                        .map(OptionSpec::longestName);
        String suggestion = suggestion(option, options, "");
        boolean beforeCommand = suggestion.isEmpty() && command.getParent() == null;
        return beforeCommand
                ? "%s must come after the command: '%s COMMAND %s'.".formatted(option, name, option)
                : "'%s' has no option %s; %s%s".formatted(name, option, suggestion, helpHint);
    }

    private static String suggestion(String typed, Stream<String> known, String prefix) {
        return Spelling.nearest(typed, known)
                .map(candidate -> "did you mean '%s%s'? ".formatted(prefix, candidate))
                .orElse("");
    }

    /** Lists the values of a positional enum argument, such as {@code list, create or revoke}. */
    private static Optional<String> actions(ArgSpec argument) {
        if (!argument.paramLabel().equals("ACTION") || !argument.type().isEnum()) {
            return Optional.empty();
        }
        List<String> all =
                Arrays.stream(argument.type().getEnumConstants())
                        .map(candidate -> candidate.toString().toLowerCase(Locale.ROOT))
                        .toList();
        return Optional.of(
                String.join(", ", all.subList(0, all.size() - 1)) + " or " + all.getLast());
    }
}
