package coop.sahkar.deploy.cli;

import coop.sahkar.base.process.CommandFailure;
import coop.sahkar.base.process.ExitCode;
import coop.sahkar.base.process.WatchdogLink;
import coop.sahkar.base.process.WatchdogLink.Event;
import coop.sahkar.base.process.WindowsProcess;
import coop.sahkar.deploy.cli.help.CompletionCommand;
import coop.sahkar.deploy.cli.help.HelpPages;
import coop.sahkar.deploy.cli.help.PreferredNamesHelp;
import coop.sahkar.deploy.cli.install.Advice;
import coop.sahkar.deploy.cli.service.ServiceCommand;
import coop.sahkar.deploy.cli.support.BooleanConverter;
import coop.sahkar.deploy.cli.support.Logging;
import coop.sahkar.deploy.cli.support.Settings;
import coop.sahkar.deploy.cli.support.VersionCommand;
import coop.sahkar.donor.install.DonorInstallation;
import coop.sahkar.donor.service.LaunchAgent;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Set;
import java.util.stream.Stream;
import picocli.CommandLine;
import picocli.CommandLine.Command;
import picocli.CommandLine.HelpCommand;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Model.UsageMessageSpec;
import picocli.CommandLine.Option;
import picocli.CommandLine.ParameterException;
import picocli.CommandLine.ParseResult;
import picocli.CommandLine.RunLast;
import picocli.CommandLine.Spec;

/** The {@code sahkar} command. */
@Command(
        name = "sahkar",
        synopsisSubcommandLabel = "COMMAND",
        versionProvider = VersionCommand.VersionProvider.class,
        description = "Free, cooperative inference of large language models.")
public final class Sahkar implements Runnable {
    /** Commands that inspect the options of other commands. */
    private static final Set<Class<?>> NEED_ALL_COMMANDS =
            Set.of(ServiceCommand.class, HelpCommand.class, CompletionCommand.class);

    private static final String SETTINGS_HELP =
            """
            Every option can also be set in the environment (SAHKAR_WORKER_MEMORY=8G, or
            SAHKAR_MEMORY=8G for every command that has it) or in a file of lines such as
            worker.memory=8G: ~/.config/sahkar/config.properties, or --config FILE. The
            command line overrides the environment, which overrides the file.\
            """;

    @Option(
            names = {"-h", "--help"},
            usageHelp = true,
            description = "Show the common commands.")
    @SuppressWarnings("UnusedVariable") // Read by picocli.
    private boolean help;

    @Option(
            names = HelpPages.FULL_OPTION,
            help = true,
            description = "Show this page, with all commands.")
    @SuppressWarnings("UnusedVariable") // Read by picocli.
    private boolean fullHelp;

    @Option(
            names = {"-V", "--version"},
            versionHelp = true,
            description = "Print the version and exit.")
    @SuppressWarnings("UnusedVariable") // Read by picocli.
    private boolean version;

    @Spec private CommandSpec spec;

    private Sahkar(CommandSpec spec) {
        this.spec = spec;
    }

    /** Runs the command line and returns the exit code instead of exiting. */
    public static int run(String[] typed, Map<String, String> environment) {
        String[] args = withoutHelpCommand(typed);
        Logging.setVerbosity(0);
        CommandLine command = buildCommandLine(commandsToLoad(args));
        CliExceptionHandler handler = new CliExceptionHandler();
        command.setExecutionExceptionHandler(handler);
        command.setParameterExceptionHandler(handler);
        command.setExecutionStrategy(Sahkar::execute);
        try {
            DonorInstallation.requireCommand(args.length == 0 ? "" : args[0]);
            Settings settings = Settings.read(args, environment);
            checkSettings(settings, command);
            command.setDefaultValueProvider(settings);
            settings.warnings().forEach(warning -> command.getErr().println("sahkar: " + warning));
        } catch (CommandFailure failure) {
            command.getErr().println("sahkar: " + failure.getMessage());
            command.getErr().flush();
            return failure.exitCode();
        }
        try {
            return command.execute(escapeServedBy(args));
        } catch (Error error) { // picocli passes only exceptions to the handler.
            if (error instanceof OutOfMemoryError) {
                WatchdogLink.requestRestart(Event.OUT_OF_MEMORY);
            }
            return handler.report(error, command.getErr());
        }
    }

    /** Turns {@code help models rm} into {@code models rm --help}. */
    private static String[] withoutHelpCommand(String[] args) {
        if (args.length == 0
                || !args[0].equals("help")
                || (args.length > 1
                        && !args[1].startsWith("-")
                        && CommandGroups.find(args[1]).isEmpty())) {
            return args;
        }
        return Stream.concat(Arrays.stream(args).skip(1), Stream.of("--help"))
                .toArray(String[]::new);
    }

