package coop.sahkar.coordinator.raft;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import coop.sahkar.base.datafolder.Identity;
import coop.sahkar.coordinator.Fixtures;
import coop.sahkar.coordinator.FreePort;
import coop.sahkar.coordinator.log.SnapshotCodec;
import coop.sahkar.coordinator.state.AssignedShard;
import coop.sahkar.coordinator.state.CommandId;
import coop.sahkar.coordinator.state.ModelManifest;
import coop.sahkar.coordinator.state.Placement;
import coop.sahkar.coordinator.state.Refusal;
import coop.sahkar.coordinator.state.command.Command.AdoptPlacement;
import coop.sahkar.coordinator.state.command.Command.PublishModel;
import coop.sahkar.coordinator.state.command.Command.RegisterWorker;
import coop.sahkar.coordinator.state.command.LogUnavailableException;
import coop.sahkar.proto.Span;
import coop.sahkar.proto.time.Time;
import coop.sahkar.proto.tls.Transport;
import coop.sahkar.testing.TestDefaults;
import java.io.IOException;
import java.io.RandomAccessFile;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;
import java.util.stream.Stream;
import org.apache.ratis.conf.RaftProperties;
import org.apache.ratis.server.RaftServerConfigKeys;
import org.apache.ratis.server.RaftServerConfigKeys.Rpc;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class RatisLogTest {
    private static final ModelManifest TINY = Fixtures.model("tiny", 6);
    private final AtomicLong ids = new AtomicLong();

    @TempDir Path directory;

    @Test
    void keepsEverythingOverARestartOnAnotherPort() throws IOException {
        byte[] before;
        try (RatisLog log = start(FreePort.pick())) {
            fill(log);
            before = SnapshotCodec.write(log.state());
            assertThat(log.isLeader()).isTrue();
            assertThat(log.leaderId()).isEqualTo("c1");
        }
        try (RatisLog log = start(FreePort.pick())) {
            assertThat(SnapshotCodec.write(log.state())).isEqualTo(before);
            assertThat(log.propose(new RegisterWorker(Fixtures.worker("w2", 1, 1)))).isEmpty();
            assertThat(log.state().workers()).containsOnlyKeys("w1", "w2");
        }
    }

    @Test
    void theTimeoutFactorDelaysNeitherTheFirstElectionNorHeartbeats() {
        RaftNode.Address self = new RaftNode.Address("c1", "127.0.0.1", 0);
        RaftNode node = new RaftNode(Identity.DEFAULT_GROUP, self, List.of(self), true);
        RaftProperties settings = RaftSettings.of(node, directory.toFile(), Time.system(100));
        assertThat(Rpc.firstElectionTimeoutMax(settings)).isEqualTo(RaftSettings.millis(30));
        assertThat(Rpc.timeoutMin(settings)).isEqualTo(RaftSettings.millis(400));
        assertThat(Rpc.timeoutMax(settings)).isEqualTo(RaftSettings.millis(80_000));
    }

    @Test
    void aSleepOfYearsDoesNotCloseTheLog() {
        RaftNode.Address self = new RaftNode.Address("c1", "127.0.0.1", 0);
        RaftNode node = new RaftNode(Identity.DEFAULT_GROUP, self, List.of(self), true);

        RaftProperties settings = RaftSettings.of(node, directory.toFile(), TestDefaults.TIME);

        assertThat(RaftServerConfigKeys.closeThreshold(settings))
                .isGreaterThan(RaftSettings.millis(TimeUnit.DAYS.toMillis(20 * 365)));
    }

    @Test
    void returnsRefusalsAsValues() throws IOException {
        try (RatisLog log = start(FreePort.pick())) {
            fill(log);
            Placement stale = new Placement(1, 0, new TreeMap<>());
            assertThat(log.propose(new AdoptPlacement(stale)))
                    .hasValueSatisfying(r -> {
                        assertThat(r.reason()).isEqualTo(Refusal.Reason.STALE);
                        assertThat(r.message()).contains("1 is in force");
                    });
        }
    }

    @Test
    void survivesATornTail() throws IOException {
        try (RatisLog log = start(FreePort.pick())) {
            fill(log);
        }
        Path segment = openSegment();
        try (RandomAccessFile file = new RandomAccessFile(segment.toFile(), "rw")) {
            file.seek(file.length());
            file.write(new byte[] {40, 1, 2, 3, 4});
        }
        try (RatisLog log = start(FreePort.pick())) {
            assertThat(log.state().placement().generation()).isEqualTo(1);
            assertThat(log.propose(new RegisterWorker(Fixtures.worker("w2", 1, 1)))).isEmpty();
        }
        try (RatisLog log = start(FreePort.pick())) {
            assertThat(log.state().workers()).containsOnlyKeys("w1", "w2");
        }
    }

    @Test
    void recoversRepeatedlyFromAVoteFileEmptiedByAFullDisk() throws IOException {
        byte[] before;
        try (RatisLog log = start(FreePort.pick())) {
            fill(log);
            before = SnapshotCodec.write(log.state());
        }
        for (int i = 0; i < 2; i++) {
            emptyVote(directory);
            try (RatisLog log = start(FreePort.pick())) {
                assertThat(SnapshotCodec.write(log.state())).isEqualTo(before);
                assertThat(log.propose(new RegisterWorker(Fixtures.worker("w2", 1, 1)))).isEmpty();
                before = SnapshotCodec.write(log.state());
            }
        }
    }

    static void emptyVote(Path directory) throws IOException {
        try (Stream<Path> files = Files.walk(directory)) {
            Path vote = files.filter(f -> f.endsWith("raft-meta")).findFirst().orElseThrow();
            Files.writeString(vote, "");
        }
    }

    @Test
    void takesSnapshotsAndStartsFromThem() throws IOException {
        byte[] before;
        try (RatisLog log = start(FreePort.pick())) {
            // Concurrent commands share disk flushes. Each still takes at least one log entry.
            List<Future<?>> proposals = new ArrayList<>();
            try (ExecutorService clients = Executors.newFixedThreadPool(32)) {
                for (int i = 0; i < RaftSettings.SNAPSHOT_EVERY_ENTRIES; i++) {
                    RegisterWorker command = new RegisterWorker(Fixtures.worker("w1", i, 1));
                    proposals.add(clients.submit(() -> log.propose(command)));
                }
            }
            assertThat(proposals).allSatisfy(Future::resultNow);
            await().until(() -> exists("snapshot\\.[0-9_]+"));
            before = SnapshotCodec.write(log.state());
        }
        try (RatisLog log = start(FreePort.pick())) {
            assertThat(SnapshotCodec.write(log.state())).isEqualTo(before);
        }
    }

    private boolean exists(String name) throws IOException {
        try (Stream<Path> files = Files.walk(directory)) {
            return files.anyMatch(p -> p.getFileName().toString().matches(name));
        }
    }

    @Test
    void reportsThatThePortIsTaken() throws IOException {
        try (ServerSocket taken = new ServerSocket(0, 1, InetAddress.getLoopbackAddress())) {
            assertThatThrownBy(() -> start(taken.getLocalPort()))
                    .isInstanceOf(LogUnavailableException.class)
                    .hasMessageContaining("port " + taken.getLocalPort());
        }
    }

    private void fill(RatisLog log) {
        assertThat(log.propose(new RegisterWorker(Fixtures.worker("w1", 1 << 30, 1)))).isEmpty();
        assertThat(log.propose(new PublishModel(TINY, List.of("http://x/m.gguf"), 0, 5))).isEmpty();
        AssignedShard shard = new AssignedShard(TINY.id(), new Span(0, 6), 64);
        Placement placement = new Placement(1, 0, new TreeMap<>(Map.of("w1", List.of(shard))));
        assertThat(log.propose(new AdoptPlacement(placement))).isEmpty();
    }

    private RatisLog start(int port) {
        RaftNode.Address self = new RaftNode.Address("c1", "127.0.0.1", port);
        return RatisLog.start(
                new RaftNode(Identity.DEFAULT_GROUP, self, List.of(self), true),
                directory,
                () -> new CommandId(1, ids.incrementAndGet()),
                10_000,
                Transport.OPEN,
                TestDefaults.TIME);
    }

    private Path openSegment() throws IOException {
        try (Stream<Path> files = Files.walk(directory)) {
            return files.filter(p -> p.getFileName().toString().startsWith("log_inprogress"))
                    .findFirst()
                    .orElseThrow();
        }
    }
}
