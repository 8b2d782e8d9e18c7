package coop.sahkar.model.store.fetch;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import com.sun.net.httpserver.HttpExchange;
import com.sun.net.httpserver.HttpServer;
import coop.sahkar.model.store.SleepSkippingTime;
import coop.sahkar.model.store.disk.Pieces;
import coop.sahkar.model.store.disk.StoredFile;
import coop.sahkar.model.store.disk.StoredKey;
import coop.sahkar.model.store.disk.TensorStore;
import coop.sahkar.model.store.piece.Cancellation;
import coop.sahkar.model.store.piece.ChunkQueue;
import coop.sahkar.model.store.piece.FakeSource;
import coop.sahkar.model.store.piece.FetchPolicy;
import coop.sahkar.model.store.piece.FetchProgress;
import coop.sahkar.model.store.piece.Source;
import coop.sahkar.model.store.piece.SourceException;
import coop.sahkar.model.store.piece.StoreException;
import coop.sahkar.proto.time.Time;
import coop.sahkar.proto.tls.Transport;
import coop.sahkar.testing.ManualTime;
import coop.sahkar.testing.TestDefaults;
import java.io.IOException;
import java.io.OutputStream;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.FutureTask;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class PieceFetcherTest {
    private static final FetchPolicy QUICK =
            FetchPolicy.builder()
                    .parallelism(2)
                    .maxFailuresPerSource(3)
                    .firstBackoffMillis(1)
                    .maxBackoffMillis(5)
                    .build();
    private static final StoredKey KEY = StoredKey.keyValues(Pieces.MODEL);
    private static final Pattern RANGE = Pattern.compile("bytes=(\\d+)-(\\d+)");

    @TempDir Path directory;

    private final Pieces.File file = Pieces.file(3, 40_000, 70_001, 30_000, 5_000, 250_000);
    private final FakeSource good = new FakeSource("good", file.bytes());
    private final FakeSource bad = new FakeSource("bad", file.bytes());
    private final AtomicLong sentByWeb = new AtomicLong();
    private final CountDownLatch testFinished = new CountDownLatch(1);
    private final ExecutorService webThreads = Executors.newVirtualThreadPerTaskExecutor();
    private final Time time = new SleepSkippingTime();
    private HttpServer web;

    @BeforeEach
    void startWeb() throws IOException {
        web = HttpServer.create(new InetSocketAddress(InetAddress.getLoopbackAddress(), 0), 0);
        web.setExecutor(webThreads);
        web.createContext("/good.gguf", exchange -> serve(exchange, true));
        web.createContext("/norange.gguf", exchange -> serve(exchange, false));
        web.createContext("/stalls.gguf", this::stall);
        web.createContext("/drips.gguf", this::drip);
        web.start();
    }

    @AfterEach
    void stopWeb() {
        testFinished.countDown();
        web.stop(0);
        webThreads.shutdownNow();
    }

    private String url(String path) {
        return "http://127.0.0.1:" + web.getAddress().getPort() + path;
    }

    private static long[] range(HttpExchange exchange) {
        Matcher range = RANGE.matcher(exchange.getRequestHeaders().getFirst("Range"));
        assertThat(range.matches()).isTrue();
        return new long[] {Long.parseLong(range.group(1)), Long.parseLong(range.group(2)) + 1};
    }

    private OutputStream begin(HttpExchange exchange, long[] range) throws IOException {
        exchange.getResponseHeaders()
                .set(
                        "Content-Range",
                        "bytes %d-%d/%d".formatted(range[0], range[1] - 1, file.bytes().length));
        exchange.sendResponseHeaders(206, range[1] - range[0]);
        return exchange.getResponseBody();
    }

    private void serve(HttpExchange exchange, boolean honoursRange) throws IOException {
        long[] range = honoursRange ? range(exchange) : new long[] {0, file.bytes().length};
        try (exchange) {
            if (!honoursRange) {
                exchange.sendResponseHeaders(200, file.bytes().length);
            }
            OutputStream body = honoursRange ? begin(exchange, range) : exchange.getResponseBody();
            for (long at = range[0]; at < range[1]; at += 4096) {
                int count = (int) Math.min(4096, range[1] - at);
                body.write(file.bytes(), (int) at, count);
                sentByWeb.addAndGet(count);
            }
        }
    }

    private void stall(HttpExchange exchange) throws IOException {
        try (exchange) {
            begin(exchange, range(exchange)).flush();
            awaitTestFinished(TestDefaults.HANG.toMillis());
        }
    }

    private void drip(HttpExchange exchange) throws IOException {
        long[] range = range(exchange);
        try (exchange) {
            OutputStream body = begin(exchange, range);
            for (long at = range[0]; at < range[1] && !awaitTestFinished(20); at++) {
                body.write(file.bytes(), (int) at, 1);
                body.flush();
                time.park(time.stretch(QUICK.speedCheckAfterMillis()) / 4, TimeUnit.MILLISECONDS);
            }
        }
    }

    private boolean awaitTestFinished(long millis) throws IOException {
        try {
            return testFinished.await(millis, TimeUnit.MILLISECONDS);
        } catch (InterruptedException e) {
            throw new IOException(e);
        }
    }

    private Source webSource(String path, Time clock) {
        return Sources.open(List.of(url(path)), List.of(1L << 30), QUICK, Transport.OPEN, clock)
                .getFirst();
    }

    private void fetch(Source... sources) throws Exception {
        TensorStore store = TensorStore.open(directory, 1L << 30, time);
        try (PieceFetcher fetcher = new PieceFetcher(Pieces.MODEL, List.of(sources), QUICK, time);
                StoredFile stored =
                        store.obtain(
                                KEY,
                                file.layout(),
                                fetcher,
                                FetchProgress.NONE,
                                new Cancellation())) {
            assertThat(Files.readAllBytes(stored.path())).isEqualTo(file.assembled(file.layout()));
        }
    }

    @Test
    void fetchesByteRangesFromAWebServer() throws Exception {
        fetch(webSource("/good.gguf", time));
        assertThat(sentByWeb).hasValue(file.layout().pieceBytes());
    }

    @Test
    void refusesAWebServerThatIgnoresRangesWithoutDownloadingTheFile() {
        assertThatThrownBy(() -> fetch(webSource("/norange.gguf", time)))
                .isInstanceOf(StoreException.class)
                .hasMessageContaining("ignores byte ranges")
                .hasMessageContaining("/norange.gguf");
    }

    @Test
    void namesTheStatusOfAWebServerThatHasNoSuchFile() {
        assertThatThrownBy(() -> fetch(webSource("/none.gguf", time)))
                .isInstanceOf(StoreException.class)
                .hasMessageContaining("HTTP status 404");
    }

    @Test
    void givesAReasonIfOnlyTheLocalStoreWasAsked() {
        assertThatThrownBy(() -> fetch(new LocalSource((_, _) -> Optional.empty())))
                .hasMessageContaining("cannot be fetched: no source is known");
    }

    @Test
    void movesOnFromASourceThatStalls() throws Exception {
        try (ManualTime stallClock =
                new ManualTime(ManualTime.START, TestDefaults.TIMEOUT_FACTOR)) {
            Future<?> fetched =
                    webThreads.submit(() -> {
                        fetch(webSource("/stalls.gguf", stallClock), webSource("/good.gguf", time));
                        return true;
                    });
            await().until(() -> {
                stallClock.advance(Duration.ofMillis(stallClock.stretch(QUICK.stallMillis())));
                return fetched.isDone();
            });
            fetched.get();
        }
        assertThat(sentByWeb).hasValue(file.layout().pieceBytes());
    }

    @Test
    void movesOnFromASourceThatIsTooSlow() throws Exception {
        fetch(
                webSource("/drips.gguf", TestDefaults.TIME),
                webSource("/good.gguf", TestDefaults.TIME));
        assertThat(sentByWeb.get()).isGreaterThan(file.layout().pieceBytes() / 2);
    }

    @Test
    void dropsASourceThatSendsCorruptData() throws Exception {
        bad.corruptsData = true;
        fetch(bad, good);
        assertThat(good.bytesSent).hasValue(file.layout().pieceBytes());
        assertThat(bad.reads.get()).isLessThanOrEqualTo(QUICK.parallelism());
    }

    @Test
    void failsWithAnErrorMessageIfEverySourceSendsCorruptData() {
        bad.corruptsData = true;
        assertThatThrownBy(() -> fetch(bad))
                .isInstanceOf(StoreException.class)
                .hasMessageContaining("bad: the data that it sent for");
    }

    @Test
    void resumesWithinATensorAfterAnInterruptedDownload() throws Exception {
        good.abortAfterBytes = 100_000;
        fetch(good);
        assertThat(good.bytesSent).hasValue(file.layout().pieceBytes());
    }

    @Test
    void limitsRetriesOfASourceThatIsDown() {
        bad.down = true;
        assertThatThrownBy(() -> fetch(bad))
                .isInstanceOf(StoreException.class)
                .hasMessageContaining("bad: it is down");
        assertThat(bad.reads.get())
                .isBetween(
                        QUICK.maxFailuresPerSource(),
                        QUICK.maxFailuresPerSource() * QUICK.parallelism());
    }

    @Test
    void fetchesMissingPiecesFromAnotherSource() throws Exception {
        bad.missingPieces.add("t1");
        bad.missingPieces.add("t2");
        fetch(bad, good);
        assertThat(good.bytesSent.get()).isGreaterThanOrEqualTo(100_001);
    }

    @Test
    void neverPassesTheSinkMoreBytesThanRequested() {
        ChunkQueue queue = new ChunkQueue();
        for (int i = 0; i < 100; i++) {
            queue.add(ByteBuffer.allocate(1));
        }
        assertThatThrownBy(() ->
                        new Download(queue, () -> {}, 100, time)
                                .transfer(1000, _ -> true, new Cancellation()))
                .isInstanceOf(SourceException.class)
                .hasMessageContaining("more bytes than requested");
    }

    @Test
    void aDownloadStallsAtItsDeadline() throws Exception {
        try (ManualTime clock = new ManualTime(ManualTime.START, TestDefaults.TIMEOUT_FACTOR)) {
            ChunkQueue queue = new ChunkQueue();
            Semaphore requests = new Semaphore(0);
            Download download = new Download(queue, requests::release, 1_000, clock);
            FutureTask<Boolean> pump =
                    new FutureTask<>(() -> download.transfer(2, _ -> true, new Cancellation()));
            Thread reader = Thread.ofPlatform().daemon().start(pump);
            await().until(() -> reader.getState() == Thread.State.TIMED_WAITING);

            clock.advance(Duration.ofMillis(clock.stretch(1_000) - 1));
            queue.add(ByteBuffer.allocate(1));
            assertThat(requests.tryAcquire(TestDefaults.HANG_SECONDS, TimeUnit.SECONDS)).isTrue();
            await().until(() -> reader.getState() == Thread.State.TIMED_WAITING);
            clock.advance(Duration.ofMillis(clock.stretch(1_000)));
            assertThatThrownBy(() -> pump.get(TestDefaults.HANG_SECONDS, TimeUnit.SECONDS))
                    .hasRootCauseMessage("it sent no byte for 100 seconds");
        }
    }
}
