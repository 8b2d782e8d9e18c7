package coop.sahkar.deploy.cli;

import java.util.Arrays;
import java.util.Collection;
import java.util.Comparator;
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

/** Says what is wrong with a command line, and which word was probably meant. */
final class UsageErrors {
    /** A word may differ from what was meant in one letter of so many. */
    private static final int LETTERS_PER_MISTAKE = 3;

    private UsageErrors() {}

    /** The sentence for whoever typed it. */
    static String sentence(ParameterException wrong, List<String> args) {
        CommandLine command = wrong.getCommandLine();
        String name = command.getCommandSpec().qualifiedName(" ");
        String more = "'%s --help' lists what it takes.".formatted(name);
        if (wrong instanceof UnmatchedArgumentException unmatched) {
            return unmatched(unmatched.getUnmatched().getFirst(), command, name, more);
        }
        if (wrong instanceof MissingParameterException missing) {
            Optional<String> deeds = deeds(missing.getMissing().getFirst());
            if (deeds.isPresent()) {
                return "Say what '%s' is to do: %s.".formatted(name, deeds.get());
            }
        }
        Optional<ArgSpec> argument = Optional.ofNullable(wrong.getArgSpec());
        Optional<String> deeds = argument.flatMap(UsageErrors::deeds);
        if (deeds.isPresent()) {
            return "'%s' cannot '%s'; it takes %s.".formatted(name, wrong.getValue(), deeds.get());
        }
        String said =
                String.valueOf(wrong.getMessage())
                        .replaceFirst("is not an? (int|long)$", "is no whole number")
                        .replaceFirst("is not a (double|float)$", "is no number")
                        .replaceFirst(
                                "^Value for option option ('.*?') \\((.*?)\\) should .* but was (.*)$",
                                "Invalid value for option $1: '$3' is not $2")
                        .replaceFirst(
                                "expected one of \\[(.*)] .*? but was (.*)", "$2 is none of $1");
        String place = argument.flatMap(one -> place(one, command, args)).orElse("");
        return said.contains("--help")
                ? said
                : "%s%s%nTry '%s --help'.".formatted(said, place, name);
    }

    /** Where a value comes from that nobody typed, or people would look for it in what they did. */
    private static Optional<String> place(
            ArgSpec argument, CommandLine command, List<String> args) {
        boolean typed =
                argument instanceof OptionSpec option
                        && Arrays.stream(option.names())
                                .anyMatch(name -> args.stream().anyMatch(a -> a.startsWith(name)));
        return !typed && command.getDefaultValueProvider() instanceof Settings settings
                ? settings.place(argument).map(" (%s)"::formatted)
                : Optional.empty();
    }

    private static String unmatched(String word, CommandLine command, String name, String more) {
        if (!word.startsWith("-")) {
            Collection<String> commands = command.getSubcommands().keySet();
            String known = commands.isEmpty() ? "takes no '%s'" : "has no command '%s'";
            String guess = guess(word, commands.stream(), name + " ");
            return "'%s' %s; %s%s".formatted(name, known.formatted(word), guess, more);
        }
        String option = word.replaceFirst("=.*", "");
        Stream<String> options =
                command.getCommandSpec().options().stream()
                        .filter(one -> !one.hidden())
                        .map(OptionSpec::longestName);
        String guess = guess(option, options, "");
        boolean early = guess.isEmpty() && command.getParent() == null;
        return early
                ? "%s stands before the command; write it behind: '%s COMMAND %s'."
                        .formatted(option, name, option)
                : "'%s' has no option %s; %s%s".formatted(name, option, guess, more);
    }

    private static String guess(String typed, Stream<String> known, String before) {
        return nearest(typed, known)
                .map(one -> "did you mean '%s%s'? ".formatted(before, one))
                .orElse("");
    }

    /** The one that a word begins, or that it is but for a slip or two. */
    static Optional<String> nearest(String typed, Stream<String> known) {
        String word = typed.toLowerCase(Locale.ROOT);
        int letters = word.replace("-", "").length();
        return known.filter(one -> slips(word, one) <= letters / LETTERS_PER_MISTAKE)
                .min(Comparator.comparingInt(one -> slips(word, one)));
    }

    /** Letters that are lacking, too many, wrong, or in the other order. */
    private static int slips(String typed, String meant) {
        if (typed.length() >= LETTERS_PER_MISTAKE && meant.startsWith(typed)) {
            return 0;
        }
        int[][] least = new int[typed.length() + 1][meant.length() + 1];
        for (int i = 0; i <= typed.length(); i++) {
            for (int j = 0; j <= meant.length(); j++) {
                if (i == 0 || j == 0) {
                    least[i][j] = i + j;
                    continue;
                }
                int same = typed.charAt(i - 1) == meant.charAt(j - 1) ? 0 : 1;
                int one = Math.min(least[i - 1][j], least[i][j - 1]) + 1;
                least[i][j] = Math.min(one, least[i - 1][j - 1] + same);
                if (i > 1
                        && j > 1
                        && typed.charAt(i - 1) == meant.charAt(j - 2)
                        && typed.charAt(i - 2) == meant.charAt(j - 1)) {
                    least[i][j] = Math.min(least[i][j], least[i - 2][j - 2] + 1);
                }
            }
        }
        return least[typed.length()][meant.length()];
    }

    /** What a command can do, where its first word says that: {@code list, create or revoke}. */
    private static Optional<String> deeds(ArgSpec argument) {
        if (!argument.isPositional() || !argument.type().isEnum()) {
            return Optional.empty();
        }
        List<String> all =
                Arrays.stream(argument.type().getEnumConstants())
                        .map(one -> one.toString().toLowerCase(Locale.ROOT))
                        .toList();
        return Optional.of(
                String.join(", ", all.subList(0, all.size() - 1)) + " or " + all.getLast());
    }
}
