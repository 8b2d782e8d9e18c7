package coop.sahkar.deploy.cli.admin;

import coop.sahkar.base.datafolder.CaBootstrap;
import coop.sahkar.base.datafolder.Identity;
import coop.sahkar.base.process.CommandFailure;
import coop.sahkar.base.process.ExitCode;
import coop.sahkar.deploy.cli.connect.IdentityClient;
import coop.sahkar.deploy.cli.connect.JoinTokenOption;
import coop.sahkar.deploy.cli.connect.NodeMembership;
import coop.sahkar.deploy.cli.connect.PoolOptions;
import coop.sahkar.deploy.cli.connect.ReasonOption;
import coop.sahkar.deploy.cli.help.ActionHelp;
import coop.sahkar.deploy.cli.support.DataOptions;
import coop.sahkar.deploy.cli.support.Json;
import coop.sahkar.deploy.cli.support.OutputOption;
import coop.sahkar.deploy.cli.support.Subcommand;
import coop.sahkar.deploy.cli.support.TimeSpan;
import coop.sahkar.proto.tls.Credentials;
import coop.sahkar.proto.tls.IdentityException;
import coop.sahkar.proto.tls.JoinToken;
import coop.sahkar.proto.tls.Joining;
import coop.sahkar.proto.tls.NodeFolder;
import coop.sahkar.proto.tls.Role;
import coop.sahkar.proto.v1.ListNodesReply;
import coop.sahkar.proto.v1.ShareCaKeyReply;
import java.util.List;
import java.util.Locale;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** {@code sahkar identity}. */
@Command(
        name = "identity",
        description = {
            "Manage the certificates and join tokens of a co-operative.",
            "",
            "Certificates make a pool that spans several machines encrypted and closed. token, list, revoke and share-key need a coordinator's certificate: run them on its machine, as its user.",
            "",
        },
        footer = {
            "",
            "Examples:",
            "  sahkar identity token -c 192.168.1.10:7311 --role worker --minutes 30 > token",
            "  sahkar worker --listen 192.168.1.20:7400 --join token",
            "  sahkar status -c 192.168.1.10:7311 --ca ca.pem",
            "  sahkar identity revoke worker/w-x2k4m7ab -c 192.168.1.10:7311"
        })
public final class IdentityCommand extends Subcommand {
    private static final int SHARE_POLLS = 60;
    private static final int SHARE_POLL_MILLIS = 500;

    enum Action {
        @ActionHelp(
                value = "Create a co-operative for an existing, stopped coordinator.",
                options = "--name --id --host")
        INIT,
        @ActionHelp(
                value = {
                    "Issue a join token.",
                    "It contains the coordinators' addresses, what is needed to verify them, and a secret. Workers and new coordinators use it at startup (--join)."
                },
                options = "--role --uses --minutes")
        TOKEN,
        @ActionHelp(
                value = "Get a certificate for this machine, to publish models.",
                options = "--join --id --host")
        JOIN,
        @ActionHelp("List the nodes that have joined, and the open tokens.")
        LIST,
        @ActionHelp(
                value = "Make the whole pool reject a node's certificates.",
                parameters = "ROLE/ID",
                options = "--reason")
        REVOKE,
        @ActionHelp({
            "Copy the CA key to all coordinators.",
            "Issuing certificates takes the CA key, tls/authority.pem, which every coordinator of a new pool has. In a pool created by 0.3.0 or earlier, 'share-key' copies it to all present and future coordinators. That cannot be undone: a removed coordinator keeps its copy."
        })
        SHARE_KEY;

        @Override
        public String toString() {
            return name().toLowerCase(Locale.ROOT).replace('_', '-');
        }
    }

    @Mixin private PoolOptions pool = new PoolOptions();
    @Mixin private DataOptions data = new DataOptions();
    @Mixin private JoinTokenOption token = new JoinTokenOption();
    @Mixin private ReasonOption reason = new ReasonOption();
    @Mixin private OutputOption output = new OutputOption();

