package coop.sahkar.model.store.disk;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import coop.sahkar.model.store.fetch.LocalSource;
import coop.sahkar.model.store.fetch.PieceFetcher;
import coop.sahkar.model.store.piece.Cancellation;
import coop.sahkar.model.store.piece.FakeSource;
import coop.sahkar.model.store.piece.FetchPolicy;
import coop.sahkar.model.store.piece.FetchProgress;
import coop.sahkar.model.store.piece.ShardKey;
import coop.sahkar.model.store.piece.Source;
import coop.sahkar.model.store.piece.StoreException;
import coop.sahkar.proto.ByteSizes;
import coop.sahkar.proto.Span;
import coop.sahkar.testing.TestDefaults;
import java.io.IOException;
import java.io.RandomAccessFile;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.OptionalLong;
import java.util.concurrent.CancellationException;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

class TensorStoreTest {
    private static final FetchPolicy QUICK =
            FetchPolicy.builder()
                    .parallelism(3)
                    .maxFailuresPerSource(3)
                    .firstBackoffMillis(1)
                    .maxBackoffMillis(5)
                    .build();
    private static final StoredKey KEY = StoredKey.shard(Pieces.MODEL, new Span(0, 2));
    private static final long AMPLE = 1L << 30;

    @TempDir Path directory;

    private final Pieces.File file = Pieces.file(1, 40_000, 1, 0, 70_001, 30_000, 5_000);
    private final FakeSource source = new FakeSource("fake", file.bytes());

    private StoredFile obtain(TensorStore store) throws Exception {
        return obtain(store, KEY, file.layout(), source);
    }

    private static StoredFile obtain(
            TensorStore store, StoredKey key, ShardLayout layout, Source... sources)
            throws Exception {
        PieceFetcher fetcher =
                new PieceFetcher(key.modelId(), List.of(sources), QUICK, TestDefaults.TIME);
        return store.obtain(key, layout, fetcher, FetchProgress.NONE, new Cancellation());
    }

    private List<String> stored() throws IOException {
        try (var files = Files.list(directory.resolve(Pieces.MODEL))) {
            return files.map(Path::toString).toList();
        }
    }

    private long totalPieceBytes() {
        return file.layout().pieceBytes();
    }

    @Test
    void assemblesTheFileFromItsPiecesAtTheirPlaces() throws Exception {
        TensorStore store = TensorStore.open(directory, AMPLE, TestDefaults.TIME);
        try (StoredFile stored = obtain(store)) {
            assertThat(Files.readAllBytes(stored.path())).isEqualTo(file.assembled(file.layout()));
        }
        assertThat(source.bytesSent).hasValue(totalPieceBytes());
        assertThat(source.maxConcurrentReads.get()).isBetween(1, 3);
    }

    @Test
    void aDamagedIndexCostsNoDownload() throws Exception {
        obtain(TensorStore.open(directory, AMPLE, TestDefaults.TIME)).close();
        Path index = paths(KEY).pieces();
        byte[] intact = Files.readAllBytes(index);

        for (byte[] damaged :
                List.of(
                        new byte[0],
                        new byte[] {-1, -1},
                        Arrays.copyOf(intact, intact.length - 2))) {
            Files.write(index, damaged);
            obtain(TensorStore.open(directory, AMPLE, TestDefaults.TIME)).close();
            assertThat(index).hasBinaryContent(intact);
        }
        assertThat(source.bytesSent).hasValue(totalPieceBytes());
    }

    @Test
    void aRemovedModelIsDeletedOnceItIsNeitherInUseNorAssigned() throws Exception {
        TensorStore store = TensorStore.open(directory, AMPLE, TestDefaults.TIME);
        try (StoredFile inUse = obtain(store)) {
            store.delete(Pieces.MODEL);
            assertThat(inUse.path()).exists();
        }
        store.setWanted(store.shards(), List.of());
        store.delete(Pieces.MODEL);
        assertThat(store.bytesByModel()).containsEntry(Pieces.MODEL, file.layout().fileBytes());

        store.setWanted(List.of(), List.of());
        store.delete(Pieces.MODEL);

        assertThat(directory).isEmptyDirectory();
        assertThat(store.bytesByModel()).isEmpty();
        try (StoredFile again = obtain(store)) {
            assertThat(again.path()).exists();
        }
    }

