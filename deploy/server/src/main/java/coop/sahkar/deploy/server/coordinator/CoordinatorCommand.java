package coop.sahkar.deploy.server.coordinator;

import coop.sahkar.base.datafolder.CaBootstrap;
import coop.sahkar.base.datafolder.Identity;
import coop.sahkar.base.process.CommandFailure;
import coop.sahkar.base.process.ExitCode;
import coop.sahkar.client.CoordinatorAddress;
import coop.sahkar.coordinator.gateway.admin.ClusterFields;
import coop.sahkar.deploy.cli.connect.AddressProbe;
import coop.sahkar.deploy.cli.connect.ClusterOptions;
import coop.sahkar.deploy.cli.connect.CoordinatorAddressParser;
import coop.sahkar.deploy.cli.connect.JoinTokenOption;
import coop.sahkar.deploy.cli.connect.NodeMembership;
import coop.sahkar.deploy.cli.help.CommonOptions;
import coop.sahkar.deploy.cli.support.OutputOption;
import coop.sahkar.deploy.cli.support.Remembered;
import coop.sahkar.deploy.cli.support.Remembered.Store;
import coop.sahkar.deploy.cli.support.Subcommand;
import coop.sahkar.deploy.terminal.Table;
import coop.sahkar.proto.tls.JoinToken;
import coop.sahkar.proto.v1.GroupMember;
import coop.sahkar.proto.v1.GroupReply;
import coop.sahkar.proto.v1.GroupRequest;
import coop.sahkar.proto.v1.RemoveRequest;
import coop.sahkar.proto.v1.TransferRequest;
import java.security.SecureRandom;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import java.util.Set;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** {@code sahkar coordinator}. */
@Command(
        name = "coordinator",
        subcommands = {
            CoordinatorCommand.Init.class,
            CoordinatorCommand.Join.class,
            CoordinatorCommand.Status.class,
            CoordinatorCommand.Transfer.class,
            CoordinatorCommand.Remove.class,
            RenewCommand.class,
            BackupCommand.class,
            RestoreCommand.class,
            RecoverCommand.class,
        },
        description = {
            "Run a coordinator and its gateway.",
            "",
            "Workers report to the coordinator, which assigns them layers. Clients send requests through its gateway. Options are remembered for later starts, and '--unset NAME' removes one.",
            "",
            "It stores models and placement in its data folder and resumes from there after a restart. It stops on Ctrl-C, or with exit code 7 when its disk is full: free some space and start it again.",
            "",
            "By default it serves only this machine, unencrypted. For more than one machine, 'sahkar home' on a home PC or 'sahkar coordinator init' on a server creates a co-operative whose nodes authenticate each other with certificates.",
            "",
            "One coordinator is enough to start. Three replicate a Raft log and tolerate one failure: start the second and third with 'sahkar coordinator join'. On later starts 'sahkar coordinator' is enough, because each finds its peers in its data folder.",
            ""
        },
        footer = {
            "",
            "Examples:",
            "  sahkar coordinator",
            "  sahkar coordinator --listen 127.0.0.1:8000 --data /srv/sahkar",
            "  sahkar coordinator init --public pool.example.org",
            "  sahkar coordinator init --name forest --listen 192.168.1.10:7311 --raft-listen 192.168.1.10:7312",
            "  sahkar identity token --role coordinator -c 192.168.1.10:7311 > token",
            "  sahkar coordinator join 192.168.1.10:7311 --join token --listen 192.168.1.11:7311 --raft-listen 192.168.1.11:7312",
            "  sahkar coordinator status -c 192.168.1.10:7311",
            "",
            "Next steps: 'sahkar worker' lends this machine's memory, 'sahkar publish FILE'",
            "adds a model, and any OpenAI client can use http://127.0.0.1:7311/v1."
        })
@CommonOptions("--public --listen --webhook")
public final class CoordinatorCommand extends Subcommand {
    private static final String DEFAULT_ID = "coordinator";

    @Mixin private CoordinatorRunner runner = new CoordinatorRunner();

    @Override
    public Integer call() throws InterruptedException {
        runner.loadOptions(command(), this::note);
        return runner.run(DEFAULT_ID, null, out(), this::note);
    }

