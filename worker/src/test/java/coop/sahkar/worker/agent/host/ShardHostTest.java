package coop.sahkar.worker.agent.host;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import com.sun.net.httpserver.HttpServer;
import coop.sahkar.base.Backoff;
import coop.sahkar.model.architecture.Architecture;
import coop.sahkar.model.gguf.GgufFile;
import coop.sahkar.model.gguf.ProgressListener;
import coop.sahkar.model.gguf.TensorType;
import coop.sahkar.model.manifest.GgufManifest;
import coop.sahkar.model.manifest.ManifestBuilder;
import coop.sahkar.model.manifest.ModelSizes;
import coop.sahkar.model.manifest.Projector;
import coop.sahkar.model.manifest.TensorEntry;
import coop.sahkar.model.store.ShardStore;
import coop.sahkar.model.store.disk.TensorStore;
import coop.sahkar.model.store.disk.WriteBudget;
import coop.sahkar.model.store.piece.FetchPolicy;
import coop.sahkar.model.store.piece.ShardKey;
import coop.sahkar.model.store.piece.StoreException;
import coop.sahkar.model.synthetic.RandomModel;
import coop.sahkar.proto.PoolClock;
import coop.sahkar.proto.RouteStage;
import coop.sahkar.proto.Sha256;
import coop.sahkar.proto.Span;
import coop.sahkar.proto.memory.KvMode;
import coop.sahkar.proto.memory.ModelFootprint;
import coop.sahkar.proto.tls.Transport;
import coop.sahkar.testing.ManualTime;
import coop.sahkar.testing.TestDefaults;
import coop.sahkar.worker.agent.reconcile.DesiredDraft;
import coop.sahkar.worker.agent.reconcile.DesiredShard;
import coop.sahkar.worker.agent.reconcile.DesiredState;
import coop.sahkar.worker.agent.reconcile.ShardPhase;
import coop.sahkar.worker.agent.reconcile.ShardStatus;
import coop.sahkar.worker.engine.RecordingSink;
import coop.sahkar.worker.head.RouteProvider;
import coop.sahkar.worker.headservice.HeadHost;
import coop.sahkar.worker.llama.binding.StageOptions;
import coop.sahkar.worker.relay.TunneledSources;
import coop.sahkar.worker.ring.RingOptions;
import coop.sahkar.worker.ring.SessionDirectory;
import coop.sahkar.worker.stage.Routes;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.MessageDigest;
import java.time.Duration;
import java.util.Arrays;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.Random;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.atomic.AtomicReference;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class ShardHostTest {
    private static final int CELLS = 512;

    private static HttpServer web;
    private static GgufManifest textModel;
    private static String fileSha256;

    @TempDir Path directory;

    private final ManualTime time = new ManualTime(ManualTime.START, TestDefaults.TIMEOUT_FACTOR);
    private final AtomicInteger changes = new AtomicInteger();
    private final AtomicInteger restarts = new AtomicInteger();
    private final AtomicLong downloadedBytes = new AtomicLong();
    private final HostedHeads heads = new HostedHeads();
    private final StubStageLoader loader = new StubStageLoader();
    private final SessionDirectory sessionDirectory =
            new SessionDirectory(RingOptions.defaults("w"), _ -> null, PoolClock.from(time));
    private volatile boolean noManifest;

    private GgufManifest manifest;
    private ShardHost host;
    private final AtomicReference<LoadCrashes> crashes = new AtomicReference<>();
    private final AtomicReference<TensorStore> files = new AtomicReference<>();
    private long diskBytes = 1L << 30;

    @BeforeAll
    static void serveModel(@TempDir Path shared) throws Exception {
        Path path = shared.resolve("model.gguf");
        RandomModel.small(Architecture.of("glm4moe"), TensorType.Q8_0, 4)
                .write(path, ProgressListener.NONE);
        try (GgufFile file = GgufFile.open(path)) {
            textModel = ManifestBuilder.build(file, "random", 2, ProgressListener.NONE);
        }
        web = serve(Files.readAllBytes(path));
        MessageDigest digest = Sha256.newDigest();
        digest.update(Files.readAllBytes(path));
        fileSha256 = Sha256.hex(digest);
    }

    @AfterAll
    static void stopServing() {
        web.stop(0);
    }

    @BeforeEach
    void start() throws IOException {
        manifest = textModel;
        host = host(1L << 30);
    }

    @AfterEach
    void stop() {
        loader.mayFree.complete(null);
        host.close();
        time.close();
    }

    private static HttpServer serve(byte[] file) throws IOException {
        HttpServer server =
                HttpServer.create(new InetSocketAddress(InetAddress.getLoopbackAddress(), 0), 0);
        server.createContext(
                "/model.gguf",
                exchange -> {
                    String[] range =
                            exchange.getRequestHeaders()
                                    .getFirst("Range")
                                    .substring(6)
                                    .split("-", 2);
                    int from = Integer.parseInt(range[0]);
                    int to = Integer.parseInt(range[1]) + 1;
                    exchange.getResponseHeaders()
                            .set("Content-Range", "bytes %d-%d/*".formatted(from, to - 1));
                    // On a reused connection, Nagle's algorithm delays each response by 40 ms.
                    exchange.getResponseHeaders().set("Connection", "close");
                    try (exchange) {
                        exchange.sendResponseHeaders(206, to - from);
                        exchange.getResponseBody().write(file, from, to - from);
                    }
                });
        server.start();
        return server;
    }

    private ShardHost host(long lentBytes) throws IOException {
        HostOptions options =
                new HostOptions(
                        lentBytes,
                        () -> 0,
                        1,
                        4,
                        true,
                        true,
                        Optional.empty(),
                        1000,
                        new Backoff(1000, 1000));
        LoadCrashes remembered = new LoadCrashes(directory, () -> "CPU", time);
        crashes.set(remembered);
        files.set(TensorStore.open(directory.resolve("store"), diskBytes, time));
        ShardStore store =
                new ShardStore(
                        files(),
                        FetchPolicy.DEFAULT,
                        Transport.OPEN,
                        downloadedBytes::addAndGet,
                        time);
        ShardHost created =
                new ShardHost(
                        options,
                        new HostPorts(
                                loader,
                                (_, _) -> {},
                                new WorkerCache(directory, 0, 0, new WriteBudget(), time),
                                sessionDirectory,
                                heads,
                                RouteProvider.NONE,
                                changes::incrementAndGet,
                                restarts::incrementAndGet),
                        new ShardFetcher(
                                options,
                                this::manifest,
                                store,
                                new LoadTests(List.of(), directory, directory, 1),
                                remembered,
                                sources -> new TunneledSources(sources, List.of())),
                        time,
                        new Random(1));
        created.start();
        return created;
    }

    private GgufManifest manifest(String modelId) throws StoreException {
        if (noManifest) {
            throw new StoreException("nobody has the manifest");
        }
        return manifest;
    }

    private TensorStore files() {
        return Objects.requireNonNull(files.get());
    }

    private Optional<HeadHost.HeadModel> head(int end) {
        return heads.find(manifest.id(), new Span(0, end));
    }

    private ShardKey key(int first, int end) {
        return new ShardKey(manifest.id(), new Span(first, end));
    }

    private List<String> sources() {
        return List.of("http://127.0.0.1:" + web.getAddress().getPort() + "/model.gguf");
    }

    private DesiredState want(long generation, ShardKey... keys) {
        return new DesiredState(
                generation,
                Arrays.stream(keys).map(key -> new DesiredShard(key, CELLS, sources())).toList());
    }

    /** Assigns the model itself as the draft model of each shard. */
    private DesiredState withDraftModel(DesiredState desired) {
        DesiredDraft draft = new DesiredDraft(manifest.id(), sources());
        return new DesiredState(
                desired.generation(),
                desired.shards().stream()
                        .map(shard ->
                                new DesiredShard(shard.key(), CELLS, shard.sources(), draft, false))
                        .toList());
    }

    private void awaitPhases(ShardPhase... phases) {
        await().untilAsserted(() ->
                assertThat(host.shards()).extracting(ShardStatus::phase).containsExactly(phases));
    }

    @Test
    void aTailGetsTheMtpBlockOnlyIfItWasPlannedAndIsNotOnDiskWithout() throws IOException {
        host.assign(want(1, key(4, 6)));
        awaitPhases(ShardPhase.SERVING);
        assertThat(lastShardHasMtp()).isFalse();
        host.close();

        host = host(1L << 30);
        // Without sources, only the shard on disk can serve.
        host.assign(
                new DesiredState(
                        2, List.of(new DesiredShard(key(4, 6), CELLS, List.of(), null, true))));
        awaitPhases(ShardPhase.SERVING);
        assertThat(lastShardHasMtp()).isFalse();
        host.close();

        host = host(1L << 30);
        host.assign(
                new DesiredState(
                        3, List.of(new DesiredShard(key(5, 6), CELLS, sources(), null, true))));
        awaitPhases(ShardPhase.SERVING);
        assertThat(lastShardHasMtp()).isTrue();
    }

    @Test
    void aUsedShardFailsWhenItsProbeChangesAndAReloadDoesNotHideThat() throws Exception {
        host.assign(want(1, key(0, 2)));
        awaitPhases(ShardPhase.SERVING);
        loader.probeValue = 2;
        time.advance(Duration.ofMinutes(10));
        assertThat(loader.probes).as("an idle shard is tested only when it loads").hasValue(1);

        startGeneration();
        await("a test, its confirmation and two reloads")
                .until(() -> {
                    time.advance(Duration.ofSeconds(1));
                    return loader.probes.get() > 4;
                });
        assertThat(host.selfTestFailure())
                .isEqualTo(
                        "a self-test against its earlier results found a difference of 50 % in layer 0 of random");
        assertThat(loader.loaded).hasSize(1);

        loader.probeValue = 1;
        await().until(() -> {
            time.advance(Duration.ofSeconds(1));
            return !host.servingShards().isEmpty();
        });
        assertThat(host.selfTestFailure()).isEmpty();
    }

    @Test
    void aDueSelfTestWaitsForARunningRequestButNotForEver() throws Exception {
        host.assign(want(1, key(0, 2)));
        awaitPhases(ShardPhase.SERVING);
        time.advance(Duration.ofMinutes(10));
        long startMillis = time.monotonicMillis();

        startGeneration();
        await().until(() -> {
            time.advance(Duration.ofSeconds(1));
            return loader.probes.get() > 1;
        });

        assertThat(time.monotonicMillis() - startMillis).isGreaterThanOrEqualTo(120_000);
    }

    private void startGeneration() throws Exception {
        List<RouteStage> route =
                List.of(
                        new RouteStage("w", "w.test:1", new Span(0, 2)),
                        new RouteStage(
                                "tail",
                                "tail.test:1",
                                new Span(2, Routes.even(1).getFirst().span().end())));
        head(2).orElseThrow()
                .start(
                        Routes.start(
                                Routes.ticket(1, 1, route, 64),
                                1,
                                new int[] {1, 2, 1},
                                8,
                                new RecordingSink()));
    }

    private boolean lastShardHasMtp() throws IOException {
        try (GgufFile shard = GgufFile.open(loader.loaded.getLast())) {
            return shard.tensors().stream().anyMatch(tensor -> tensor.name().contains(".nextn."));
        }
    }

    @Test
    void fetchesLoadsAndServesWhatIsAssigned() {
        host.assign(want(3, key(0, 2), key(2, 4)));
        awaitPhases(ShardPhase.SERVING, ShardPhase.SERVING);
        assertThat(head(2)).isPresent();
        assertThat(head(4)).isEmpty();
        assertThat(host.generation()).isEqualTo(3);
        assertThat(host.shards())
                .allSatisfy(shard -> {
                    assertThat(shard.bytesDone()).isEqualTo(shard.bytesTotal()).isPositive();
                    assertThat(shard.toReport().getKvCells()).isEqualTo(CELLS);
                });
        assertThat(changes.get()).isGreaterThan(3);
    }

    /** Serves a head and a tail of a model whose own file stands in for its projector. */
    private void serveWithProjector(String path) throws IOException {
        manifest =
                ManifestBuilder.addProjector(
                        textModel,
                        new Projector(textModel.fileBytes(), fileSha256, path, 0, false));
        host.assign(want(1, key(0, 2), key(2, 4)));
        awaitPhases(ShardPhase.SERVING, ShardPhase.SERVING);
        assertThat(head(2)).isPresent();
    }

    @Test
    void onlyTheHeadFetchesAndLoadsTheProjector() throws IOException {
        serveWithProjector("model.gguf");
        assertThat(loader.projectors)
                .singleElement()
                .satisfies(file -> assertThat(file).hasSize(textModel.fileBytes()));
        assertThat(host.shards()).extracting(ShardStatus::projectorProblem).containsOnly("");
    }

    @Test
    void aProjectorThatDoesNotLoadLeavesTextWorking() throws IOException {
        loader.projectorRefusal = "it is damaged";
        serveWithProjector("model.gguf");
        assertThat(host.shards().getFirst().toReport().getProjectorProblem())
                .isEqualTo("it is damaged");
    }

    @Test
    void aProjectorThatNoSourceHasLeavesTextWorking() throws IOException {
        serveWithProjector("missing.gguf");
        assertThat(host.shards().getFirst().projectorProblem()).contains("cannot be downloaded");
    }

    @Test
    void drainsAndDropsWhatIsNoLongerAssigned() {
        host.assign(want(1, key(0, 2)));
        awaitPhases(ShardPhase.SERVING);
        host.assign(want(2, key(2, 4)));
        awaitPhases(ShardPhase.SERVING);
        await().untilAsserted(
                        () -> assertThat(host.shards().getFirst().key()).isEqualTo(key(2, 4)));
        await().untilAsserted(() -> assertThat(loader.open).hasValue(1));
        assertThat(head(2)).isEmpty();
    }

    @Test
    void aLongBatchOutlastsTheDrainTimeout() throws Exception {
        CompletableFuture<Boolean> computing = new CompletableFuture<>();
        CompletableFuture<Boolean> mayFinish = new CompletableFuture<>();
        loader.onCompute =
                () -> {
                    computing.complete(true);
                    mayFinish.join();
                };
        host.assign(want(1, key(0, 2)));
        awaitPhases(ShardPhase.SERVING);

        try {
            startGeneration();
            await().until(computing::isDone);
            host.assign(want(2));
            awaitPhases(ShardPhase.DRAINING);
            time.advance(Duration.ofSeconds(3));
            assertThat(host.shards())
                    .extracting(ShardStatus::phase)
                    .containsExactly(ShardPhase.DRAINING);
        } finally {
            mayFinish.complete(true);
        }
    }

    @Test
    void aStageWithoutProgressFailsAndThenEndsTheProcess() throws Exception {
        CompletableFuture<Boolean> computing = new CompletableFuture<>();
        CompletableFuture<Boolean> mayFinish = new CompletableFuture<>();
        loader.onCompute =
                () -> {
                    computing.complete(true);
                    mayFinish.join();
                };
        host.assign(want(1, key(0, 2)));
        awaitPhases(ShardPhase.SERVING);
        try {
            startGeneration();
            await().until(computing::isDone);
            time.advance(ShardHost.MAX_OVERDUE);
            assertThat(host.shards())
                    .extracting(ShardStatus::phase)
                    .containsExactly(ShardPhase.SERVING);

            advanceUntil(() -> host.shards().getFirst().failure().contains("no progress"));
            assertThat(restarts).hasValue(0);
            advanceUntil(() -> restarts.get() == 1);
        } finally {
            mayFinish.complete(true);
        }

        advanceUntil(() -> loader.loaded.size() == 2);
        awaitPhases(ShardPhase.SERVING);
    }

    private void advanceUntil(Callable<Boolean> condition) {
        await().until(() -> {
            time.advance(ShardHost.MAX_OVERDUE.dividedBy(2));
            return condition.call();
        });
    }

    @Test
    void aLoadThatCrashedIsRepeatedWithSaferSettingsAndThenRefused() throws IOException {
        loader.onLoad =
                () ->
                        Objects.requireNonNull(crashes.get())
                                .onAbort("/build/ggml/src/ggml-impl.h:330: fatal error\n");
        for (int start = 0; start < 2; start++) {
            host.assign(want(1, key(0, 2)));
            awaitPhases(ShardPhase.SERVING);
            host.close();
            host = host(1L << 30);
        }
        host.assign(want(1, key(0, 2)));
        awaitPhases(ShardPhase.FAILED);

        assertThat(loader.kvTypes)
                .containsExactly(StageOptions.KvType.F16, StageOptions.KvType.F16_NO_FLASH);
        assertThat(host.shards().getFirst().failure()).contains("(ggml-impl.h:330: fatal error)");
    }

    @Test
    void distinguishesTwoHeadsOfOneModel() {
        host.assign(want(1, key(0, 2), key(0, 3)));
        awaitPhases(ShardPhase.SERVING, ShardPhase.SERVING);
        assertThat(head(2)).isPresent().isNotEqualTo(head(3));
        assertThat(head(3)).isPresent();
        host.assign(want(2, key(0, 2)));
        await().until(() -> head(3).isEmpty());
        assertThat(head(2)).isPresent();
    }

    @Test
    void ignoresAnAssignmentOfAnOlderGeneration() {
        host.assign(want(5, key(0, 2)));
        awaitPhases(ShardPhase.SERVING);
        host.assign(want(4));
        host.assign(want(5, key(0, 2), key(2, 3)));
        awaitPhases(ShardPhase.SERVING, ShardPhase.SERVING);
        assertThat(host.generation()).isEqualTo(5);
        assertThat(loader.loaded).hasSize(2);
    }

    @Test
    void reportsWhyAShardFailedAndRetriesAfterABackoff() {
        loader.refusal = "llama.cpp has a headache";
        host.assign(want(1, key(2, 3)));
        awaitPhases(ShardPhase.FAILED);
        assertThat(host.shards().getFirst().failure()).isEqualTo("llama.cpp has a headache");
        loader.refusal = "";
        time.advance(Duration.ofMillis(499)); // the backoff is 500 to 1000 ms
        assertThat(host.shards().getFirst().phase()).isEqualTo(ShardPhase.FAILED);
        assertThat(loader.loaded).hasSize(1);
        time.advance(Duration.ofMillis(501));
        awaitPhases(ShardPhase.SERVING);
        assertThat(host.shards().getFirst().failure()).isEmpty();
    }

    @Test
    void failsWhenTheManifestIsUnavailable() {
        noManifest = true;
        host.assign(want(1, key(2, 3)));
        awaitPhases(ShardPhase.FAILED);
        assertThat(host.shards().getFirst().failure()).contains("nobody has the manifest");
        noManifest = false;
        time.advance(Duration.ofSeconds(1));
        awaitPhases(ShardPhase.SERVING);
    }

    @Test
    void neverTakesMoreMemoryThanIsLent() throws Exception {
        host.close();
        host = host(10_000_000);
        host.assign(want(1, key(2, 3)));
        awaitPhases(ShardPhase.FAILED);
        assertThat(host.shards().getFirst().failure()).contains("9.5 MiB lent");
        assertThat(loader.loaded).isEmpty();
    }

    @Test
    void unloadsAllShardsWhenLeaving() {
        host.assign(want(1, key(0, 2), key(2, 4)));
        awaitPhases(ShardPhase.SERVING, ShardPhase.SERVING);
        host.leave();
        host.unassignAll();
        await().until(() -> host.awaitEmpty(0));
        assertThat(host.shards()).isEmpty();
        assertThat(loader.open).hasValue(0);
    }

    @Test
    void closingTheHostClosesItsShards() {
        host.assign(want(1, key(0, 2)));
        awaitPhases(ShardPhase.SERVING);
        host.close();
        assertThat(loader.open).hasValue(0);
        assertThat(head(2)).isEmpty();
    }

    @Test
    void runsADraftModelWithAHeadWhileItIsAssigned() {
        host.assign(withDraftModel(want(1, key(0, 2))));
        await().untilAsserted(() ->
                assertThat(host.shards().getFirst().draftModel()).isEqualTo(manifest.id()));
        assertThat(host.shards().getFirst().draftProblem()).isEmpty();
        assertThat(loader.open).hasValue(2);
        host.assign(want(2, key(0, 2)));
        await().until(() -> loader.open.get() == 1);
        assertThat(host.shards().getFirst().draftModel()).isEmpty();
    }

    @Test
    void aDraftModelIsEvictedForAShard() throws Exception {
        host.close();
        ModelFootprint sizes = ModelSizes.of(manifest).footprint().withoutMtp();
        long head = sizes.memoryBytes(new Span(0, 2), CELLS, KvMode.F16);
        long whole = sizes.memoryBytes(new Span(0, manifest.blockCount()), CELLS, KvMode.F16);
        host = host(head + whole);
        host.assign(withDraftModel(want(1, key(0, 2))));
        await().until(() -> loader.open.get() == 2);
        loader.mayFree = new CompletableFuture<>();
        host.assign(withDraftModel(want(2, key(0, 2), key(2, 4))));
        await().until(() -> host.shards().getFirst().draftProblem().contains("lend more"));
        assertThat(host.shards().getLast().phase())
                .as("while the draft model is still in memory")
                .isEqualTo(ShardPhase.FETCHED);
        loader.mayFree.complete(null);
        awaitPhases(ShardPhase.SERVING, ShardPhase.SERVING);
        await().untilAsserted(() ->
                assertThat(host.shards().getFirst().draftProblem()).contains("lend more"));
        await().until(() -> loader.open.get() == 2);
        host.assign(withDraftModel(want(3, key(0, 2))));
        await().until(() -> !host.shards().getFirst().draftModel().isEmpty());
    }

    @Test
    void aDraftModelThatFailsToLoadIsRetried() {
        host.assign(want(1, key(0, 2)));
        awaitPhases(ShardPhase.SERVING);
        loader.refusal = "no such thing";
        host.assign(withDraftModel(want(2, key(0, 2))));
        await().untilAsserted(() ->
                assertThat(host.shards().getFirst().draftProblem()).contains("no such thing"));
        assertThat(host.shards().getFirst().phase()).isEqualTo(ShardPhase.SERVING);
        loader.refusal = "";
        time.advance(Duration.ofMillis(59_999));
        assertThat(host.shards().getFirst().draftProblem()).contains("no such thing");
        time.advance(Duration.ofMillis(1));
        await().until(() -> !host.shards().getFirst().draftModel().isEmpty());
    }

    @Test
    void aFailedDraftModelFreesItsWeightsBeforeTheRetry() {
        host.assign(want(1, key(0, 2)));
        awaitPhases(ShardPhase.SERVING);
        loader.maxSequences = 1;
        host.assign(withDraftModel(want(2, key(0, 2))));
        await().until(() -> host.shards().getFirst().draftProblem().contains("has no memory"));
        await().untilAsserted(() -> assertThat(loader.open).hasValue(1));
    }

    private void prefetch(String coordinator, List<String> sources, ShardKey... keys) {
        host.prefetch(
                coordinator,
                Optional.of(
                        Arrays.stream(keys)
                                .map(key -> new DesiredShard(key, 0, sources))
                                .toList()));
    }

    @Test
    void aPrefetchedShardIsNotLoadedUntilItIsAssignedAndThenNeedsNoDownload() {
        host.assign(want(1, key(0, 2)));
        prefetch("a", sources(), key(2, 4));
        await().until(() -> files().shards().contains(key(2, 4)));
        awaitPhases(ShardPhase.SERVING);
        assertThat(loader.loaded).hasSize(1);
        await().untilAsserted(() ->
                assertThat(host.prefetches())
                        .singleElement()
                        .satisfies(shard ->
                                assertThat(shard.bytesDone())
                                        .isEqualTo(shard.bytesTotal())
                                        .isPositive()));

        long before = downloadedBytes.get();
        host.assign(want(2, key(0, 2), key(2, 4)));
        awaitPhases(ShardPhase.SERVING, ShardPhase.SERVING);
        assertThat(host.prefetches()).isEmpty();
        assertThat(downloadedBytes).hasValue(before);
    }

    @Test
    void aFailedPrefetchIsReportedAndRetriedWithTheNewLeadersSources() {
        prefetch("a", List.of(), key(2, 4));
        await().until(() ->
                host.prefetches().stream().anyMatch(shard -> shard.phase() == ShardPhase.FAILED));
        assertThat(host.shards()).isEmpty();

        host.prefetch("a", Optional.empty());
        host.assign(want(2));
        await().until(() -> host.generation() == 2);
        assertThat(host.prefetches())
                .as("between two leaders")
                .singleElement()
                .satisfies(shard -> assertThat(shard.failure()).contains("no source"));

        prefetch("b", sources(), key(2, 4));
        host.prefetch("c", Optional.empty());
        host.assign(want(3));
        await().until(() -> host.generation() == 3);
        time.advance(Duration.ofMillis(1250));
        await().until(() -> files().shards().contains(key(2, 4)));
    }

    @Test
    void aMovedBoundaryFetchesOnlyTheMovedLayerOnADiskForOneShard() throws IOException {
        host.assign(want(1, key(1, 4)));
        awaitPhases(ShardPhase.SERVING);
        host.close();
        diskBytes = files().usedBytes() * 7 / 5;
        host = host(1L << 30);
        host.assign(want(1, key(1, 4)));
        awaitPhases(ShardPhase.SERVING);
        downloadedBytes.set(0);

        host.assign(want(2, key(2, 5)));
        await().until(() -> {
            time.advance(Duration.ofMillis(100));
            assertThat(host.shards()).extracting(ShardStatus::failure).allMatch(String::isEmpty);
            return files().shards().equals(List.of(key(2, 5)));
        });
        awaitPhases(ShardPhase.SERVING);
        assertThat(downloadedBytes)
                .hasValue(
                        manifest.tensors().stream()
                                .filter(tensor -> tensor.name().startsWith("blk.4."))
                                .mapToLong(TensorEntry::bytes)
                                .sum());
    }

    @Test
    void damageToALoadedShardIsFoundAndRepaired() throws IOException {
        host.assign(want(1, key(2, 4)));
        awaitPhases(ShardPhase.SERVING);
        Path path = loader.loaded.getLast();
        byte[] intact = Files.readAllBytes(path);
        byte[] damaged = intact.clone();
        damaged[damaged.length / 2] ^= 1;
        Files.write(path, damaged);

        time.advance(Duration.ofMinutes(10));
        await().until(() -> host.shards().getFirst().failure().contains("damaged"));
        await().until(() -> {
            time.advance(Duration.ofSeconds(1));
            return loader.loaded.size() == 2;
        });
        assertThat(path).hasBinaryContent(intact);
    }
}
