package coop.sahkar.deploy.powercut;

import static coop.sahkar.deploy.powercut.StraceParser.acknowledge;
import static coop.sahkar.testing.TestDefaults.TIME;
import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.base.datafolder.CaBootstrap;
import coop.sahkar.donor.Controls;
import coop.sahkar.model.store.disk.Pieces;
import coop.sahkar.model.store.disk.ShardLayout;
import coop.sahkar.model.store.disk.StoredFile;
import coop.sahkar.model.store.disk.StoredKey;
import coop.sahkar.model.store.disk.TensorStore;
import coop.sahkar.model.store.fetch.PieceFetcher;
import coop.sahkar.model.store.piece.Cancellation;
import coop.sahkar.model.store.piece.FakeSource;
import coop.sahkar.model.store.piece.FetchPolicy;
import coop.sahkar.model.store.piece.FetchProgress;
import coop.sahkar.proto.Span;
import coop.sahkar.proto.tls.CertificateAuthority;
import coop.sahkar.proto.tls.IdentityException;
import coop.sahkar.proto.tls.NodeFolder;
import coop.sahkar.proto.tls.NodeName;
import coop.sahkar.proto.tls.Role;
import coop.sahkar.worker.agent.config.WorkerIdentity;
import coop.sahkar.worker.agent.control.KnownCoordinators;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.SecureRandom;
import java.time.Instant;
import java.util.Arrays;
import java.util.Collections;
import java.util.HexFormat;
import java.util.List;
import java.util.stream.IntStream;

/**
 * What a worker writes, through the classes with which it starts: its id, keys, certificates,
 * addresses, settings and shards. Each round replaces the files, and moves the shard by two layers
 * on a disk that has no room for both.
 */
final class WorkerWrites {
    private static final int ROUNDS = 3;
    private static final int LAYER_BYTES = 12_000;
    private static final int SHARD_LAYERS = 6;
    private static final int MOVED_LAYERS = 2;
    private static final String SETTINGS = "settings";
    private static final String SHARD = "shard";
    private static final Pieces.File MODEL =
            Pieces.file(
                    1,
                    IntStream.generate(() -> LAYER_BYTES)
                            .limit(SHARD_LAYERS + ROUNDS * MOVED_LAYERS)
                            .toArray());

    private WorkerWrites() {}

    static void run(Path root) throws Exception {
        Path data = root.resolve("worker");
        CertificateAuthority authority =
                CertificateAuthority.create("coop", TIME.unixMillis(), new SecureRandom());
        for (int round = 1; round <= ROUNDS; round++) {
            try (WorkerIdentity identity = WorkerIdentity.open(data, null, new SecureRandom())) {
                acknowledge(root, identity.workerId());
                NodeFolder tls = NodeFolder.in(data);
                acknowledge(root, publicKey(tls));
                List<String> addresses = Collections.nCopies(round, "pool.invalid:7311");
                NodeName name = new NodeName("coop", Role.WORKER, identity.workerId(), round);
                tls.keep(
                        CaBootstrap.issue(authority, name, List.of(), TIME.unixMillis()),
                        addresses);
                tls.addRevoked(List.of((long) round));
                Controls.NONE.withPauseUntil(Instant.ofEpochSecond(round)).write(data);
                KnownCoordinators.load(data).save(addresses);
                acknowledge(root, SETTINGS);
                obtainShard(data, round);
                acknowledge(root, SHARD);
            }
        }
    }

    static void check(Path root, List<String> acknowledged) throws Exception {
        Path data = root.resolve("worker");
        int round = Collections.frequency(acknowledged, SETTINGS);
        int shards = Collections.frequency(acknowledged, SHARD);
        try (WorkerIdentity identity = WorkerIdentity.open(data, null, new SecureRandom())) {
            NodeFolder tls = NodeFolder.in(data);
            assertThat(acknowledged)
                    .isSubsetOf(identity.workerId(), publicKey(tls), SETTINGS, SHARD);
            tls.addRevoked(List.of());
            List<Number> storedRounds =
                    List.of(
                            tls.credentials().map(saved -> saved.name().enrolment()).orElse(0L),
                            tls.coordinators().size(),
                            Controls.read(data)
                                    .orElse(Controls.NONE)
                                    .pausedUntil()
                                    .getEpochSecond(),
                            KnownCoordinators.load(data).all().size());
            assertThat(storedRounds).extracting(Number::intValue).isSubsetOf(round, round + 1);
            int missingLayers = shards == 0 ? SHARD_LAYERS : (round - shards) * MOVED_LAYERS;
            assertThat(obtainShard(data, Math.max(1, round)))
                    .as("downloaded bytes")
                    .isLessThanOrEqualTo((long) missingLayers * LAYER_BYTES);
        }
    }

    /** Returns how many bytes were downloaded. */
    private static long obtainShard(Path data, int round) throws Exception {
        int first = round * MOVED_LAYERS;
        ShardLayout layout =
                new Pieces.File(MODEL.bytes(), MODEL.pieces().subList(first, first + SHARD_LAYERS))
                        .layout();
        TensorStore store =
                TensorStore.open(data.resolve("shards"), (SHARD_LAYERS + 2) * LAYER_BYTES, TIME);
        FakeSource source = new FakeSource("hub", MODEL.bytes());
        try (PieceFetcher fetcher =
                        new PieceFetcher(
                                Pieces.MODEL,
                                List.of(source),
                                FetchPolicy.builder().build(),
                                TIME);
                StoredFile shard =
                        store.obtain(
                                StoredKey.shard(
                                        Pieces.MODEL, new Span(first, first + SHARD_LAYERS)),
                                layout,
                                fetcher,
                                FetchProgress.NONE,
                                new Cancellation())) {
            assertThat(Arrays.mismatch(Files.readAllBytes(shard.path()), MODEL.assembled(layout)))
                    .as("the first wrong byte")
                    .isNegative();
        }
        return source.bytesSent.get();
    }

    private static String publicKey(NodeFolder tls) throws IdentityException {
        return HexFormat.of().formatHex(tls.key().open());
    }
}