    private void downloadProvisional(TensorStore store) throws Exception {
        ShardLayout real = file.layout();
        List<ShardLayout.PlacedPiece> pieces =
                real.pieces().stream()
                        .map(placed ->
                                new ShardLayout.PlacedPiece(
                                        placed.piece().provisional(), placed.position()))
                        .toList();
        ShardLayout layout = new ShardLayout(real.fileBytes(), real.literals(), pieces);
        StoredKey key =
                StoredKey.shard(
                        Pieces.MODEL.replaceFirst("@.*", "@" + "9".repeat(64)), new Span(0, 2));
        assertThatThrownBy(() -> obtain(store, key, layout, source))
                .hasMessageContaining("lacks checksums");
        PieceFetcher fetcher =
                new PieceFetcher(Pieces.MODEL, List.of(source), QUICK, TestDefaults.TIME);
        store.downloadProvisional(key, layout, fetcher, FetchProgress.NONE, new Cancellation());
        assertThat(store.shards()).isEmpty();
        assertThat(store.find(key.modelId(), pieces.getFirst().piece().name())).isEmpty();
    }

    @Test
    void aProvisionalDownloadSurvivesARestartAndMovesWithinTheSpaceOfOneFile() throws Exception {
        long oneFile = file.layout().fileBytes();
        downloadProvisional(TensorStore.open(directory, oneFile, TestDefaults.TIME));
        TensorStore store = TensorStore.open(directory, oneFile, TestDefaults.TIME);
        downloadProvisional(store);

        try (StoredFile stored = obtain(store)) {
            assertThat(Files.readAllBytes(stored.path())).isEqualTo(file.assembled(file.layout()));
        }
        assertThat(source.bytesSent).hasValue(totalPieceBytes());
        assertThat(store.usedBytes()).isEqualTo(oneFile);
    }

    @Test
    void aFileForChecksEvictsOnlyItsLikeAndGoesFirst() throws Exception {
        TensorStore store =
                TensorStore.open(directory, 2 * file.layout().fileBytes(), TestDefaults.TIME);
        obtain(store).close();
        for (int layer = 2; layer < 4; layer++) {
            obtain(
                            store,
                            StoredKey.forCheck(Pieces.MODEL, new Span(layer, layer + 1)),
                            file.layout(),
                            source)
                    .close();
        }
        assertThat(store.checkShards()).extracting(ShardKey::span).containsExactly(new Span(3, 4));
        obtain(store, StoredKey.shard(Pieces.MODEL, new Span(4, 6)), file.layout(), source).close();
        assertThat(store.checkShards()).isEmpty();
        assertThatThrownBy(() ->
                        obtain(
                                store,
                                StoredKey.forCheck(Pieces.MODEL, new Span(2, 3)),
                                file.layout(),
                                source))
                .hasMessageContaining("--disk");
        assertThat(store.shards()).hasSize(2);
    }

    @Test
    void aProvisionalDownloadEvictsNoVerifiedFile() throws Exception {
        TensorStore store =
                TensorStore.open(directory, file.layout().fileBytes(), TestDefaults.TIME);
        obtain(store).close();

        assertThatThrownBy(() -> downloadProvisional(store)).hasMessageContaining("--disk");
        assertThat(store.shards()).hasSize(1);
    }

    @Test
    void fetchesAgainWhatACleanupHasDeleted() throws Exception {
        Path shards = directory.resolve("shards");
        TensorStore store = TensorStore.open(shards, AMPLE, TestDefaults.TIME);
        obtain(store).close();
        try (var paths = Files.walk(shards)) {
            for (Path path : paths.toList().reversed()) {
                Files.delete(path);
            }
        }

        assertThat(store.shards()).isEmpty();
        assertThat(store.capacityBytes()).isGreaterThan(file.layout().fileBytes());
        try (StoredFile stored = obtain(store)) {
            assertThat(Files.readAllBytes(stored.path())).isEqualTo(file.assembled(file.layout()));
        }
    }

