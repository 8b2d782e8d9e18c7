package coop.sahkar.deploy.cli;

import java.nio.file.Path;
import java.util.LinkedHashMap;
import java.util.Locale;
import java.util.Map;
import java.util.Set;
import picocli.CommandLine;
import picocli.CommandLine.Command;
import picocli.CommandLine.HelpCommand;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Option;
import picocli.CommandLine.ParameterException;
import picocli.CommandLine.Spec;

/** The {@code sahkar} command. */
@Command(
        name = "sahkar",
        synopsisSubcommandLabel = "COMMAND",
        versionProvider = VersionCommand.VersionProvider.class,
        description = {
            "Free, cooperative inference of large language models.",
            "",
            "People who have a computer to spare run workers; each holds some layers of a model,"
                    + " and an answer flows through all of them.",
            ""
        },
        footer = {
            "",
            "To see it work on this machine alone:",
            "  sahkar demo \"What is a worker?\"",
            "",
            "To run a pool, each in a terminal of its own:",
            "  sahkar coordinator",
            "  sahkar worker",
            "  sahkar publish MODEL.gguf",
            "  sahkar chat",
            "",
            "Every option can also be set in the environment (SAHKAR_WORKER_MEMORY=8G, or",
            "SAHKAR_MEMORY=8G for every command that has it) or in a file of lines such as",
            "worker.memory=8G: ~/.config/sahkar/config.properties, or --config FILE. The",
            "command line goes before the environment, the environment before the file."
        })
public final class Sahkar implements Runnable {
    private static final Map<String, Class<?>> COMMANDS = commands();

    /** These ask what other commands take. */
    private static final Set<Class<?>> OF_OTHERS = Set.of(ServiceCommand.class, HelpCommand.class);

    @Option(
            names = {"-h", "--help"},
            usageHelp = true,
            description = "Show this help and exit.")
    @SuppressWarnings("UnusedVariable") // picocli looks at it
    private boolean help;

    @Option(
            names = {"-V", "--version"},
            versionHelp = true,
            description = "Print the version and exit.")
    @SuppressWarnings("UnusedVariable") // picocli looks at it
    private boolean version;

    @Spec private CommandSpec spec;

    private Sahkar(CommandSpec spec) {
        this.spec = spec;
    }

    /** Starts as {@code main} does, but returns the exit code. */
    static int run(String[] args, Map<String, String> environment) {
        Logging.verbosity(0);
        CommandLine command = of(named(args));
        CliExceptionHandler failures = new CliExceptionHandler();
        command.setExecutionExceptionHandler(failures);
        command.setParameterExceptionHandler(failures);
        try {
            Settings settings = Settings.read(args, environment);
            settings.refuseUnknown(Sahkar::everything);
            command.setDefaultValueProvider(settings);
            settings.doubts().forEach(doubt -> command.getErr().println("sahkar: " + doubt));
        } catch (CommandFailure wrong) {
            command.getErr().println("sahkar: " + wrong.getMessage());
            command.getErr().flush();
            return wrong.exitCode();
        }
        try {
            return command.execute(args);
        } catch (Error broken) { // picocli hands on exceptions only
            return failures.report(broken, command.getErr());
        }
    }

    /**
     * What is written, to files, the wire and logs, is the same in every language of a machine:
     * some have digits of their own.
     */
    public static void main(String[] args) {
        Locale.setDefault(Locale.ROOT);
        System.exit(run(args, System.getenv()));
    }

    @Override
    public void run() {
        throw new ParameterException(
                spec.commandLine(), "Say what to do; 'sahkar --help' lists the commands.");
    }

    /** Finding out what a command takes takes time: where one is named, the others are left out. */
    private static Map<String, Class<?>> named(String[] args) {
        String first = args.length == 0 ? "" : args[0];
        Class<?> type = COMMANDS.get(first);
        return type == null || OF_OTHERS.contains(type) ? COMMANDS : Map.of(first, type);
    }

    static CommandLine everything() {
        return of(COMMANDS);
    }

    private static CommandLine of(Map<String, Class<?>> commands) {
        CommandLine command = new CommandLine(new Sahkar(CommandSpec.create()));
        commands.forEach(command::addSubcommand);
        command.registerConverter(Path.class, XdgFolders::path);
        command.registerConverter(boolean.class, BooleanConverter::read);
        command.setUsageHelpAutoWidth(true);
        command.setUsageHelpLongOptionsMaxWidth(32);
        command.setCaseInsensitiveEnumValuesAllowed(true);
        command.setAbbreviatedOptionsAllowed(false);
        CommandLine service = command.getSubcommands().get("service");
        if (service != null) {
            service.setStopAtPositional(
                    true); // what stands behind it are another command's options
        }
        listExitCodes(command);
        return command;
    }

    /** By name, in the order in which help lists them. */
    private static Map<String, Class<?>> commands() {
        Map<String, Class<?>> all = new LinkedHashMap<>();
        all.put("demo", DemoCommand.class);
        all.put("coordinator", CoordinatorCommand.class);
        all.put("worker", WorkerCommand.class);
        all.put("drain", DrainCommand.class);
        all.put("service", ServiceCommand.class);
        all.put("workers", WorkersCommand.class);
        all.put("identity", IdentityCommand.class);
        all.put("publish", PublishCommand.class);
        all.put("models", ModelsCommand.class);
        all.put("chat", ChatCommand.class);
        all.put("complete", CompleteCommand.class);
        all.put("providers", ProvidersCommand.class);
        all.put("status", StatusCommand.class);
        all.put("doctor", DoctorCommand.class);
        all.put("keys", KeysCommand.class);
        all.put("policy", PolicyCommand.class);
        all.put("vote", VoteCommand.class);
        all.put("usage", UsageCommand.class);
        all.put("ledger", LedgerCommand.class);
        all.put("bench", BenchCommand.class);
        all.put("faults", FaultsCommand.class);
        all.put("simulate", SimulateCommand.class);
        all.put("prepare", PrepareCommand.class);
        all.put("version", VersionCommand.class);
        all.put("help", HelpCommand.class);
        return all;
    }

    private static void listExitCodes(CommandLine command) {
        command.getCommandSpec()
                .usageMessage()
                .exitCodeListHeading("%nExit codes:%n")
                .exitCodeList(exitCodes());
        command.getSubcommands().values().forEach(Sahkar::listExitCodes);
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