    /** {@code sahkar coordinator init}. */
    @Command(
            name = "init",
            description = {
                "Create a co-operative and run its first coordinator.",
                "",
                "With --public NAME, the pool serves browsers, the API and workers at https://NAME, requires API keys, and prints a link that creates your account.",
                "",
                "Creates the certificate authority in the data folder: anyone who can read that folder can admit nodes. All traffic is encrypted from the start; other nodes join with a token ('sahkar identity token'). If the folder already holds a coordinator's data, this fails without changing it; use 'sahkar identity init' to add certificates to an existing coordinator.",
                ""
            },
            footer = {
                "",
                "Examples:",
                "  sahkar coordinator init --public pool.example.org",
                "  sahkar coordinator init --public pool.example.org --open",
                "  sahkar coordinator init --name forest --listen 192.168.1.10:7311 --raft-listen 192.168.1.10:7312",
                "",
                "Next steps: 'sahkar identity token' admits workers, coordinators and publishers. To restart this coordinator, omit 'init'."
            })
    @CommonOptions("--public --open --name --listen --raft-listen")
    static final class Init extends Subcommand {
        @Mixin private CoordinatorRunner runner = new CoordinatorRunner();

        @Remembered(in = Store.FIRST_START)
        @Option(
                names = "--name",
                paramLabel = "NAME",
                defaultValue = CaBootstrap.DEFAULT_NAME,
                description = "Name of the co-operative. Default: ${DEFAULT-VALUE}.")
        private String name = CaBootstrap.DEFAULT_NAME;

        @Remembered(in = Store.FIRST_START)
        @Option(
                names = "--open",
                description =
                        "With --public: let anyone sign up as a guest, lend a machine, or chat without a key, within limits. Guests' machines serve members only on request.")
        private boolean open;

        @Override
        public Integer call() throws InterruptedException {
            Identity.read(runner.dataPath())
                    .ifPresent(existing -> {
                        throw new CommandFailure(
                                ExitCode.FAILED,
                                "%s already holds the data of coordinator %s; run it with 'sahkar coordinator', open it to other machines with 'sahkar home', or choose another folder with --data."
                                        .formatted(runner.dataPath(), existing.id()));
                    });
            runner.loadOptions(command(), this::note);
            return runner.found(name, open, DEFAULT_ID, out(), this::note);
        }
    }

    /** {@code sahkar coordinator join}. */
    @Command(
            name = "join",
            description = {
                "Join a pool as an additional coordinator, and run.",
                "",
                "In a co-operative with certificates, pass --join with a token from 'sahkar identity token --role coordinator'. The new coordinator copies the log before it counts toward the majority. Run three or five: with two, both must be up. All coordinators must be able to reach each other's --raft-listen addresses; if they cannot, this changes nothing and prints what to run.",
                ""
            },
            footer = {
                "",
                "Examples, three on one machine:",
                "  sahkar coordinator",
                "  sahkar coordinator join 127.0.0.1:7311 --data /srv/b --listen 127.0.0.1:7321 --raft-listen 127.0.0.1:7322",
                "  sahkar coordinator join 127.0.0.1:7311 --data /srv/c --listen 127.0.0.1:7331 --raft-listen 127.0.0.1:7332",
                "",
                "Next steps: 'sahkar coordinator status'. To restart this coordinator, omit 'join HOST:PORT'."
            })
    @CommonOptions("--join --public --advertise --raft-listen")
    static final class Join extends Subcommand {
        private static final int ID_SUFFIX_BYTES = 3;

        @Mixin private CoordinatorRunner runner = new CoordinatorRunner();
        @Mixin private JoinTokenOption token = new JoinTokenOption();

        @Parameters(
                paramLabel = "HOST:PORT",
                description = "Gateway address of a coordinator that is already in the pool.")
        private String seedAddress = "";

        @Override
        public Integer call() throws InterruptedException {
            runner.requireNoStandalonePool();
            runner.loadOptions(command(), this::note);
            byte[] suffix = new byte[ID_SUFFIX_BYTES];
            new SecureRandom().nextBytes(suffix);
            String newId = DEFAULT_ID + "-" + HexFormat.of().formatHex(suffix);
            try {
                CoordinatorAddress gateway = CoordinatorAddressParser.resolve(seedAddress);
                JoinToken given = token.token();
                runner.join(
                        given == null ? null : given.preferring(List.of(gateway.toString())),
                        newId,
                        this::note);
                if (!NodeMembership.load(runner.dataPath()).hasCertificate()
                        && (CoordinatorAddressParser.isHttps(seedAddress)
                                || AddressProbe.probe(gateway, runner.time())
                                        == AddressProbe.TLS)) {
                    throw new CommandFailure(
                            ExitCode.FAILED,
                            "The coordinator at %s requires TLS: join with --join FILE and a token from 'sahkar identity token --role coordinator' on its machine."
                                    .formatted(gateway));
                }
                try {
                    return runner.run(newId, gateway.toString(), out(), this::note);
                } catch (CommandFailure e) {
                    throw runner.withRetryCommand(e, arguments(), gateway);
                }
            } catch (IllegalArgumentException e) {
                throw new CommandFailure(ExitCode.USAGE, e.getMessage() + ".", e);
            }
        }
    }

