package coop.sahkar.coordinator.cluster;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import com.google.protobuf.ByteString;
import com.linecorp.armeria.client.WebClient;
import com.linecorp.armeria.common.AggregatedHttpResponse;
import com.linecorp.armeria.common.auth.AuthToken;
import coop.sahkar.base.datafolder.CoordinatorException;
import coop.sahkar.base.datafolder.Identity;
import coop.sahkar.base.files.FileTrees;
import coop.sahkar.coordinator.BackupRestorer;
import coop.sahkar.coordinator.Coordinator;
import coop.sahkar.coordinator.CoordinatorOptions;
import coop.sahkar.coordinator.FakeLog;
import coop.sahkar.coordinator.Fixtures;
import coop.sahkar.coordinator.FreePort;
import coop.sahkar.coordinator.LastKnownMembership;
import coop.sahkar.coordinator.QuorumRecovery;
import coop.sahkar.coordinator.RecordFixtures;
import coop.sahkar.coordinator.accounts.AccountService;
import coop.sahkar.coordinator.accounts.ApiKeyAuthenticator;
import coop.sahkar.coordinator.accounts.Caller;
import coop.sahkar.coordinator.control.status.PoolStatusView;
import coop.sahkar.coordinator.gateway.Gateway;
import coop.sahkar.coordinator.gateway.core.GatewayOptions;
import coop.sahkar.coordinator.log.PoolBackup;
import coop.sahkar.coordinator.log.SegmentStore;
import coop.sahkar.coordinator.log.SnapshotCodec;
import coop.sahkar.coordinator.state.CoordinatorRecord;
import coop.sahkar.coordinator.state.FeatureLevel;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.coordinator.state.Restore;
import coop.sahkar.coordinator.state.command.Command;
import coop.sahkar.coordinator.state.command.RemovedException;
import coop.sahkar.coordinator.state.command.ReplicatedLog;
import coop.sahkar.coordinator.state.rules.RecordRules;
import coop.sahkar.governance.Role;
import coop.sahkar.governance.Tier;
import coop.sahkar.governance.record.MerkleLog;
import coop.sahkar.governance.record.Segment;
import coop.sahkar.proto.record.Merkle;
import coop.sahkar.proto.time.Time;
import coop.sahkar.proto.tls.Transport;
import coop.sahkar.proto.v1.BackupRequest;
import coop.sahkar.proto.v1.ClusterGrpc;
import coop.sahkar.proto.v1.GetCheckpointRequest;
import coop.sahkar.proto.v1.GetCheckpointResponse;
import coop.sahkar.proto.v1.GetEntriesRequest;
import coop.sahkar.proto.v1.GroupMember;
import coop.sahkar.proto.v1.GroupReply;
import coop.sahkar.proto.v1.JoinRequest;
import coop.sahkar.proto.v1.PublicRecordGrpc;
import coop.sahkar.proto.v1.RemoveRequest;
import coop.sahkar.proto.v1.TransferRequest;
import coop.sahkar.testing.ManualTime;
import coop.sahkar.testing.SystemStage;
import coop.sahkar.testing.TestDefaults;
import io.grpc.ManagedChannel;
import io.grpc.netty.shaded.io.grpc.netty.NettyChannelBuilder;
import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.net.InetAddress;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.function.Function;
import java.util.stream.Stream;
import org.apache.ratis.util.MD5FileUtil;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Order;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Tests a Raft group of coordinators with their gateways, all in this process. */
@Order(1)
@SystemStage
class GroupTest {

    @TempDir private Path directory;
    private final SortedMap<String, Node> nodes = new TreeMap<>();

    /** A removed member learns of its removal when its election timeout expires. */
    private Time time = Fixtures.ELECTION_TIME;

    private record Node(Coordinator coordinator, Gateway gateway) implements AutoCloseable {
        String address() {
            return "127.0.0.1:" + gateway.port();
        }

        @Override
        public void close() {
            gateway.close();
            coordinator.close();
        }
    }

    @AfterEach
    void stop() {
        nodes.values().forEach(Node::close);
    }