    @Test
    void resumesAfterAnInterruptionAndFetchesOnlyWhatIsMissing() throws Exception {
        Cancellation cancellation = new Cancellation();
        source.triggerAtBytes = totalPieceBytes() / 2;
        source.onTrigger = cancellation::cancel;
        PieceFetcher fetcher =
                new PieceFetcher(Pieces.MODEL, List.of(source), QUICK, TestDefaults.TIME);
        assertThatThrownBy(() ->
                        TensorStore.open(directory, AMPLE, TestDefaults.TIME)
                                .obtain(
                                        KEY,
                                        file.layout(),
                                        fetcher,
                                        FetchProgress.NONE,
                                        cancellation))
                .isInstanceOf(CancellationException.class);
        assertThat(stored()).noneMatch(name -> name.endsWith(".gguf"));
        source.triggerAtBytes = Long.MAX_VALUE;

        try (StoredFile stored = obtain(TensorStore.open(directory, AMPLE, TestDefaults.TIME))) {
            assertThat(Files.readAllBytes(stored.path())).isEqualTo(file.assembled(file.layout()));
        }
        assertThat(source.bytesSent.get()).isEqualTo(totalPieceBytes());
    }

    @Test
    void verifiesAPartialFileBeforeReusingIt() throws Exception {
        source.triggerAtBytes = totalPieceBytes() / 2;
        Cancellation cancellation = new Cancellation();
        source.onTrigger = cancellation::cancel;
        PieceFetcher fetcher =
                new PieceFetcher(Pieces.MODEL, List.of(source), QUICK, TestDefaults.TIME);
        assertThatThrownBy(() ->
                        TensorStore.open(directory, AMPLE, TestDefaults.TIME)
                                .obtain(
                                        KEY,
                                        file.layout(),
                                        fetcher,
                                        FetchProgress.NONE,
                                        cancellation))
                .isInstanceOf(CancellationException.class);
        source.triggerAtBytes = Long.MAX_VALUE;
        Path partial = directory.resolve(Pieces.MODEL).resolve(KEY.fileName() + ".partial");
        // Which pieces were complete at cancellation depends on thread timing.
        for (ShardLayout.PlacedPiece piece : file.layout().pieces()) {
            if (piece.piece().bytes() > 3) {
                damage(partial, piece.position() + 3);
            }
        }

        try (StoredFile stored = obtain(TensorStore.open(directory, AMPLE, TestDefaults.TIME))) {
            assertThat(Files.readAllBytes(stored.path())).isEqualTo(file.assembled(file.layout()));
        }
        assertThat(source.bytesSent.get()).isGreaterThan(totalPieceBytes());
    }

    @Test
    void reusesACompleteFileAfterARestart() throws Exception {
        obtain(TensorStore.open(directory, AMPLE, TestDefaults.TIME)).close();
        source.bytesSent.set(0);
        TensorStore again = TensorStore.open(directory, AMPLE, TestDefaults.TIME);
        assertThat(again.shards()).containsExactly(new ShardKey(Pieces.MODEL, new Span(0, 2)));
        assertThat(again.find(Pieces.MODEL, "t0"))
                .as("immediately available to other workers")
                .isPresent();
        obtain(again).close();
        assertThat(source.bytesSent).hasValue(0);
        assertThat(again.find(Pieces.MODEL, "t0")).isPresent();
    }

    @Test
    void verifiesAFileOfAnOlderReleaseOnceAndThenTrustsIt() throws Exception {
        obtain(TensorStore.open(directory, AMPLE, TestDefaults.TIME)).close();
        Files.delete(paths(KEY).stamp());
        assertThat(progressAfterRestart())
                .isSorted()
                .anyMatch(done -> done > 0 && done < totalPieceBytes())
                .endsWith(totalPieceBytes());
        assertThat(progressAfterRestart()).containsExactly(totalPieceBytes());
    }

    private StoredPaths paths(StoredKey key) {
        return StoredPaths.of(directory.resolve(key.modelId()), key.fileName());
    }

    private List<Long> progressAfterRestart() throws Exception {
        List<Long> seen = new ArrayList<>();
        PieceFetcher fetcher = new PieceFetcher(Pieces.MODEL, List.of(), QUICK, TestDefaults.TIME);
        TensorStore.open(directory, AMPLE, TestDefaults.TIME)
                .obtain(
                        KEY,
                        file.layout(),
                        fetcher,
                        (done, _) -> seen.add(done),
                        new Cancellation())
                .close();
        return seen;
    }

    @Test
    void offersNothingOfAFileThatIsNotComplete() throws Exception {
        Path path;
        try (StoredFile stored = obtain(TensorStore.open(directory, AMPLE, TestDefaults.TIME))) {
            path = stored.path();
        }
        Files.move(path, path.resolveSibling(path.getFileName() + ".partial"));
        TensorStore again = TensorStore.open(directory, AMPLE, TestDefaults.TIME);
        assertThat(again.shards()).isEmpty();
        assertThat(again.find(Pieces.MODEL, "t0")).isEmpty();
    }