    @Parameters(index = "0", paramLabel = "ACTION")
    private Action action = Action.LIST;

    @Parameters(index = "1", arity = "0..1", paramLabel = "ROLE/ID")
    private @Nullable String node;

    @Option(
            names = "--name",
            paramLabel = "NAME",
            defaultValue = CaBootstrap.DEFAULT_NAME,
            description = "init: name of the co-operative. Default: ${DEFAULT-VALUE}.")
    private String name = CaBootstrap.DEFAULT_NAME;

    @Option(
            names = "--id",
            paramLabel = "NAME",
            description =
                    "init, join: the node's id, unique within its role. Default: the id in the data folder, otherwise 'coordinator' or 'client'.")
    private @Nullable String id;

    @Option(
            names = "--host",
            paramLabel = "NAME",
            split = ",",
            description = {
                "init, join: host names and addresses for this coordinator's certificate, for browsers and other clients that verify them."
            })
    private List<String> hosts = List.of("127.0.0.1", "localhost");

    @Option(
            names = "--role",
            paramLabel = "ROLE",
            defaultValue = "worker",
            description =
                    "token: role of the joining node: worker, coordinator, or client (may publish models). Default: ${DEFAULT-VALUE}.")
    private Role role = Role.WORKER;

    @Option(
            names = "--uses",
            paramLabel = "N",
            defaultValue = "1",
            description = "token: how many nodes may join with it. Default: ${DEFAULT-VALUE}.")
    private int uses = 1;

    @Option(
            names = "--minutes",
            paramLabel = "N",
            converter = TimeSpan.Minutes.class,
            defaultValue = "60",
            description = "token: how long it is valid. Default: ${DEFAULT-VALUE}.")
    private int minutes = 60;

    @Override
    public Integer call() throws InterruptedException {
        try {
            switch (action) {
                case INIT -> init();
                case TOKEN -> issueToken();
                case JOIN -> join();
                case LIST -> list();
                case REVOKE -> revoke();
                case SHARE_KEY -> shareKey();
            }
        } catch (IdentityException e) {
            throw NodeMembership.toCommandFailure(e);
        }
        return ExitCode.OK;
    }

    private void issueToken() {
        String text = identityClient().issueToken(role, uses, minutes);
        output.print(out(), () -> Json.object("token", text), () -> text);
    }

    private void list() {
        ListNodesReply nodes = identityClient().list();
        output.print(out(), () -> IdentityClient.fields(nodes), () -> IdentityClient.text(nodes));
    }

    private void shareKey() throws InterruptedException {
        IdentityClient client = identityClient();
        ShareCaKeyReply progress = client.shareKey();
        if (progress.getPendingCount() > 0) {
            note("Copying the CA key to every coordinator ...");
        }
        for (int i = 0; i < SHARE_POLLS && progress.getPendingCount() > 0; i++) {
            Thread.sleep(SHARE_POLL_MILLIS);
            progress = client.shareKey();
        }
        if (progress.getPendingCount() > 0) {
            throw new CommandFailure(ExitCode.FAILED, describePending(progress));
        }
        List<String> holders = progress.getHoldersList();
        output.print(
                out(),
                () -> Json.object("holders", holders),
                () ->
                        "Every coordinator has the CA key: %s. Those that join later get it too."
                                .formatted(String.join(", ", holders)));
    }

    private static String describePending(ShareCaKeyReply progress) {
        return progress.getHoldersCount() == 0
                ? "Sharing is on, but no coordinator offers the CA key. Start and upgrade every coordinator. If the first one is lost, put your copy of tls/authority.pem in another's data folder, and restart that one."
                : "Sharing is on, but the CA key has not reached %s. It is copied as soon as they run this release and can reach %s; see their logs."
                        .formatted(
                                String.join(", ", progress.getPendingList()),
                                String.join(" or ", progress.getHoldersList()));
    }