    @Test
    void membersJoinLeadRestartAndLeaveAndABackupRestores() throws IOException {
        start("a", "");
        start("b", node("a").address());
        start("c", node("b").address());
        await().untilAsserted(this::allKnowEachOther);
        assertThatThrownBy(() -> open("b", directory.resolve("other"), node("a").address()))
                .isInstanceOf(CoordinatorException.class)
                .hasMessageContaining("choose another --id");

        TransferRequest toB = TransferRequest.newBuilder().setId("b").build();
        assertThat(call("c", stub -> stub.transfer(toB)).getLeaderId()).isEqualTo("b");

        stop("b");
        await().until(() -> List.of("a", "c").contains(leader("a")));
        start("b", "");
        assertThat(members("b")).containsExactly("a", "b", "c");

        String leader = leader("a");
        String other = leader.equals("a") ? "c" : "a";
        call(other, stub -> stub.remove(RemoveRequest.newBuilder().setId(leader).build()));
        await().until(() -> node(leader).coordinator().removed().isDone());
        await().until(() ->
                !knownCoordinators(other).containsKey(leader)
                        && knownCoordinators(other).size() == 2);
        assertThat(members(other)).doesNotContain(leader).hasSize(2);

        assertExplicitAddressIsAnnounced(other);
        stop(leader);
        assertThatThrownBy(() -> open(leader, directory.resolve(leader), ""))
                .isInstanceOf(CoordinatorException.class)
                .hasCauseInstanceOf(RemovedException.class)
                .hasMessageContaining("%s was removed from the pool".formatted(leader));
        assertOfflineMemberLearnsOfItsRemoval(other);
        assertBackupRestores(other);
    }

    @Test
    void aGroupWithStretchedTimeoutsChangesLeadersOnAPausedClock() {
        try (ManualTime manual = new ManualTime(ManualTime.START, TestDefaults.TIMEOUT_FACTOR)) {
            time = manual.resume();
            start("a", "");
            start("b", node("a").address());
            start("c", node("b").address());
            await().untilAsserted(this::allKnowEachOther);
            manual.pause();
            TransferRequest toB = TransferRequest.newBuilder().setId("b").build();
            assertThat(call("c", stub -> stub.transfer(toB)).getLeaderId()).isEqualTo("b");
            everyMemberWrites("transferred");

            stop("b");
            assertThat(List.of(leader("a"), leader("c"))).containsAnyOf("a", "c");
            everyMemberWrites("stopped");
            manual.jump(Duration.ofDays(1));
            for (Node node : nodes.values()) {
                ApiKeyAuthenticator authenticator =
                        node.coordinator().accessControl().authenticator();
                assertThat(authenticator.authenticate(null, null, InetAddress.getLoopbackAddress()))
                        .isInstanceOf(ApiKeyAuthenticator.Result.Accepted.class);
            }
            start("b", "");
            everyMemberWrites("returned");
        }
    }

    @Test
    void changesThatWouldCostTheQuorumAreRefused() throws IOException {
        startThree();
        stop("c");
        assertThatThrownBy(() -> remove("a", "b"))
                .hasMessageContaining("first run 'sahkar coordinator remove c'");
        TransferRequest toC = TransferRequest.newBuilder().setId("c").build();
        assertThatThrownBy(() -> call("a", stub -> stub.transfer(toC)))
                .hasMessageContaining("no response from c at");
        assertThatThrownBy(() -> start("d", node("b").address()))
                .hasMessageContaining("coordinator c cannot be reached")
                .hasMessageEndingWith("sahkar coordinator remove c");
        assertThatThrownBy(() -> start("d", ""))
                .hasMessageContaining("has not joined its pool yet");
        String raft = raftAddress("c");
        Files.delete(directory.resolve("c/surroundings"));
        assertThatThrownBy(() -> start("c", "")).hasMessageContaining("--raft-listen " + raft);
        assertThat(members("a")).containsExactly("a", "b", "c");
        everyMemberWrites("refused");

        remove("a", "c");
        JoinRequest tooOld =
                JoinRequest.newBuilder()
                        .setId("e")
                        .setRaft(raftAddress("b"))
                        .setKnowsLevel(FeatureLevel.BASELINE - 1)
                        .build();
        assertThatThrownBy(() -> call("a", stub -> stub.join(tooOld)))
                .hasMessageContaining("join with a newer one");
        start("d", node("b").address());
        nodes.put("c", open("c", directory.resolve("moved"), node("a").address()));
        everyMemberWrites("joined");
        stop("c");
        stop("d");
        assertThatThrownBy(() -> remove("a", "d")).hasMessageContaining("coordinator recover");
    }

