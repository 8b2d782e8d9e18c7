package coop.sahkar.deploy.cli.support;

import java.io.PrintWriter;
import java.nio.file.Path;
import java.util.List;
import java.util.concurrent.Callable;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Option;
import picocli.CommandLine.Spec;

/** The base class of all subcommands: common options and output streams. */
@Command
public abstract class Subcommand implements Callable<Integer> {
    @Spec private CommandSpec spec = CommandSpec.create();

    @Option(
            names = {"-h", "--help"},
            usageHelp = true,
            description = "Show the common options.")
    @SuppressWarnings("UnusedVariable") // Read by picocli.
    private boolean help;

    @Option(names = "--help-all", help = true, description = "Show all options.")
    @SuppressWarnings("UnusedVariable") // Read by picocli.
    private boolean fullHelp;

    @Option(
            names = "--config",
            paramLabel = "FILE",
            description =
                    "Read settings from this file instead of ~/.config/sahkar/config.properties."
                            + SavedOptions.NOT_REMEMBERED)
    @SuppressWarnings("UnusedVariable") // Read by Settings before the options are parsed.
    private @Nullable Path config;

    private int verbosity;

    @Option(
            names = {"-v", "--verbose"},
            description =
                    "Log more on stderr: -v for progress, -vv for debug output."
                            + SavedOptions.NOT_REMEMBERED)
    void verbose(boolean[] flags) {
        verbosity = flags.length;
        Logging.setVerbosity(verbosity);
    }

    /** Whether {@code -v} was given. */
    protected boolean isVerbose() {
        return verbosity > 0;
    }

    /** The whole command line, as it was typed. */
    protected List<String> arguments() {
        return spec.commandLine().getParseResult().originalArgs();
    }

    /** This command's model, with the parsed values. */
    protected CommandSpec command() {
        return spec;
    }

    /** The {@code sahkar} command itself. */
    protected CommandSpec rootCommand() {
        return spec.root();
    }

    /** The stream for results (stdout). */
    public PrintWriter out() {
        return spec.commandLine().getOut();
    }

    /** The stream for everything else (stderr). */
    protected PrintWriter err() {
        return spec.commandLine().getErr();
    }

    /** Prints a progress or status line on stderr. */
    public void note(String line) {
        spec.commandLine().getErr().println(line);
        spec.commandLine().getErr().flush();
    }
}