    private static int execute(ParseResult parsed) {
        List<CommandLine> commands = parsed.asCommandLineList();
        List<String> flags = new ArrayList<>();
        for (CommandLine command : commands) {
            ParseResult own = command.getParseResult();
            own.matchedOptions().forEach(option -> flags.add(option.longestName()));
            if (command.isStopAtPositional()) {
                own.matchedPositionals().forEach(word -> flags.addAll(word.originalStringValues()));
            }
        }
        boolean full = flags.contains(HelpPages.FULL_OPTION);
        if (!full && !flags.contains("--help") && !flags.contains("-h")) {
            return new RunLast().execute(parsed);
        }
        if (commands.size() == 1) {
            printOverview(commands.getFirst(), full);
        } else {
            (full ? HelpPages.FULL : HelpPages.BRIEF).print(commands.getLast());
        }
        return ExitCode.OK;
    }

    private static void printOverview(CommandLine root, boolean full) {
        UsageMessageSpec usage = root.getCommandSpec().usageMessage();
        usage.commandListHeading("").footerHeading("%n");
        usage.sectionMap()
                .put(
                        UsageMessageSpec.SECTION_KEY_COMMAND_LIST,
                        help -> CommandGroups.render(help, full));
        if (full) {
            usage.exitCodeListHeading("%nExit codes:%n")
                    .exitCodeList(exitCodes())
                    .footer(SETTINGS_HELP);
        } else {
            usage.sectionMap().remove(UsageMessageSpec.SECTION_KEY_OPTION_LIST);
            usage.footer(
                    Advice.FIRST_STEPS.text(),
                    "",
                    "'sahkar COMMAND --help' describes a command, and 'sahkar --help-all' adds",
                    "more commands, the settings file and the exit codes.");
        }
        root.usage(root.getOut());
    }

    /** Keeps picocli from reading {@code --served-by @members} as the name of an argument file. */
    private static String[] escapeServedBy(String[] args) {
        String[] escaped = args.clone();
        for (int i = 1; i < args.length; i++) {
            if (args[i - 1].equals("--served-by") && args[i].matches("@(members|anyone)(,.*)?")) {
                escaped[i] = "@" + args[i];
            }
        }
        return escaped;
    }

    /**
     * Rejects unknown settings. A donor's installation only warns, because the file may also
     * configure commands that it lacks.
     */
    private static void checkSettings(Settings settings, CommandLine command) {
        try {
            settings.rejectUnknown(Sahkar::fullCommandLine);
        } catch (CommandFailure unknown) {
            if (DonorInstallation.current().isEmpty()) {
                throw unknown;
            }
            command.getErr().println("sahkar: " + unknown.getMessage());
        }
    }

    /**
     * Runs the command under the root locale, so that files, wire data and logs do not depend on
     * the machine's locale (some locales have their own digits).
     */
    public static void main(String[] args) {
        Locale.setDefault(Locale.ROOT);
        if (WindowsProcess.IS_WINDOWS) {
            WindowsProcess.prepareConsole();
        }
        int code =
                run(
                        WindowsProcess.IS_WINDOWS
                                ? WindowsProcess.arguments(Sahkar.class, args)
                                : args,
                        System.getenv());
        WatchdogLink.report(Event.EXITING, "");
        System.exit(LaunchAgent.exitCode(code, args.length == 0 ? "" : args[0], System.getenv()));
    }

    @Override
    public void run() {
        throw new ParameterException(
                spec.commandLine(), "Missing command; 'sahkar --help' lists the commands.");
    }

    /** Returns only the invoked command where possible, because picocli's reflection is slow. */
    private static Map<String, Class<?>> commandsToLoad(String[] args) {
        String first = args.length == 0 ? "" : args[0];
        return CommandGroups.find(first)
                .filter(type -> !NEED_ALL_COMMANDS.contains(type))
                .map(type -> Map.<String, Class<?>>of(first, type))
                .orElseGet(CommandGroups::all);
    }

    static CommandLine fullCommandLine() {
        return buildCommandLine(CommandGroups.all());
    }

    private static CommandLine buildCommandLine(Map<String, Class<?>> commands) {
        CommandLine command = new CommandLine(new Sahkar(CommandSpec.create()));
        commands.forEach(command::addSubcommand);
        command.registerConverter(Path.class, Settings::parsePath);
        command.registerConverter(boolean.class, BooleanConverter::parse);
        command.registerConverter(Boolean.class, BooleanConverter::parse);
        PreferredNamesHelp.configure(command);
        command.setCaseInsensitiveEnumValuesAllowed(true);
        command.setAbbreviatedOptionsAllowed(false);
        CommandLine service = command.getSubcommands().get("service");
        if (service != null) {
            service.setStopAtPositional(
                    true); // The remaining options belong to the wrapped command.
            ServiceCommand.describe(service.getCommandSpec().usageMessage());
        }
        return command;
    }

    private static Map<String, String> exitCodes() {
        Map<String, String> codes = new LinkedHashMap<>();
        for (String line : ExitCode.DESCRIPTIONS) {
            int colon = line.indexOf(':');
            codes.put(line.substring(0, colon), line.substring(colon + 1));
        }
        return codes;
    }
}