    @Test
    void aSurvivorRecoversItsWholeLogAndFormerMembersStop() throws IOException {
        startThree();
        everyMemberWrites("before");
        assertThatThrownBy(() -> recover("a")).hasMessageContaining("is running");
        stop("c");
        assertThatThrownBy(() -> recover("c")).hasMessageContaining("still has a majority");
        call("a", stub -> stub.transfer(TransferRequest.newBuilder().setId("a").build()));
        stop("b");
        PoolState before = node("a").coordinator().pool().state();
        appendWithoutQuorum("a", "uncommitted");
        int gatewayPort = node("a").gateway().port();
        stop("a");

        Path data = directory.resolve("a");
        Identity old = Identity.read(data).orElseThrow();
        assertThat(recover("a")).containsExactly("b", "c");
        undoLogSwitch(data);
        old.write(data); // interrupted before the commit point
        assertThat(recover("a")).containsExactly("b", "c");
        undoLogSwitch(data); // interrupted after it
        assertThat(recover("a")).isEmpty();

        nodes.put("a", open("a", data, "", gatewayPort));
        PoolState after = node("a").coordinator().pool().state();
        assertThat(after.accounts().keys()).hasSize(3).isEqualTo(before.accounts().keys());
        assertThat(after.workers()).containsKey("uncommitted");
        assertThatThrownBy(() -> recover("b")).hasMessageContaining("by a recovery");
        try (ExecutorService together = Executors.newVirtualThreadPerTaskExecutor()) {
            assertThat(
                            Stream.of("b", "c")
                                    .map(id -> together.submit(() -> exitMessage(id)))
                                    .toList())
                    .allSatisfy(exit -> assertThat(exit.get()).contains("by a recovery"));
        }
        start("d", node("a").address());
        everyMemberWrites("recovered");
        await().untilAsserted(() -> assertThat(knownCoordinators("d")).containsOnlyKeys("a", "d"));
    }

    /**
     * The first one has long timeouts, so that it remains the leader for a while without a quorum.
     */
    private void startThree() throws IOException {
        time = TestDefaults.TIME;
        nodes.put("a", open("a", directory.resolve("a"), "", FreePort.pick()));
        time = Fixtures.ELECTION_TIME;
        start("b", node("a").address());
        start("c", node("b").address());
        await().untilAsserted(this::allKnowEachOther);
    }

    private void appendWithoutQuorum(String leader, String worker) {
        ReplicatedLog log = (ReplicatedLog) node(leader).coordinator().pool();
        var _ =
                CompletableFuture.runAsync(
                        () ->
                                log.propose(
                                        new Command.RegisterWorker(Fixtures.worker(worker, 1, 1))),
                        Thread::startVirtualThread);
        await().untilAsserted(() -> {
            try (Stream<Path> files = Files.walk(directory.resolve(leader).resolve("log"))) {
                assertThat(files.filter(file -> file.toString().contains("log_inprogress")))
                        .anySatisfy(file ->
                                assertThat(file)
                                        .content(StandardCharsets.ISO_8859_1)
                                        .contains(worker));
            }
        });
    }

    private static void undoLogSwitch(Path data) throws IOException {
        Files.move(data.resolve("log"), data.resolve("log.staged"));
        Files.move(data.resolve("log.before-recovery"), data.resolve("log"));
    }

    /** Starts a former member, which stops during or after its start. */
    private String exitMessage(String id) {
        try (Node former = open(id, directory.resolve(id), "")) {
            await().until(() -> former.coordinator().removed().isDone());
            return former.coordinator().removed().join();
        } catch (CoordinatorException e) {
            return String.valueOf(e.getMessage());
        }
    }

    private List<String> recover(String id) {
        return QuorumRecovery.recover(directory.resolve(id), _ -> {}, time);
    }

    private void remove(String through, String id) {
        call(through, stub -> stub.remove(RemoveRequest.newBuilder().setId(id).build()));
    }

    private String raftAddress(String id) {
        return LastKnownMembership.read(directory.resolve(id)).orElseThrow().raftEndpoint();
    }

