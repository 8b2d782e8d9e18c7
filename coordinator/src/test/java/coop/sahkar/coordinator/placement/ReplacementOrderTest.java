package coop.sahkar.coordinator.placement;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import coop.sahkar.coordinator.Fixtures;
import coop.sahkar.coordinator.liveness.ShardStatus;
import coop.sahkar.coordinator.liveness.ShardStatus.Phase;
import coop.sahkar.coordinator.liveness.ShardStatusFixture;
import coop.sahkar.coordinator.liveness.WorkerPresence;
import coop.sahkar.coordinator.liveness.WorkerPresence.State;
import coop.sahkar.coordinator.liveness.WorkerPresenceFixture;
import coop.sahkar.coordinator.log.ManifestReader;
import coop.sahkar.coordinator.state.AssignedShard;
import coop.sahkar.coordinator.state.Footprints;
import coop.sahkar.coordinator.state.ModelManifest;
import coop.sahkar.coordinator.state.ModelRecord;
import coop.sahkar.coordinator.state.ModelUsage;
import coop.sahkar.coordinator.state.Placement;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.coordinator.state.PoolStateFixture;
import coop.sahkar.coordinator.state.PublicationPhase;
import coop.sahkar.governance.Policy;
import coop.sahkar.proto.Span;
import coop.sahkar.proto.memory.KvMode;
import coop.sahkar.proto.v1.Manifest;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.TreeSet;
import org.junit.jupiter.api.Assertions;
import org.junit.jupiter.api.Test;

/** When a replacement gets the memory of its pinned predecessor, and when it gives it back. */
class ReplacementOrderTest {
    private static final long START_MILLIS = 1_000_000_000;
    private static final Span ALL = new Span(0, 6);
    private static final ModelManifest OLD = version(1);
    private static final ModelManifest NEW = version(2);
    private static final ModelManifest OTHER = Fixtures.model("other", 6);

    private final LoadOrderBuilder builder = new LoadOrderBuilder();
    private long now = START_MILLIS;
    private long publishedAt = START_MILLIS;
    private long generation;
    private Set<String> unplaceable = Set.of();

    private static ModelManifest version(int number) {
        byte[] digest = new byte[32];
        Arrays.fill(digest, (byte) number);
        return ManifestReader.read(
                Fixtures.manifest("m", 6).toBuilder()
                        .setDigest(ByteString.copyFrom(digest))
                        .build()
                        .toByteArray());
    }

    private static ModelRecord model(ModelManifest manifest) {
        return new ModelRecord(manifest, List.of("http://models.example/m.gguf"), 0, 0);
    }

    /**
     * Returns the order while the only worker has one shard, and requests wait for the other model.
     */
    private List<String> order(ModelManifest placed, Phase phase, long bytesDone, State presence) {
        SortedMap<String, ModelRecord> models = new TreeMap<>();
        models.put(OLD.id(), model(OLD));
        models.put(
                NEW.id(),
                model(NEW)
                        .withPinned(false)
                        .withPhase(PublicationPhase.REPLACING)
                        .withUsage(new ModelUsage(publishedAt, ModelUsage.NO_KEEP_ALIVE, 0, 0)));
        models.put(
                OTHER.id(),
                model(OTHER)
                        .withPinned(false)
                        .withUsage(new ModelUsage(now, ModelUsage.NO_KEEP_ALIVE, 1, now)));
        Placement placement =
                new Placement(
                        ++generation,
                        0,
                        new TreeMap<>(
                                Map.of("a", List.of(new AssignedShard(placed.id(), ALL, 512)))));
        PoolState state =
                PoolStateFixture.of(
                        Policy.DEFAULT,
                        new TreeMap<>(Map.of("a", Fixtures.worker("a", 1L << 30, 1L << 30))),
                        models,
                        placement,
                        new TreeMap<>(),
                        List.of());
        ShardStatus shard =
                ShardStatusFixture.of(
                        placed.id(),
                        ALL,
                        phase,
                        bytesDone,
                        100,
                        "no luck",
                        512,
                        0,
                        0,
                        0,
                        0,
                        0,
                        ShardStatus.TokenTimings.UNKNOWN);
        WorkerPresence worker =
                WorkerPresenceFixture.of("a", presence, now, List.of(shard), 0, Map.of());
        PlacementSnapshot snapshot =
                PlacementSnapshotFixture.of(
                        state, new TreeMap<>(Map.of("a", worker)), new TreeSet<>(), true, now);
        return builder.build(snapshot, List.of(worker), Set.of(), unplaceable).models();
    }