    @Test
    void fetchesADamagedTensorAgainAndOnlyThatOne() throws Exception {
        Path path;
        try (StoredFile stored = obtain(TensorStore.open(directory, AMPLE, TestDefaults.TIME))) {
            path = stored.path();
        }
        ShardLayout.PlacedPiece damaged = file.layout().pieces().get(2);
        damage(path, damaged.position() + 10);
        source.bytesSent.set(0);
        try (StoredFile stored = obtain(TensorStore.open(directory, AMPLE, TestDefaults.TIME))) {
            assertThat(Files.readAllBytes(stored.path())).isEqualTo(file.assembled(file.layout()));
        }
        assertThat(source.bytesSent).hasValue(damaged.piece().bytes());
    }

    @Test
    void repairsADamagedHeaderAndATruncatedFileWithoutFetching() throws Exception {
        Path path;
        try (StoredFile stored = obtain(TensorStore.open(directory, AMPLE, TestDefaults.TIME))) {
            path = stored.path();
        }
        damage(path, 5);
        try (RandomAccessFile access = new RandomAccessFile(path.toFile(), "rw")) {
            access.setLength(access.length() - 50);
        }
        source.bytesSent.set(0);
        try (StoredFile stored = obtain(TensorStore.open(directory, AMPLE, TestDefaults.TIME))) {
            assertThat(Files.readAllBytes(stored.path())).isEqualTo(file.assembled(file.layout()));
        }
        assertThat(source.bytesSent).hasValue(0);
    }

    private static void damage(Path path, long position) throws IOException {
        try (RandomAccessFile access = new RandomAccessFile(path.toFile(), "rw")) {
            access.seek(position);
            int old = access.read();
            access.seek(position);
            access.write(old ^ 0x55);
        }
    }

    @Test
    void startsOverWhenTheLayoutHasChanged() throws Exception {
        obtain(TensorStore.open(directory, AMPLE, TestDefaults.TIME)).close();
        Pieces.File other = Pieces.file(2, 500, 700);
        FakeSource otherSource = new FakeSource("other", other.bytes());
        TensorStore store = TensorStore.open(directory, AMPLE, TestDefaults.TIME);
        try (StoredFile stored = obtain(store, KEY, other.layout(), otherSource)) {
            assertThat(Files.readAllBytes(stored.path()))
                    .isEqualTo(other.assembled(other.layout()));
        }
    }

    @Test
    void evictsTheLeastRecentlyUsedButNeverOneInUse() throws Exception {
        long one = file.layout().fileBytes();
        TensorStore store = TensorStore.open(directory, 2 * one + 10, TestDefaults.TIME);
        StoredKey second = StoredKey.shard(Pieces.MODEL, new Span(2, 4));
        StoredKey third = StoredKey.shard(Pieces.MODEL, new Span(4, 6));
        StoredFile held = obtain(store);
        Path secondPath;
        try (StoredFile stored = obtain(store, second, file.layout(), source)) {
            secondPath = stored.path();
        }
        obtain(store, third, file.layout(), source).close();
        assertThat(held.path()).exists();
        assertThat(secondPath).doesNotExist();
        assertThat(store.usedBytes()).isEqualTo(2 * one);
        held.close();
        obtain(store, second, file.layout(), source).close();
        assertThat(held.path()).doesNotExist();
    }

    @Test
    void evictsNothingForAFileThatCannotFit() throws Exception {
        long one = file.layout().fileBytes();
        TensorStore store = TensorStore.open(directory, one + 10, TestDefaults.TIME);
        StoredFile idle = obtain(store);
        idle.close();
        StoredKey second = StoredKey.shard(Pieces.MODEL, new Span(4, 6));
        ShardLayout tooLarge = new ShardLayout(2 * one, List.of(), file.layout().pieces());
        assertThatThrownBy(() -> obtain(store, second, tooLarge, source))
                .hasMessageContaining("--disk");
        assertThat(idle.path()).exists();
        assertThat(store.usedBytes()).isEqualTo(one);
    }

