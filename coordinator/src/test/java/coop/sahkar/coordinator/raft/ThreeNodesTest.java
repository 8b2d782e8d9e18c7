package coop.sahkar.coordinator.raft;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import coop.sahkar.base.datafolder.Identity;
import coop.sahkar.coordinator.Fixtures;
import coop.sahkar.coordinator.FreePort;
import coop.sahkar.coordinator.log.SnapshotCodec;
import coop.sahkar.coordinator.state.CommandId;
import coop.sahkar.coordinator.state.CoordinatorRecord;
import coop.sahkar.coordinator.state.FeatureLevel;
import coop.sahkar.coordinator.state.command.Command.AnnounceCoordinator;
import coop.sahkar.coordinator.state.command.Command.RaiseLevel;
import coop.sahkar.coordinator.state.command.Command.RegisterWorker;
import coop.sahkar.coordinator.state.command.LogUnavailableException;
import coop.sahkar.proto.time.Time;
import coop.sahkar.proto.tls.Transport;
import coop.sahkar.testing.ManualTime;
import coop.sahkar.testing.SystemStage;
import java.io.IOException;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicLong;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Order;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.condition.EnabledOnOs;
import org.junit.jupiter.api.condition.OS;
import org.junit.jupiter.api.io.TempDir;

@Order(1)
@SystemStage
class ThreeNodesTest {
    private static final int WRITES = 30;
    private static final CoordinatorRecord LEVEL =
            new CoordinatorRecord("c1", "h:1", FeatureLevel.SUPPORTED, "k");
    private final AtomicLong ids = new AtomicLong();
    private final SortedMap<String, RatisLog> nodes = new TreeMap<>();
    private final List<RaftNode.Address> addresses = new ArrayList<>();

    /** The clocks of nodes that do not use {@link Fixtures#ELECTION_TIME}. */
    private final SortedMap<String, Time> clocks = new TreeMap<>();

    @TempDir Path directory;

    @AfterEach
    void stop() {
        nodes.values().forEach(RatisLog::stop);
    }

    @Test
    void stateSurvivesTheLeaderAndAReturningNodeCatchesUp() throws IOException {
        ManualTime time = new ManualTime(ManualTime.START, Fixtures.ELECTION_TIME.timeoutFactor());
        List.of("c1", "c2", "c3").forEach(id -> clocks.put(id, time));
        startAll();
        register("w1", "c1");
        register("w2", "c2");
        register("w3", "c3");
        for (int i = 0; i < WRITES; i++) {
            String through = "c" + (1 + i % 3);
            register("r" + i, through);
            assertThat(node(through).state().workers())
                    .as("%s reads its own write", through)
                    .containsKey("r" + i);
        }
        assertThat(node("c1").propose(new AnnounceCoordinator(LEVEL))).isEmpty();
        assertThat(node("c1").propose(new RaiseLevel(FeatureLevel.SUPPORTED))).isEmpty();
        for (int i = 0; i < WRITES; i++) {
            register("q" + i, "c" + (1 + i % 3));
            assertThat(node("c" + (1 + (i + 1) % 3)).latest().workers())
                    .as("another node reads the write immediately")
                    .containsKey("q" + i);
        }
        time.jump(Duration.ofHours(1));
        assertThat(nodes.values()).allMatch(node -> node.ageMillis() == 0);
        String leader = node("c1").leaderId();
        node(leader).stop();
        nodes.remove(leader);
        String survivor = nodes.firstKey();
        register("w4", survivor);
        await().until(() -> nodes.values().stream().anyMatch(RatisLog::isLeader));
        RaftNode.Address lost =
                addresses.stream().filter(a -> a.id().equals(leader)).findFirst().orElseThrow();
        RatisLogTest.emptyVote(directory.resolve(leader)); // as a full disk leaves it
        nodes.put(leader, start(lost));
        byte[] expected = SnapshotCodec.write(node(survivor).state());
        assertThat(node(survivor).state().workers()).containsKeys("w1", "w2", "w3", "w4");
        await().untilAsserted(() ->
                assertThat(nodes.values())
                        .allSatisfy(n ->
                                assertThat(SnapshotCodec.write(n.state())).isEqualTo(expected)));
    }