    /** {@code sahkar coordinator status}. */
    @Command(
            name = "status",
            description = {"Show the coordinators, the leader, and each one's log position.", ""})
    static final class Status extends Subcommand {
        @Mixin private ClusterOptions pool = new ClusterOptions();

        @Mixin private OutputOption output = new OutputOption();

        @Override
        public Integer call() throws InterruptedException {
            GroupReply group =
                    pool.callFirst(stub -> stub.group(GroupRequest.getDefaultInstance()));
            Set<String> unreachable = pool.unreachableGateways(group);
            output.print(out(), () -> fields(group, unreachable), () -> table(group, unreachable));
            return ExitCode.OK;
        }
    }

    /** {@code sahkar coordinator transfer}. */
    @Command(
            name = "transfer",
            description = {"Transfer leadership, for example before maintenance.", ""})
    static final class Transfer extends Subcommand {
        @Mixin private ClusterOptions pool = new ClusterOptions();
        @Mixin private OutputOption output = new OutputOption();

        @Parameters(
                paramLabel = "ID",
                arity = "0..1",
                description = "The new leader. Default: any other coordinator.")
        private String id = "";

        @Override
        public Integer call() {
            TransferRequest request = TransferRequest.newBuilder().setId(id).build();
            GroupReply group = pool.callFirst(stub -> stub.transfer(request));
            output.print(out(), () -> ClusterFields.of(group), () -> table(group));
            return ExitCode.OK;
        }
    }

    /** {@code sahkar coordinator remove}. */
    @Command(
            name = "remove",
            description = {
                "Remove a coordinator from the pool permanently.",
                "",
                "If it is running, it exits. If it was lost with its data, removing it stops the others from waiting for it; then join a new coordinator under a different id. A removal that would leave no running majority is refused.",
                ""
            })
    static final class Remove extends Subcommand {
        @Mixin private ClusterOptions pool = new ClusterOptions();
        @Mixin private OutputOption output = new OutputOption();

        @Parameters(paramLabel = "ID", description = "The coordinator's id, as shown by 'status'.")
        private String id = "";

        @Override
        public Integer call() {
            RemoveRequest request = RemoveRequest.newBuilder().setId(id).build();
            GroupReply group = pool.callFirst(stub -> stub.remove(request));
            output.print(out(), () -> ClusterFields.of(group), () -> table(group));
            return ExitCode.OK;
        }
    }

    private static Map<String, Object> fields(GroupReply group, Set<String> unreachable) {
        Map<String, Object> fields = ClusterFields.of(group);
        fields.put("silent", unreachable);
        return fields;
    }

    private static String table(GroupReply group) {
        return table(group, Set.of());
    }

    /**
     * Formats the group as a table.
     *
     * @param unreachable the gateway addresses of the coordinators that do not respond
     */
    static String table(GroupReply group, Set<String> unreachable) {
        List<GroupMember> members = group.getMembersList();
        long maxCommitIndex =
                members.stream().mapToLong(GroupMember::getCommitIndex).max().orElse(0);
        Table table =
                new Table("COORDINATOR", "ROLE", "GATEWAY", "RAFT ADDRESS", "COMMITTED", "BEHIND");
        for (GroupMember member : members) {
            table.row(
                    member.getId(),
                    role(group, member, unreachable),
                    member.getGateway().isEmpty() ? "-" : member.getGateway(),
                    member.getRaft(),
                    member.getCommitIndex(),
                    maxCommitIndex - member.getCommitIndex());
        }
        String leader = group.getLeaderId().isEmpty() ? "no leader" : "term " + group.getTerm();
        return "%s, applied %d at %s, feature level %d%n%n%s"
                .formatted(
                        leader,
                        group.getAppliedIndex(),
                        group.getCoordinatorId(),
                        group.getLevel(),
                        table);
    }

    /**
     * The leader is always shown as the leader: its peers reach it, even if it did not respond to
     * this machine.
     */
    private static String role(GroupReply group, GroupMember member, Set<String> unreachable) {
        if (member.getId().equals(group.getLeaderId())) {
            return "leads";
        }
        return unreachable.contains(member.getGateway()) ? "does not answer" : "follows";
    }
}