    @Test
    void neverEvictsTheLastCopyOfAShard() throws Exception {
        long one = file.layout().fileBytes();
        TensorStore store = TensorStore.open(directory, one + 10, TestDefaults.TIME);
        StoredFile last = obtain(store);
        last.close();
        Span span = KEY.shard().orElseThrow().span();
        store.setLastCopies(List.of(new ShardKey(Pieces.MODEL, span)));
        StoredKey second = StoredKey.shard(Pieces.MODEL, new Span(4, 6));
        assertThatThrownBy(() -> obtain(store, second, file.layout(), source))
                .hasMessageContaining("have no other copy");
        assertThat(last.path()).exists();
        store.setLastCopies(List.of());
        obtain(store, second, file.layout(), source).close();
        assertThat(last.path()).doesNotExist();
    }

    @Test
    void reportsItsCapacityRoundedDown() throws Exception {
        long lent = 1_000_000;
        assertThat(TensorStore.open(directory, lent, TestDefaults.TIME).capacityBytes())
                .isBetween(lent - lent / 8, lent);
        assertThat(TensorStore.open(directory, 1, TestDefaults.TIME).capacityBytes()).isPositive();
    }

    @Test
    void reportsAFullStoreAndKeepsShardsInUse() throws Exception {
        long one = file.layout().fileBytes();
        TensorStore store = TensorStore.open(directory, one + 10, TestDefaults.TIME);
        try (StoredFile held = obtain(store)) {
            StoredKey second = StoredKey.shard(Pieces.MODEL, new Span(2, 4));
            assertThatThrownBy(() -> obtain(store, second, file.layout(), source))
                    .isInstanceOf(StoreException.class)
                    .hasMessageContaining("needs %s of disk", ByteSizes.formatRoundedUp(one));
            assertThat(held.path()).exists();
            assertThat(store.usedBytes()).isEqualTo(one);
        }
    }

    @Test
    void reportsAFullDiskAndDeletesThePartialFile() throws Exception {
        TensorStore store =
                TensorStore.open(
                        directory,
                        AMPLE,
                        path -> new FullDisk(path, totalPieceBytes() / 2),
                        TestDefaults.TIME);
        assertThatThrownBy(() -> obtain(store))
                .isInstanceOf(StoreException.class)
                .hasMessageContaining("is full")
                .hasMessageContaining("Free some space");
        assertThat(stored()).isEmpty();
        try (StoredFile stored = obtain(TensorStore.open(directory, AMPLE, TestDefaults.TIME))) {
            assertThat(stored.path()).exists();
        }
    }

    @Test
    void servesEveryCallerOfOneShardFromOneFetch() throws Exception {
        TensorStore store = TensorStore.open(directory, AMPLE, TestDefaults.TIME);
        List<Future<StoredFile>> callers = new ArrayList<>();
        try (ExecutorService threads = Executors.newVirtualThreadPerTaskExecutor()) {
            for (int i = 0; i < 8; i++) {
                callers.add(threads.submit(() -> obtain(store)));
            }
        }
        for (Future<StoredFile> caller : callers) {
            caller.get().close();
        }
        assertThat(source.bytesSent).hasValue(totalPieceBytes());
    }

    @Test
    void copiesPiecesFromAnOverlappingLocalShard() throws Exception {
        TensorStore store = TensorStore.open(directory, AMPLE, TestDefaults.TIME);
        obtain(store).close();
        source.bytesSent.set(0);
        StoredKey wider = StoredKey.shard(Pieces.MODEL, new Span(0, 3));
        try (StoredFile stored =
                obtain(store, wider, file.layout(), new LocalSource(store), source)) {
            assertThat(Files.readAllBytes(stored.path())).isEqualTo(file.assembled(file.layout()));
        }
        assertThat(source.bytesSent).hasValue(0);
    }

    @Test
    void reportsProgressUpToTheWhole() throws Exception {
        TensorStore store = TensorStore.open(directory, AMPLE, TestDefaults.TIME);
        List<Long> seen = java.util.Collections.synchronizedList(new ArrayList<>());
        PieceFetcher fetcher =
                new PieceFetcher(Pieces.MODEL, List.of(source), QUICK, TestDefaults.TIME);
        store.obtain(
                        KEY,
                        file.layout(),
                        fetcher,
                        (done, total) -> {
                            assertThat(total).isEqualTo(totalPieceBytes());
                            seen.add(done);
                        },
                        new Cancellation())
                .close();
        assertThat(seen).hasSizeGreaterThan(10).last().isEqualTo(totalPieceBytes());
    }