    private void everyMemberWrites(String step) {
        Caller operator = new Caller("op", "op", true, Role.OPERATOR, Tier.unlimited("member"));
        nodes.forEach((id, node) -> {
            AccountService accounts = node.coordinator().accessControl().accounts();
            accounts.createKey(operator, step + "-" + id, "", "", "", Optional.empty());
            assertThat(accounts.listKeys(operator))
                    .anyMatch(key -> key.account().name().equals(step + "-" + id));
        });
    }

    private void assertExplicitAddressIsAnnounced(String id) {
        Coordinator coordinator = node(id).coordinator();
        coordinator.announce("10.0.0.7:7311");
        await().until(() -> gateway(id).equals("10.0.0.7:7311"));
        coordinator.announce(node(id).address(), true, new TreeMap<>());
        await().until(() -> gateway(id).equals(node(id).address()));
    }

    private void assertOfflineMemberLearnsOfItsRemoval(String through) {
        start("d", node(through).address());
        await().until(() -> knownCoordinators("d").size() == 3);
        stop("d");
        call(through, stub -> stub.remove(RemoveRequest.newBuilder().setId("d").build()));
        assertThatThrownBy(() -> open("d", directory.resolve("d"), ""))
                .hasCauseInstanceOf(RemovedException.class)
                .hasMessageContaining("d was removed from the pool");
    }

    private String gateway(String id) {
        CoordinatorRecord record =
                node(id).coordinator().pool().state().cluster().coordinators().get(id);
        return record == null ? "" : record.gateway();
    }

    private void assertBackupRestores(String source) throws IOException {
        byte[] backup = PoolBackup.write(node(source).coordinator().pool().state(), 1_000);
        Path target = directory.resolve("restored");
        Restore restore = restore(target, backup).restore();
        assertThat(restore.backupAtMillis()).isEqualTo(1_000);
        assertThatThrownBy(() -> restore(target, backup)).hasMessageContaining("is not empty");
        byte[] corrupt = backup.clone();
        corrupt[corrupt.length - 1]++;
        assertThatThrownBy(() -> restore(directory.resolve("torn"), corrupt))
                .hasMessageContaining("damaged");
        // Without this file, it picks another Raft port than the one in the restored log.
        Files.delete(target.resolve("surroundings"));
        try (Node restored = open("r", target, "")) {
            var before = node(source).coordinator().pool().state();
            var after = restored.coordinator().pool().state();
            assertThat(after.ticketKeys()).containsAllEntriesOf(before.ticketKeys());
            try (Node second = open("s", directory.resolve("second"), restored.address())) {
                assertThat(second.coordinator().status().getRestore())
                        .isEqualTo(PoolStatusView.toWire(restore));
                assertThat(second.coordinator().pool().state().ticketKeys())
                        .containsAllEntriesOf(before.ticketKeys());
                assertThat(
                                new ClusterClient(second.address(), Transport.OPEN, time)
                                        .group()
                                        .getMembersList())
                        .extracting(GroupMember::getRaft)
                        .contains(LastKnownMembership.read(target).orElseThrow().raftEndpoint());
            }
        }
    }

    private BackupRestorer.Restored restore(Path target, byte[] backup) {
        return BackupRestorer.restore(
                target, "r", new ByteArrayInputStream(backup), _ -> Map.of(), time);
    }

