package coop.sahkar.coordinator.gateway.download;

import com.linecorp.armeria.common.HttpData;
import com.linecorp.armeria.common.HttpHeaderNames;
import com.linecorp.armeria.common.HttpResponse;
import com.linecorp.armeria.common.MediaType;
import com.linecorp.armeria.common.ResponseHeaders;
import coop.sahkar.base.LlamaArchive;
import coop.sahkar.base.http.ArchiveDownloader;
import coop.sahkar.coordinator.gateway.core.DownloadSource;
import coop.sahkar.coordinator.gateway.download.Archives.Archive;
import coop.sahkar.proto.time.Time;
import coop.sahkar.proto.tls.PublicTrust;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import java.util.function.Function;
import java.util.stream.Stream;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Serves llama.cpp's release archives. Each is fetched when a donor first asks for it, one at a
 * time, and kept. Only pinned archives are fetched, which bounds what a visitor can cause.
 */
final class LlamaMirror implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(LlamaMirror.class);

    /** Stays free for the Raft log. */
    private static final long SPARE_BYTES = 1L << 30;

    /** A failure is repeated to donors for this long, before the download is tried again. */
    static final long RETRY_MILLIS = 60_000;

    /** A request waits this long for its archive; then the client must retry. */
    private static final long HOLD_MILLIS = 5_000;

    private final Optional<String> upstream;
    private final List<LlamaArchive> archives;
    private final Path folder;
    private final Time time;
    private final Map<LlamaArchive, Fetch> fetches = new HashMap<>();
    private final ExecutorService executor =
            Executors.newSingleThreadExecutor(
                    Thread.ofPlatform().name("llama-archives").daemon().factory());

    /** The download of one archive. Its result is why it failed, or empty text. */
    private static final class Fetch {
        final CompletableFuture<String> result = new CompletableFuture<>();
        volatile long bytes;
        volatile long endedMillis;
    }

    LlamaMirror(DownloadSource source, Time time) {
        this.upstream = source.llamaMirror();
        this.folder = source.cache().resolveSibling("llama-archives");
        this.time = time;
        this.archives = readList(source.distribution());
    }

    private static List<LlamaArchive> readList(Path distribution) {
        try {
            return LlamaArchive.list(distribution);
        } catch (IOException e) {
            LOG.warn("Donors get only the bundled llama.cpp: {}", e.getMessage());
            return List.of();
        }
    }

    /** True if an archive for this platform is here, or may be fetched. */
    boolean offers(String platform) {
        return archives.stream()
                .anyMatch(archive ->
                        archive.platform().equals(platform)
                                && (upstream.isPresent() || Files.exists(fileOf(archive))));
    }

    private Path fileOf(LlamaArchive archive) {
        return folder.resolve(archive.sha256());
    }

    /**
     * Responds with an archive, with 503 while it is being fetched, or with the reason why it is
     * not available.
     */
    CompletableFuture<HttpResponse> respond(String path, Function<Archive, HttpResponse> sender) {
        LlamaArchive archive =
                archives.stream().filter(one -> one.path().equals(path)).findFirst().orElse(null);
        if (archive == null) {
            return CompletableFuture.completedFuture(text(404, "the pool offers no such archive"));
        }
        Fetch fetch = fetch(archive);
        CompletableFuture<String> held = fetch.result.copy();
        Future<?> _ =
                time.timer().schedule(() -> held.complete(""), HOLD_MILLIS, TimeUnit.MILLISECONDS);
        return held.thenApply(problem -> {
            if (Files.exists(fileOf(archive))) {
                return sender.apply(
                        new Archive(path, fileOf(archive), archive.sha256(), archive.bytes(), 0));
            }
            return problem.isEmpty()
                    ? text(
                            503,
                            "The pool is fetching it first: %d %%"
                                    .formatted(100 * fetch.bytes / archive.bytes()))
                    : text(502, problem);
        });
    }

    private static HttpResponse text(int status, String message) {
        return HttpResponse.of(
                ResponseHeaders.builder(status)
                        .contentType(MediaType.PLAIN_TEXT_UTF_8)
                        .set(HttpHeaderNames.X_CONTENT_TYPE_OPTIONS, "nosniff")
                        .setLong(
                                HttpHeaderNames.RETRY_AFTER,
                                (status == 503 ? HOLD_MILLIS : RETRY_MILLIS) / 1_000)
                        .build(),
                HttpData.ofUtf8(message));
    }

    private synchronized Fetch fetch(LlamaArchive archive) {
        Fetch last = fetches.get(archive);
        if (last != null
                && (!last.result.isDone()
                        || (!last.result.join().isEmpty()
                                && time.monotonicMillis() - last.endedMillis < RETRY_MILLIS))) {
            return last;
        }
        Fetch fetch = new Fetch();
        fetches.put(archive, fetch);
        if (Files.exists(fileOf(archive))) {
            fetch.result.complete("");
        } else {
            executor.execute(() -> {
                String problem = download(archive, fetch);
                fetch.endedMillis = time.monotonicMillis();
                fetch.result.complete(problem);
            });
        }
        return fetch;
    }

    /** Returns a problem for donors, which names no path or mirror; the log has those. */
    private String download(LlamaArchive archive, Fetch fetch) {
        if (upstream.isEmpty()) {
            return "the pool's operator has switched these downloads off";
        }
        try (ArchiveDownloader downloader =
                new ArchiveDownloader(
                        upstream.get(), PublicTrust.system(), System.getenv(), time)) {
            deleteUnlisted();
            if (Files.getFileStore(folder).getUsableSpace() < archive.bytes() + SPARE_BYTES) {
                throw new IOException("too little disk space is free in " + folder);
            }
            var _ = downloader.fetch(archive, folder, bytes -> fetch.bytes = bytes);
            return "";
        } catch (IOException | RuntimeException e) {
            LOG.warn(
                    "A donor gets no {}: {}. {} can name a mirror.",
                    archive.fileName(),
                    e.getMessage(),
                    LlamaArchive.MIRROR_VARIABLE);
        } catch (InterruptedException _) {
            Thread.currentThread().interrupt();
        }
        return "the pool cannot fetch it; its coordinator's log has the reason";
    }

    private void deleteUnlisted() throws IOException {
        try (Stream<Path> files = Files.list(Files.createDirectories(folder))) {
            for (Path file : files.toList()) {
                if (archives.stream()
                        .noneMatch(one -> file.getFileName().toString().startsWith(one.sha256()))) {
                    Files.delete(file);
                }
            }
        }
    }

    @Override
    public void close() {
        executor.shutdownNow();
    }
}