    @Test
    void scrubbingFindsDamageThatLeftSizeAndTimesUnchanged() throws Exception {
        TensorStore store = TensorStore.open(directory, AMPLE, TestDefaults.TIME);
        obtain(store).close();
        ShardLayout.PlacedPiece damaged = file.layout().pieces().get(2);
        damage(paths(KEY).file(), damaged.position());
        FileStamp.of(paths(KEY).file())
                .save(paths(KEY), TestDefaults.TIME.now().minus(Duration.ofDays(2)));
        source.bytesSent.set(0);

        assertThat(store.scrub(KEY, Duration.ofDays(3), new Cancellation())).as("not due").isTrue();
        assertThat(store.scrub(KEY, Duration.ofDays(1), new Cancellation())).isFalse();
        obtain(store).close();
        assertThat(source.bytesSent).hasValue(damaged.piece().bytes());
        assertThat(store.scrub(KEY, Duration.ZERO, new Cancellation())).isTrue();
    }

    private static final int LAYER_BYTES = 10_000;
    private final Pieces.File layers =
            Pieces.file(3, IntStream.generate(() -> LAYER_BYTES).limit(14).toArray());
    private final FakeSource hub = new FakeSource("hub", layers.bytes());

    private static ShardKey shard(int first, int end) {
        return new ShardKey(Pieces.MODEL, new Span(first, end));
    }

    private void obtainLayers(
            TensorStore store,
            String modelId,
            Span span,
            FetchProgress progress,
            Cancellation cancellation)
            throws Exception {
        ShardLayout layout =
                new Pieces.File(layers.bytes(), layers.pieces().subList(span.first(), span.end()))
                        .layout();
        PieceFetcher fetcher =
                new PieceFetcher(
                        modelId, List.of(new LocalSource(store), hub), QUICK, TestDefaults.TIME);
        try (StoredFile stored =
                store.obtain(
                        StoredKey.shard(modelId, span), layout, fetcher, progress, cancellation)) {
            assertThat(stored.path()).hasBinaryContent(layers.assembled(layout));
        }
    }

    private void obtainLayers(TensorStore store, int first, int end) throws Exception {
        obtainLayers(
                store, Pieces.MODEL, new Span(first, end), FetchProgress.NONE, new Cancellation());
    }

    /** Starts to obtain a shard, and cancels that once it has this many layers. */
    private void abandon(TensorStore store, Span span, int afterLayers) {
        Cancellation cancellation = new Cancellation();
        FetchProgress progress =
                (done, _) -> {
                    if (done >= (long) afterLayers * LAYER_BYTES) {
                        cancellation.cancel();
                    }
                };
        assertThatThrownBy(() -> obtainLayers(store, Pieces.MODEL, span, progress, cancellation))
                .isInstanceOf(CancellationException.class);
    }