    /** The Ratis client accepts no further commands once it has given up on one. */
    @Test
    void aNodeWritesAgainAfterALongLossOfQuorum() throws IOException {
        ManualTime time = new ManualTime();
        clocks.put("c1", time); // no timeout factor: its proposals must time out
        startAll();
        register("w1", "c2");
        for (String id : List.of("c2", "c3")) {
            node(id).stop();
            nodes.remove(id);
        }
        assertThatThrownBy(() -> register("w2", "c1")).isInstanceOf(LogUnavailableException.class);
        assertThatThrownBy(() -> node("c1").latest()).isInstanceOf(LogUnavailableException.class);
        time.jump(Duration.ofMillis(CommandSubmitter.TIMEOUT_MILLIS));
        assertThat(node("c1").ageMillis()).isEqualTo(CommandSubmitter.TIMEOUT_MILLIS);
        nodes.put("c2", start(addresses.get(1)));
        await().ignoreExceptions()
                .untilAsserted(() -> {
                    register("w3", "c1");
                    assertThat(node("c1").state().workers()).containsKeys("w1", "w3");
                });
    }

    @Test
    void aNodeRemovedWhileOfflineLearnsItWhenItStartsAnElection() throws IOException {
        startAll();
        String away = node("c1").leaderId().equals("c3") ? "c2" : "c3";
        node(away).close();
        nodes.remove(away);
        node("c1").members().remove(away);
        RaftNode.Address self =
                addresses.stream().filter(a -> a.id().equals(away)).findFirst().orElseThrow();
        assertThatThrownBy(() -> start(self)).hasMessageContaining("was removed from the pool");
        try (RatisLog back = open(self)) {
            await().until(() -> back.removed().isDone());
        }
    }

    /** A write to a named pipe blocks like one to a disk that hangs. */
    @Test
    @EnabledOnOs(OS.LINUX)
    void aLeaderWhoseDiskHangsStepsDownAndNamesTheDisk() throws Exception {
        List.of("c1", "c2", "c3").forEach(id -> clocks.put(id, Time.system()));
        startAll();
        await().ignoreExceptions().untilAsserted(() -> register("w1", "c1"));
        String hung = await().until(() -> node("c1").leaderId(), id -> !id.isEmpty());
        String other = hung.equals("c1") ? "c2" : "c1";
        Path file;
        try (Stream<Path> files = Files.walk(directory.resolve(hung))) {
            file = files.filter(one -> one.endsWith("applied-index")).findFirst().orElseThrow();
        }
        Files.delete(file);
        assertThat(new ProcessBuilder("mkfifo", file.toString()).start().waitFor()).isZero();
        try {
            await().ignoreExceptions().untilAsserted(() -> register("w2", other));

            assertThat(node(other).leaderId()).isNotEqualTo(hung);
            assertThatThrownBy(() -> register("w3", hung))
                    .hasMessageContaining("this coordinator's disk")
                    .hasMessageNotContaining("recover");
        } finally {
            try (var _ =
                    FileChannel.open(file, StandardOpenOption.READ, StandardOpenOption.WRITE)) {
                await().until(() -> node(hung).stall().isEmpty());
                Files.delete(file);
            }
        }
        await().until(() -> node(hung).state().workers().containsKey("w2"));
    }

    /** This also covers the retry of a request that was applied but timed out. */
    @Test
    void aDuplicateMembershipChangeSucceeds() throws IOException {
        startAll();
        String away = node("c1").leaderId().equals("c3") ? "c2" : "c3";
        List<CompletableFuture<Void>> both =
                nodes.keySet().stream()
                        .filter(id -> !id.equals(away))
                        .map(id ->
                                CompletableFuture.runAsync(() -> node(id).members().remove(away)))
                        .toList();
        both.forEach(CompletableFuture::join);
        assertThat(node("c1").members().view().members()).hasSize(2);
    }

    private void startAll() throws IOException {
        for (String id : List.of("c1", "c2", "c3")) {
            addresses.add(new RaftNode.Address(id, "127.0.0.1", FreePort.pick()));
        }
        List<CompletableFuture<RatisLog>> starting =
                addresses.stream().map(a -> CompletableFuture.supplyAsync(() -> start(a))).toList();
        for (int i = 0; i < 3; i++) {
            nodes.put(addresses.get(i).id(), starting.get(i).join());
        }
    }

    private void register(String worker, String through) {
        assertThat(node(through).propose(new RegisterWorker(Fixtures.worker(worker, 1, 1))))
                .isEmpty();
    }

    private RatisLog node(String id) {
        RatisLog node = nodes.get(id);
        assertThat(node).as(id).isNotNull();
        return node;
    }

    private RatisLog start(RaftNode.Address self) {
        RatisLog log = open(self);
        try {
            log.catchUp(30_000);
            return log;
        } catch (LogUnavailableException e) {
            log.close();
            throw e;
        }
    }

    private RatisLog open(RaftNode.Address self) {
        return RatisLog.open(
                new RaftNode(Identity.DEFAULT_GROUP, self, addresses, false),
                directory.resolve(self.id()),
                () -> new CommandId(3, ids.incrementAndGet()),
                Transport.OPEN,
                clocks.getOrDefault(self.id(), Fixtures.ELECTION_TIME));
    }
}