    @Test
    void segmentsReachEveryCoordinatorAndBackupAndAreRepaired() throws Exception {
        MerkleLog whole = startWithUnsealedRecord();
        await().until(() -> record("r").segments().size() == 2);
        assertThat(SnapshotCodec.write(node("r").coordinator().pool().state()).length)
                .isLessThan(RecordRules.SEGMENT_BYTES);
        assertServes("r", whole);

        start("s", node("r").address());
        await().until(() -> missingSegments("s") == 0 && knownCoordinators("r").size() == 2);
        assertThat(segmentFile("s", 0)).hasSameBinaryContentAs(segmentFile("r", 0));
        stop("s");
        // A file in place of the directory keeps it from storing the segments again.
        FileTrees.delete(directory.resolve("s/record"));
        Files.createFile(directory.resolve("s/record"));
        start("s", "");
        assertThat(missingSegments("s")).isEqualTo(2);
        RemoveRequest removeFirst = RemoveRequest.newBuilder().setId("r").build();
        assertThatThrownBy(() -> call("s", stub -> stub.remove(removeFirst)))
                .hasMessageContaining("coordinator r has the only copy of entries 0 to");
        Files.delete(directory.resolve("s/record"));
        await().until(() -> missingSegments("s") == 0);

        stop("s");
        damage(segmentFile("s", 0));
        start("s", "");
        assertServes("s", whole);
        assertThat(segmentFile("s", 0)).hasSameBinaryContentAs(segmentFile("r", 0));

        byte[] backup = grpcBackup("s");
        assertThat(restore(directory.resolve("copy"), backup).missing()).isEmpty();
        assertThat(segmentFile("copy", 1)).hasSameBinaryContentAs(segmentFile("r", 1));
        assertThat(PoolBackup.read(httpBackup("s").content().array()).governance().record())
                .isEqualTo(record("s"));
        assertThatThrownBy(() ->
                        restore(directory.resolve("cut"), Arrays.copyOf(backup, backup.length - 1)))
                .hasMessageContaining("damaged");
    }

    @Test
    void aSegmentThatIsLostEverywhereStopsNeitherWritesNorBackups() throws Exception {
        MerkleLog whole = startWithUnsealedRecord();
        await().until(() -> record("r").segments().size() == 2);
        Segment lost = record("r").segments().getFirst();
        Path file = segmentFile("r", 0);
        byte[] content = Files.readAllBytes(file);
        damage(file);

        assertThatThrownBy(() -> assertServes("r", whole))
                .hasMessageContaining("DATA_LOSS: %s of the public record".formatted(lost));
        assertThat(missingSegments("r")).isEqualTo(1);
        everyMemberWrites("lost");
        assertThat(httpBackup("r").contentUtf8()).contains("record_incomplete");
        assertThat(restore(directory.resolve("copy"), grpcBackup("r")).missing())
                .containsExactly(lost);

        Files.write(file, content);
        assertThat(missingSegments("r")).isZero();
        assertServes("r", whole);
    }

    /** Starts a coordinator on the log of a pool at level 17 with 9 MiB of entries. */
    private MerkleLog startWithUnsealedRecord() throws IOException {
        FakeLog old = new FakeLog();
        old.propose(
                new Command.AnnounceCoordinator(
                        new CoordinatorRecord("r", "", FeatureLevel.SPLIT_POINTS, "")));
        old.propose(new Command.RaiseLevel(FeatureLevel.SPLIT_POINTS));
        PoolState state = RecordFixtures.withRecordOf(old.state(), 9 << 20);
        Path data = directory.resolve("r");
        restore(data, PoolBackup.write(old.state(), 1));
        try (Stream<Path> files = Files.walk(data)) {
            for (Path file : files.filter(GroupTest::isSnapshot).toList()) {
                Files.write(file, SnapshotCodec.write(state));
                MD5FileUtil.computeAndSaveMd5ForFile(file.toFile());
            }
        }
        start("r", "");
        return state.governance().record();
    }

    private static boolean isSnapshot(Path file) {
        return file.getFileName().toString().matches("snapshot\\.[0-9_]+");
    }

    private void assertServes(String id, MerkleLog whole) {
        for (int i : List.of(1, whole.size() / 2, whole.size() - 1)) {
            GetEntriesRequest one =
                    GetEntriesRequest.newBuilder().setStart(i).setEnd(i + 1).build();
            assertThat(
                            onChannel(id, c -> PublicRecordGrpc.newBlockingStub(c).getEntries(one))
                                    .getEntries(0)
                                    .equals(whole.entry(i)))
                    .isTrue();
            GetCheckpointRequest since = GetCheckpointRequest.newBuilder().setKnownSize(i).build();
            GetCheckpointResponse now =
                    onChannel(id, c -> PublicRecordGrpc.newBlockingStub(c).getCheckpoint(since));
            assertThat(
                            Merkle.isConsistent(
                                    i,
                                    whole.rootHash(i),
                                    now.getCheckpoint().getSize(),
                                    now.getCheckpoint().getRootHash().toByteArray(),
                                    now.getConsistencyProofList().stream()
                                            .map(ByteString::toByteArray)
                                            .toList()))
                    .isTrue();
        }
    }