    @ParameterizedTest
    @CsvSource({"0, 10, 2", "4, 14, 2", "2, 13, 1", "3, 11, 0"})
    void aMovedBoundaryFetchesOnlyTheMovedLayersOnATightDisk(int first, int end, int moved)
            throws Exception {
        TensorStore store = TensorStore.open(directory, 12 * LAYER_BYTES, TestDefaults.TIME);
        obtainLayers(store, 2, 12);
        hub.bytesSent.set(0);
        obtainLayers(store, first, end);
        assertThat(hub.bytesSent).hasValue((long) moved * LAYER_BYTES);
        assertThat(store.shards()).containsExactly(shard(first, end));
        assertThat(stored()).noneMatch(name -> name.contains("blocks-2-12"));
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void anInterruptedMoveStaysWithinTheLimitAndResumes(boolean restart) throws Exception {
        TensorStore store = TensorStore.open(directory, 12 * LAYER_BYTES, TestDefaults.TIME);
        obtainLayers(store, 2, 12);
        hub.bytesSent.set(0);
        abandon(store, new Span(4, 14), 4);
        assertThat(Files.size(paths(StoredKey.shard(Pieces.MODEL, new Span(2, 12))).partial()))
                .isLessThan(5 * LAYER_BYTES);
        assertThat(store.shards()).isEmpty();

        obtainLayers(
                restart ? TensorStore.open(directory, 12 * LAYER_BYTES, TestDefaults.TIME) : store,
                4,
                14);
        assertThat(hub.bytesSent).hasValue(2 * LAYER_BYTES);
    }

    @Test
    void aMoveEvictsTheOldShardRatherThanAnOlderUnrelatedOne() throws Exception {
        TensorStore store = TensorStore.open(directory, 14 * LAYER_BYTES, TestDefaults.TIME);
        obtainLayers(store, 8, 14);
        obtainLayers(store, 0, 4);
        obtainLayers(store, 0, 5);
        assertThat(store.shards()).containsExactly(shard(0, 5), shard(8, 14));
    }

    @ParameterizedTest
    @ValueSource(ints = {12, 30})
    void anotherModelWithTheSameTensorsFetchesOnlyADamagedOne(int diskLayers) throws Exception {
        TensorStore store =
                TensorStore.open(directory, (long) diskLayers * LAYER_BYTES, TestDefaults.TIME);
        obtainLayers(store, 0, 10);
        damage(paths(StoredKey.shard(Pieces.MODEL, new Span(0, 10))).file(), LAYER_BYTES / 2);
        hub.bytesSent.set(0);
        obtainLayers(
                store,
                "other@" + "cd".repeat(32),
                new Span(0, 10),
                FetchProgress.NONE,
                new Cancellation());
        assertThat(hub.bytesSent).hasValue(LAYER_BYTES);
    }

    @Test
    void anAbandonedDownloadSuppliesAnOverlappingShardAndIsKept() throws Exception {
        TensorStore store = TensorStore.open(directory, AMPLE, TestDefaults.TIME);
        abandon(store, new Span(0, 10), 7);
        hub.bytesSent.set(0);
        obtainLayers(store, 0, 11);
        assertThat(hub.bytesSent.get())
                .as("up to three layers were incomplete")
                .isLessThanOrEqualTo(7 * LAYER_BYTES);
        assertThat(paths(StoredKey.shard(Pieces.MODEL, new Span(0, 10))).partial()).exists();
    }

    @Test
    void aPrefetchEvictsNoAssignedShardButGivesWayToOne() throws Exception {
        TensorStore store = TensorStore.open(directory, 9 * LAYER_BYTES, TestDefaults.TIME);
        store.setWanted(List.of(shard(0, 4)), List.of(shard(4, 8), shard(8, 12)));
        obtainLayers(store, 0, 4);
        obtainLayers(store, 4, 8);
        assertThatThrownBy(() -> obtainLayers(store, 8, 12)).hasMessageContaining("--disk");

        store.setWanted(List.of(shard(0, 4), shard(8, 12)), List.of(shard(4, 8)));
        obtainLayers(store, 8, 12);
        assertThat(store.shards()).containsExactly(shard(0, 4), shard(8, 12));
    }

    @Test
    void aLoweredLimitDeletesOnlyWhatIsUnwantedAndHasAnotherCopy() throws Exception {
        TensorStore store = TensorStore.open(directory, AMPLE, TestDefaults.TIME);
        for (int layer = 0; layer < 4; layer++) {
            obtain(
                            store,
                            StoredKey.shard(Pieces.MODEL, new Span(layer, layer + 1)),
                            file.layout(),
                            source)
                    .close();
        }
        List<ShardKey> shards = store.shards();
        store.setWanted(shards.subList(0, 1), List.of());
        store.setLastCopies(shards.subList(1, 2));
        store.setMaxBytes(3 * file.layout().fileBytes());
        store.trim();
        assertThat(store.shards()).hasSize(3).doesNotContain(shards.get(2));

        store.setMaxBytes(1);
        store.trim();
        assertThat(store.shards()).isEqualTo(shards.subList(0, 2));
    }

    @Test
    void aDownloadStopsAtTheDaysLimitAndResumesOnTheNext() throws Exception {
        TensorStore store = TensorStore.open(directory, AMPLE, TestDefaults.TIME);
        WriteBudget writes = new WriteBudget();
        writes.setLimit(OptionalLong.of(1));
        store.limitWrites(writes);
        assertThatThrownBy(() -> obtain(store)).hasMessageContaining("--daily-writes");
        long firstDay = writes.written().layerBytes();

        writes.setLimit(OptionalLong.empty());
        writes.reset(WriteBudget.Written.NOTHING);
        obtain(store).close();
        assertThat(firstDay)
                .isPositive()
                .isEqualTo(totalPieceBytes() - writes.written().layerBytes());
    }
}