    private void init() throws IdentityException {
        String nodeId = nodeId(Role.COORDINATOR);
        NodeFolder folder =
                CaBootstrap.create(
                        data.createFolder("coordinator"),
                        name,
                        nodeId,
                        hosts,
                        System.currentTimeMillis());
        output.print(
                out(),
                () ->
                        Json.object(
                                "coop",
                                name,
                                "node",
                                "coordinator/" + nodeId,
                                "folder",
                                folder.path().toString(),
                                "certificate",
                                folder.publicCertificate().toString()),
                () ->
                        """
                        Created co-operative '%s'; coordinator '%s' has a certificate.
                          private keys    %s (anyone who can read them can admit nodes)
                          CA certificate  %s
                        """
                                .formatted(
                                        name, nodeId, folder.path(), folder.publicCertificate()));
    }

    private void join() throws IdentityException {
        JoinToken joinToken = token.token();
        if (joinToken == null) {
            throw new CommandFailure(
                    ExitCode.USAGE,
                    "Name the file that holds the token: --join FILE, or - to type it.");
        }
        if (joinToken.role() == Role.WORKER) {
            throw new CommandFailure(
                    ExitCode.USAGE,
                    "The token is for a worker: start it with 'sahkar worker --join'.");
        }
        if (!pool.usesDefaultAddresses()) {
            joinToken =
                    joinToken.preferring(pool.addresses().stream().map(Object::toString).toList());
        }
        NodeFolder folder = NodeFolder.in(data.createFolder(joinToken.role().word()));
        Credentials credentials =
                new Joining(folder, System::currentTimeMillis)
                        .join(
                                joinToken,
                                nodeId(joinToken.role()),
                                joinToken.role() == Role.COORDINATOR ? hosts : List.of());
        output.print(
                out(),
                () ->
                        Json.object(
                                "coop",
                                credentials.name().coop(),
                                "node",
                                credentials.name().toString(),
                                "folder",
                                folder.path().toString()),
                () ->
                        "Joined '%s' as %s; the certificate is in %s."
                                .formatted(
                                        credentials.name().coop(),
                                        credentials.name(),
                                        folder.path()));
    }

    private String nodeId(Role nodeRole) {
        String explicitId = id;
        if (explicitId != null) {
            return explicitId;
        }
        return nodeRole == Role.COORDINATOR
                ? Identity.read(data.path("coordinator")).map(Identity::id).orElse(nodeRole.word())
                : nodeRole.word();
    }

    private void revoke() {
        String[] parts = node == null ? new String[0] : node.split("/", 2);
        if (parts.length != 2) {
            throw new CommandFailure(
                    ExitCode.USAGE,
                    "Specify the node to revoke as ROLE/ID, such as worker/%s."
                            .formatted(node == null ? "w-x2k4m7ab" : node));
        }
        try {
            Role nodeRole = Role.valueOf(parts[0].toUpperCase(Locale.ROOT));
            identityClient().revoke(nodeRole, parts[1], reason.text());
        } catch (IllegalArgumentException e) {
            throw new CommandFailure(
                    ExitCode.USAGE,
                    "A node is a worker, coordinator or client, not a " + parts[0] + ".",
                    e);
        }
        note("Revoked the certificates of %s.".formatted(node));
    }

    /**
     * Returns a client that authenticates with the certificate in the local coordinator's data
     * folder.
     */
    private IdentityClient identityClient() {
        NodeMembership local = NodeMembership.load(data.path("coordinator"));
        if (!local.hasCertificate() && Identity.read(data.path("coordinator")).isPresent()) {
            throw new CommandFailure(
                    ExitCode.FAILED,
                    "This machine's coordinator runs an open pool, which has no node certificates. To close it, stop the coordinator, run 'sahkar identity init', and start it again.");
        }
        if (!local.hasCertificate()) {
            throw new CommandFailure(
                    ExitCode.USAGE,
                    "%s has no coordinator certificate: run this on the coordinator's machine, or specify its folder with --data."
                            .formatted(local.folder().path()));
        }
        return new IdentityClient(pool.withDataFolder(data.explicitFolder()).addresses(), local);
    }
}