    private void assertWanted() {
        assertThat(order(OLD, Phase.SERVING, 100, State.CONNECTED))
                .containsExactly(NEW.id(), OLD.id(), OTHER.id());
        assertThat(builder.failedReplacements()).isEmpty();
    }

    private void assertSuspended() {
        assertThat(order(OLD, Phase.SERVING, 100, State.CONNECTED))
                .containsExactly(OLD.id(), OTHER.id(), NEW.id());
    }

    private void assertFailed(String text) {
        assertSuspended();
        assertThat(builder.failedReplacements().values())
                .singleElement()
                .extracting(failure -> failure.explanation().text())
                .asString()
                .contains(text);
    }

    @Test
    void aPinYieldsOnlyToAReplacementThatFits() {
        assertWanted();
        unplaceable = Set.of(NEW.id());
        assertSuspended();
        unplaceable = Set.of();
        assertWanted();
    }

    @Test
    void aFailedLoadIsRepeatedOnlyAfterAnotherPublication() {
        order(NEW, Phase.FAILED, 100, State.CONNECTED);
        now += 100 * Replacements.DOWNLOAD_RETRY_MILLIS;
        assertFailed("no luck. Fix the cause and publish it again");
        publishedAt = now;
        assertWanted();
    }

    @Test
    void aFailedDownloadIsRepeated() {
        order(NEW, Phase.FAILED, 50, State.CONNECTED);
        assertFailed("tries again");
        now += Replacements.DOWNLOAD_RETRY_MILLIS;
        assertWanted();
    }

    @Test
    void aLoadThatHangsFailsButALongDownloadDoesNot() {
        order(NEW, Phase.FETCHING, 0, State.CONNECTED);
        now += 100 * Replacements.MIN_LOAD_TIMEOUT_MILLIS;
        order(NEW, Phase.FETCHING, 99, State.CONNECTED);
        assertThat(order(NEW, Phase.LOADING, 100, State.CONNECTED)).first().isEqualTo(NEW.id());
        now += Replacements.MIN_LOAD_TIMEOUT_MILLIS + 1;
        order(NEW, Phase.LOADING, 100, State.CONNECTED);
        assertFailed("did not finish");
    }

    @Test
    void aLoadThatStopsItsWorkerTwiceFails() {
        order(NEW, Phase.LOADING, 100, State.CONNECTED);
        order(NEW, Phase.LOADING, 100, State.GONE);
        assertWanted();
        order(NEW, Phase.LOADING, 100, State.CONNECTED);
        order(NEW, Phase.LOADING, 100, State.GONE);
        assertFailed("stopped while loading");
    }

    @Test
    void aReplacementThatWouldShortenTheContextWaitsUntilThatIsAccepted() {
        PlacementController controller = decide(65_536);
        assertThat(controller.reasons().get(NEW.id()))
                .contains("instead of 65536", "sahkar models context m ");
        assertThat(decide(controller.shortContexts().firstEntry().getValue().tokens()).reasons())
                .isEmpty();
    }

    /** The worker has the memory for the old version, and the new one has larger KV entries. */
    private PlacementController decide(int contextTokens) {
        Manifest.Builder wire = Fixtures.manifest("m", 6).toBuilder().setContextLength(65_536);
        ModelManifest small = ManifestReader.read(wire.build().toByteArray());
        ModelManifest large =
                ManifestReader.read(
                        wire.setDigest(ByteString.fromHex(NEW.digest()))
                                .setKvBytesPerPositionPerBlock(
                                        8 * wire.getKvBytesPerPositionPerBlock())
                                .build()
                                .toByteArray());
        SortedMap<String, ModelRecord> models = new TreeMap<>();
        models.put(small.id(), model(small).withContextTokens(contextTokens));
        models.put(
                large.id(), model(large).withPinned(false).withPhase(PublicationPhase.REPLACING));
        long memory = Footprints.of(small).memoryBytes(ALL, 65_536, KvMode.LEGACY);
        PoolState state =
                PoolStateFixture.of(
                        Policy.DEFAULT,
                        new TreeMap<>(Map.of("a", Fixtures.worker("a", memory, 1L << 30))),
                        models,
                        Placement.EMPTY,
                        new TreeMap<>(),
                        List.of());
        WorkerPresence worker =
                WorkerPresenceFixture.of("a", State.CONNECTED, now, List.of(), 0, Map.of());
        PlacementController controller = new PlacementController(new TreeMap<>(), Assertions::fail);
        for (int second = 0; second < 3; second++) {
            var _ =
                    controller.decide(
                            PlacementSnapshotFixture.of(
                                    state,
                                    new TreeMap<>(Map.of("a", worker)),
                                    new TreeSet<>(),
                                    true,
                                    now + 1000L * second));
        }
        return controller;
    }
}
