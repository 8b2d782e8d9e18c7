package coop.sahkar.deploy.cli;

import static java.util.Map.entry;

import coop.sahkar.deploy.cli.admin.IdentityCommand;
import coop.sahkar.deploy.cli.admin.KeysCommand;
import coop.sahkar.deploy.cli.admin.LedgerCommand;
import coop.sahkar.deploy.cli.admin.LockdownCommand;
import coop.sahkar.deploy.cli.admin.NoticeCommand;
import coop.sahkar.deploy.cli.admin.PeopleCommand;
import coop.sahkar.deploy.cli.admin.PolicyCommand;
import coop.sahkar.deploy.cli.admin.RecordCommand;
import coop.sahkar.deploy.cli.admin.StatusCommand;
import coop.sahkar.deploy.cli.admin.UsageCommand;
import coop.sahkar.deploy.cli.admin.VoteCommand;
import coop.sahkar.deploy.cli.admin.WorkersCommand;
import coop.sahkar.deploy.cli.batch.BatchCommand;
import coop.sahkar.deploy.cli.doctor.DoctorCommand;
import coop.sahkar.deploy.cli.help.CompletionCommand;
import coop.sahkar.deploy.cli.install.LlamaCommand;
import coop.sahkar.deploy.cli.install.UninstallCommand;
import coop.sahkar.deploy.cli.install.UpgradeCommand;
import coop.sahkar.deploy.cli.invite.InviteCommand;
import coop.sahkar.deploy.cli.invite.JoinCommand;
import coop.sahkar.deploy.cli.member.MemberCommand;
import coop.sahkar.deploy.cli.model.ModelsCommand;
import coop.sahkar.deploy.cli.model.PublishCommand;
import coop.sahkar.deploy.cli.prompt.ChatCommand;
import coop.sahkar.deploy.cli.prompt.CompleteCommand;
import coop.sahkar.deploy.cli.prompt.ProvidersCommand;
import coop.sahkar.deploy.cli.service.ServiceCommand;
import coop.sahkar.deploy.cli.support.CommandProvider;
import coop.sahkar.deploy.cli.support.VersionCommand;
import coop.sahkar.deploy.cli.worker.DrainCommand;
import coop.sahkar.deploy.cli.worker.LimitsCommand;
import coop.sahkar.deploy.cli.worker.PauseCommand;
import coop.sahkar.deploy.cli.worker.ResumeCommand;
import coop.sahkar.deploy.cli.worker.WorkerCommand;
import coop.sahkar.donor.install.DonorInstallation;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.ServiceLoader;
import java.util.stream.Stream;
import picocli.CommandLine.Help;
import picocli.CommandLine.HelpCommand;

/** The subcommands of {@code sahkar}, grouped by who uses them. */
final class CommandGroups {
    /** One section of {@code sahkar --help}: picocli command classes by name. */
    private record Group(String heading, List<Map.Entry<String, Class<?>>> commands) {}

    /** Stands for a class that a {@link CommandProvider} of another module supplies. */
    private static final Class<?> PROVIDED = CommandProvider.class;

    private static final List<Group> GROUPS =
            List.of(
                    new Group(
                            "Use a pool",
                            List.of(
                                    entry("demo", PROVIDED),
                                    entry("join", JoinCommand.class),
                                    entry("chat", ChatCommand.class),
                                    entry("complete", CompleteCommand.class),
                                    entry("batch", BatchCommand.class),
                                    entry("models", ModelsCommand.class),
                                    entry("providers", ProvidersCommand.class))),
                    new Group(
                            "Lend a machine",
                            List.of(
                                    entry("worker", WorkerCommand.class),
                                    entry("pause", PauseCommand.class),
                                    entry("resume", ResumeCommand.class),
                                    entry("limits", LimitsCommand.class),
                                    entry("drain", DrainCommand.class),
                                    entry("service", ServiceCommand.class),
                                    entry("llama", LlamaCommand.class),
                                    entry("upgrade", UpgradeCommand.class),
                                    entry("uninstall", UninstallCommand.class))),
                    new Group(
                            "Operate a pool",
                            List.of(
                                    entry("home", PROVIDED),
                                    entry("coordinator", PROVIDED),
                                    entry("publish", PublishCommand.class),
                                    entry("invite", InviteCommand.class),
                                    entry("people", PeopleCommand.class),
                                    entry("notice", NoticeCommand.class),
                                    entry("lockdown", LockdownCommand.class),
                                    entry("status", StatusCommand.class),
                                    entry("doctor", DoctorCommand.class),
                                    entry("workers", WorkersCommand.class),
                                    entry("identity", IdentityCommand.class),
                                    entry("keys", KeysCommand.class),
                                    entry("usage", UsageCommand.class))),
                    new Group(
                            "Govern a pool",
                            List.of(
                                    entry("member", MemberCommand.class),
                                    entry("policy", PolicyCommand.class),
                                    entry("vote", VoteCommand.class),
                                    entry("ledger", LedgerCommand.class),
                                    entry("record", RecordCommand.class))),
                    new Group(
                            "Measure and test",
                            List.of(
                                    entry("bench", PROVIDED),
                                    entry("faults", PROVIDED),
                                    entry("simulate", PROVIDED))),
                    new Group(
                            "Other",
                            List.of(
                                    entry("prepare", PROVIDED),
                                    entry("completion", CompletionCommand.class),
                                    entry("version", VersionCommand.class),
                                    entry("help", HelpCommand.class))));

    /** The other groups need {@code --help-all}. */
    private static final int BRIEF_GROUPS = 4;

    /** Summaries for library commands, whose descriptions do not start with one. */
    private static final Map<String, String> SUMMARIES =
            Map.of("help", "Show the help of a command.");

    private CommandGroups() {}

    /** Finds a command; empty if there is none, or this installation lacks it. */
    static Optional<Class<?>> find(String name) {
        Optional<Class<?>> listed =
                entries()
                        .filter(command -> command.getKey().equals(name))
                        .findFirst()
                        .map(Map.Entry::getValue);
        if (!listed.equals(Optional.of(PROVIDED))) {
            return listed;
        }
        return ServiceLoader.load(CommandProvider.class).stream()
                .filter(_ -> !DonorInstallation.lacks(name))
                .<Class<?>>flatMap(
                        provider -> Stream.ofNullable(provider.get().commands().get(name)))
                .findFirst();
    }

    private static Stream<Map.Entry<String, Class<?>>> entries() {
        return GROUPS.stream().flatMap(group -> group.commands().stream());
    }

    /** Every command by name, in help order. */
    static Map<String, Class<?>> all() {
        Map<String, Class<?>> commands = new LinkedHashMap<>();
        entries()
                .map(Map.Entry::getKey)
                .forEach(name -> find(name).ifPresent(type -> commands.put(name, type)));
        return commands;
    }

    /** Renders the command list of {@code sahkar --help}, one line per command. */
    static String render(Help help, boolean full) {
        StringBuilder text = new StringBuilder();
        for (Group group : full ? GROUPS : GROUPS.subList(0, BRIEF_GROUPS)) {
            String heading = "%n%s:%n".formatted(group.heading());
            for (Map.Entry<String, Class<?>> listed : group.commands()) {
                String name = listed.getKey();
                Help command = help.subcommands().get(name);
                if (command != null) {
                    String description = command.commandSpec().usageMessage().description()[0];
                    text.append(heading)
                            .append(
                                    "  %-12s %s%n"
                                            .formatted(
                                                    name,
                                                    SUMMARIES.getOrDefault(name, description)));
                    heading = "";
                }
            }
        }
        return text.toString();
    }
}