    private byte[] grpcBackup(String id) {
        List<ByteString> parts = new ArrayList<>();
        return onChannel(
                id,
                channel -> {
                    ClusterGrpc.newBlockingStub(channel)
                            .backup(BackupRequest.getDefaultInstance())
                            .forEachRemaining(part -> parts.add(part.getBytes()));
                    return ByteString.copyFrom(parts).toByteArray();
                });
    }

    private AggregatedHttpResponse httpBackup(String id) {
        Caller host = new Caller("op", "op", true, Role.OPERATOR, Tier.unlimited("member"));
        AccountService accounts = node(id).coordinator().accessControl().accounts();
        String key =
                accounts.createKey(host, "omar", "operator", "", "", Optional.empty()).secret();
        return WebClient.builder("http://" + node(id).address())
                .auth(AuthToken.ofOAuth2(key))
                .maxResponseLength(0)
                .responseTimeout(TestDefaults.HANG)
                .build()
                .blocking()
                .get("/v1/backup");
    }

    private static void damage(Path file) throws IOException {
        byte[] content = Files.readAllBytes(file);
        content[content.length / 2]++;
        Files.write(file, content);
    }

    private Path segmentFile(String folder, int number) {
        return new SegmentStore(directory.resolve(folder).resolve("record"))
                .path(record("r").segments().get(number));
    }

    private MerkleLog record(String id) {
        return node(id).coordinator().pool().state().governance().record();
    }

    private int missingSegments(String id) {
        return node(id).coordinator().status().getRecord().getMissingSegments();
    }

    private void allKnowEachOther() {
        for (Node node : nodes.values()) {
            var cluster = node.coordinator().pool().state().cluster();
            assertThat(cluster.coordinators()).containsOnlyKeys("a", "b", "c");
            assertThat(cluster.level()).isEqualTo(FeatureLevel.SUPPORTED);
            assertThat(node.coordinator().coordinators())
                    .containsExactlyInAnyOrderElementsOf(
                            nodes.values().stream().map(Node::address).toList());
        }
    }

    private SortedMap<String, ?> knownCoordinators(String id) {
        return node(id).coordinator().pool().state().cluster().coordinators();
    }

    private List<String> members(String id) {
        return new ClusterClient(node(id).address(), Transport.OPEN, time)
                .group().getMembersList().stream().map(GroupMember::getId).toList();
    }

    private String leader(String id) {
        return new ClusterClient(node(id).address(), Transport.OPEN, time).group().getLeaderId();
    }

    private GroupReply call(String id, Function<ClusterGrpc.ClusterBlockingStub, GroupReply> rpc) {
        return onChannel(id, channel -> rpc.apply(ClusterGrpc.newBlockingStub(channel)));
    }

    private <T> T onChannel(String id, Function<ManagedChannel, T> rpc) {
        ManagedChannel channel =
                NettyChannelBuilder.forTarget(node(id).address()).usePlaintext().build();
        try {
            return rpc.apply(channel);
        } finally {
            channel.shutdownNow();
        }
    }

    private Node node(String id) {
        Node node = nodes.get(id);
        if (node == null) {
            throw new AssertionError(id + " is not running");
        }
        return node;
    }

    private void start(String id, String joinThrough) {
        nodes.put(id, open(id, directory.resolve(id), joinThrough));
    }

    private void stop(String id) {
        node(id).close();
        nodes.remove(id);
    }

    private Node open(String id, Path data, String joinThrough) {
        return open(id, data, joinThrough, 0);
    }

    private Node open(String id, Path data, String joinThrough, int gatewayPort) {
        Optional<LastKnownMembership> before = LastKnownMembership.read(data);
        int port =
                before.map(b -> Integer.parseInt(b.raftEndpoint().replaceFirst(".*:", "")))
                        .orElse(0);
        CoordinatorOptions options =
                CoordinatorOptions.single(id, data).withRaft("127.0.0.1", port);
        Coordinator coordinator =
                Coordinator.start(
                        joinThrough.isEmpty() ? options : options.withJoinAddress(joinThrough),
                        time);
        Gateway gateway =
                Gateway.start(
                        coordinator,
                        GatewayOptions.defaults().withAddress("127.0.0.1", gatewayPort));
        coordinator.announce("127.0.0.1:" + gateway.port());
        return new Node(coordinator, gateway);
    }
}
