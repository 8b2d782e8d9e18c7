package coop.sahkar.deploy.powercut;

import static coop.sahkar.deploy.powercut.StraceParser.acknowledge;
import static coop.sahkar.testing.TestDefaults.TIME;
import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.base.datafolder.BackupFiles;
import coop.sahkar.base.datafolder.CaBootstrap;
import coop.sahkar.base.datafolder.Identity;
import coop.sahkar.coordinator.BackupLoop;
import coop.sahkar.coordinator.BackupRestorer;
import coop.sahkar.coordinator.BackupStore;
import coop.sahkar.coordinator.Coordinator;
import coop.sahkar.coordinator.CoordinatorOptions;
import coop.sahkar.coordinator.FreePort;
import coop.sahkar.coordinator.accounts.Caller;
import coop.sahkar.coordinator.gateway.Gateway;
import coop.sahkar.coordinator.gateway.core.GatewayOptions;
import coop.sahkar.coordinator.log.PoolBackup;
import coop.sahkar.coordinator.raft.RaftNode;
import coop.sahkar.coordinator.raft.RatisLog;
import coop.sahkar.coordinator.state.CommandId;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.governance.Role;
import coop.sahkar.governance.Tier;
import coop.sahkar.proto.tls.IdentityException;
import coop.sahkar.proto.tls.InvitationLink;
import coop.sahkar.proto.tls.NodeFolder;
import coop.sahkar.proto.tls.Transport;
import coop.sahkar.testing.ManualTime;
import java.io.ByteArrayInputStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.stream.Stream;

/** What coordinators write, and the starts that must succeed after a power cut at any point. */
final class CoordinatorWrites {
    private static final String ACCOUNT = "account-";
    private static final String CA = "ca ";
    private static final String BACKUP = "backup";
    private static final String LOOPBACK = "127.0.0.1";
    private static final int STARTS = 2;
    private static final int KEYS_PER_START = 5;
    private static final Caller OPERATOR =
            new Caller("op", "op", true, Role.OPERATOR, Tier.unlimited("member"));

    private CoordinatorWrites() {}

    /** Founds a pool with certificates, creates API keys and a daily backup, and restarts. */
    static void runFounder(Path root) throws Exception {
        found(root);
        acknowledge(root, CA + authority(root));
        for (int start = 0; start < STARTS; start++) {
            try (Coordinator coordinator = Coordinator.start(options("c1", root), TIME)) {
                for (int i = 0; i < KEYS_PER_START; i++) {
                    acknowledge(root, createKey(coordinator, start + "-" + i));
                }
                try (ManualTime time = new ManualTime();
                        BackupLoop _ =
                                new BackupLoop(
                                                new BackupStore(root.resolve("backups")),
                                                "",
                                                coordinator.pool(),
                                                coordinator.segments(),
                                                time)
                                        .start()) {
                    time.advance(Duration.ofMinutes(1));
                }
                acknowledge(root, BACKUP);
            }
        }
    }

    static void checkFounder(Path root, List<String> acknowledged) throws Exception {
        if (NodeFolder.in(data(root)).credentials().isEmpty()) {
            found(root);
        }
        List<String> facts = new ArrayList<>(List.of(CA + authority(root)));
        for (Path backup : BackupFiles.list(root.resolve("backups"))) {
            assertThat(accounts(PoolBackup.read(Files.readAllBytes(backup)))).isNotEmpty();
            facts.add(BACKUP);
        }
        try (Coordinator coordinator = Coordinator.start(options("c1", root), TIME)) {
            createKey(coordinator, "afterwards");
            facts.addAll(accounts(coordinator.pool().state()));
        }
        assertThat(acknowledged).isSubsetOf(facts);
    }

    /** Joins a restored pool, whose log begins with a snapshot that the follower must receive. */
    static void runFollower(Path root, int leaderPort) throws Exception {
        Path leaderRoot = Files.createDirectory(root.resolveSibling("leader"));
        String account;
        byte[] backup;
        try (Coordinator lost =
                Coordinator.start(options("c1", root.resolveSibling("lost")), TIME)) {
            account = createKey(lost, "restored");
            backup = PoolBackup.write(lost.pool().state(), 1);
        }
        BackupRestorer.restore(
                data(leaderRoot), "c1", new ByteArrayInputStream(backup), _ -> Map.of(), TIME);
        try (Coordinator leader =
                        Coordinator.start(
                                options("c1", leaderRoot).withRaft(LOOPBACK, leaderPort), TIME);
                Gateway gateway =
                        Gateway.start(leader, GatewayOptions.defaults().withAddress(LOOPBACK, 0))) {
            String address = LOOPBACK + ":" + gateway.port();
            leader.announce(address);
            try (Coordinator follower =
                    Coordinator.start(options("c2", root).withJoinAddress(address), TIME)) {
                acknowledge(root, account);
                for (int i = 0; i < KEYS_PER_START; i++) {
                    acknowledge(root, createKey(follower, "replicated-" + i));
                }
            }
        }
    }

    /**
     * Without its leader, a follower cannot apply its last entries, so those count if its log has
     * them.
     */
    static void checkFollower(Path root, List<String> acknowledged) throws Exception {
        Optional<Identity> identity = Identity.read(data(root));
        if (identity.isEmpty()) {
            assertThat(acknowledged).isEmpty();
            return;
        }
        RaftNode node =
                new RaftNode(
                        identity.get().groupId(),
                        new RaftNode.Address("c2", LOOPBACK, FreePort.pick()),
                        List.of(),
                        false);
        StringBuilder stored = new StringBuilder();
        try (RatisLog log =
                RatisLog.open(
                        node,
                        data(root).resolve("log"),
                        () -> new CommandId(1, 1),
                        Transport.OPEN,
                        TIME)) {
            stored.append(accounts(log.state()));
        }
        try (Stream<Path> files = Files.walk(root)) {
            for (Path segment :
                    files.filter(file -> file.getFileName().toString().startsWith("log_"))
                            .toList()) {
                stored.append(Files.readString(segment, StandardCharsets.ISO_8859_1));
            }
        }
        assertThat(acknowledged).allMatch(account -> stored.indexOf(account) >= 0);
    }

    private static void found(Path root) throws IdentityException {
        CaBootstrap.create(data(root), "coop", "c1", List.of(LOOPBACK), TIME.unixMillis());
    }

    private static String authority(Path root) throws IdentityException {
        return InvitationLink.pinOf(
                NodeFolder.in(data(root)).credentials().orElseThrow().authority());
    }

    private static String createKey(Coordinator coordinator, String suffix) {
        coordinator
                .accessControl()
                .accounts()
                .createKey(OPERATOR, ACCOUNT + suffix, "", "", "", Optional.empty());
        return ACCOUNT + suffix;
    }

    /** The accounts that have an API key. */
    private static List<String> accounts(PoolState state) {
        return state.accounts().accounts().values().stream()
                .filter(account ->
                        state.accounts().keys().values().stream()
                                .anyMatch(key -> key.accountId().equals(account.id())))
                .map(account -> account.name())
                .toList();
    }

    private static CoordinatorOptions options(String id, Path root) {
        return CoordinatorOptions.single(id, data(root));
    }

    private static Path data(Path root) {
        return root.resolve("coordinator");
    }
}
