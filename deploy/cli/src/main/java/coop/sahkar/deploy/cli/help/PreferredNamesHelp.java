package coop.sahkar.deploy.cli.help;

import coop.sahkar.base.process.WindowsProcess;
import java.util.Arrays;
import java.util.List;
import picocli.CommandLine;
import picocli.CommandLine.Help;
import picocli.CommandLine.Help.Ansi.Text;
import picocli.CommandLine.Model.CommandSpec;

/**
 * Help that lists an option by its first declared name, the preferred one. By default, picocli uses
 * the shortest name, which is usually the legacy alias.
 */
public final class PreferredNamesHelp extends Help {
    /** The column of the long names in a row of picocli's option table. */
    private static final int LONG_NAMES_COLUMN = 3;

    private static final int MAX_OPTION_COLUMNS = 32;

    private PreferredNamesHelp(CommandSpec command, ColorScheme colors) {
        super(command, colors);
    }

    /** Sets the layout of the help of a command and its subcommands. */
    public static void configure(CommandLine command) {
        command.setHelpFactory(PreferredNamesHelp::new);
        command.setUsageHelpAutoWidth(!WindowsProcess.IS_WINDOWS); // There it would start cmd.exe.
        command.setUsageHelpLongOptionsMaxWidth(MAX_OPTION_COLUMNS);
    }

    /** Prints {@code [OPTIONS]}, because picocli's detailed synopsis uses the shortest names. */
    @Override
    public String synopsis(int headingLength) {
        return commandSpec().usageMessage().customSynopsis().length > 0
                ? customSynopsis()
                : abbreviatedSynopsis();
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
