package coop.sahkar.deploy.cli;

import java.util.Arrays;
import java.util.Comparator;
import java.util.List;
import picocli.CommandLine.Help;
import picocli.CommandLine.Help.Ansi.Text;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Model.OptionSpec;

/**
 * Help that lists and sorts an option by its first declared name, the preferred one. By default,
 * picocli uses the shortest name, which is usually the legacy alias.
 */
final class PreferredNamesHelp extends Help {
    /** The column of the long names in a row of picocli's option table. */
    private static final int LONG_NAMES_COLUMN = 3;

    PreferredNamesHelp(CommandSpec command, ColorScheme colors) {
        super(command, colors);
    }

    /** Prints {@code [OPTIONS]}, because picocli's detailed synopsis uses the shortest names. */
    @Override
    public String synopsis(int headingLength) {
        return abbreviatedSynopsis();
    }

    @Override
    public Comparator<OptionSpec> createDefaultOptionSort() {
        return commandSpec().usageMessage().sortOptions()
                ? Comparator.comparing(
                        option -> option.names()[0].replaceFirst("^-+", ""),
                        String.CASE_INSENSITIVE_ORDER)
                : super.createDefaultOptionSort();
    }

    @Override
    public IOptionRenderer createDefaultOptionRenderer() {
        IOptionRenderer standard = super.createDefaultOptionRenderer();
        return (option, labels, colors) -> {
            Text[][] rows = standard.render(option, labels, colors);
            List<String> longNames =
                    Arrays.stream(option.names()).filter(name -> name.startsWith("--")).toList();
            if (longNames.size() > 1) {
                Text label =
                        labels.renderParameterLabel(
                                option, colors.ansi(), colors.optionParamStyles());
                rows[0][LONG_NAMES_COLUMN] =
                        colors.optionText(String.join(", ", longNames)).concat(label);
            }
            return rows;
        };
    }
}
