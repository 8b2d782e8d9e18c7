package coop.sahkar.base.http;

import coop.sahkar.base.LlamaArchive;
import coop.sahkar.proto.Sha256;
import coop.sahkar.proto.time.Time;
import coop.sahkar.proto.tls.PublicTrust;
import coop.sahkar.proto.web.EnvProxySelector;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.net.ConnectException;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.net.http.HttpResponse.BodyHandlers;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.nio.file.StandardOpenOption;
import java.security.DigestOutputStream;
import java.security.MessageDigest;
import java.time.Duration;
import java.util.Map;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;

/** Downloads pinned archives. A file gets its name only once its digest is right. */
public final class ArchiveDownloader implements AutoCloseable {
    /** Attempts in a row that may end without a new byte. */
    private static final int MAX_FAILURES = 3;

    private static final long RETRY_MILLIS = 1_000;
    private static final long BUSY_RETRY_MILLIS = 2_000;

    /** How long a server may answer that it is busy, or is fetching the file itself. */
    private static final long MAX_BUSY_MILLIS = 30 * 60_000;

    private static final long STALL_MILLIS = 60_000;
    private static final Duration CONNECT_TIMEOUT = Duration.ofSeconds(20);
    private static final int BUFFER_BYTES = 64 * 1024;
    private static final int MAX_MESSAGE_BYTES = 400;

    private final String mirror;
    private final EnvProxySelector proxies;
    private final HttpClient client;
    private final Time time;

    /** Receives the state of a download. */
    public interface Listener {
        /** This many bytes are on the disk. */
        void onProgress(long bytes);

        /** The server asks to wait; the reason may be empty. */
        default void onWaiting(String reason) {}
    }

    /** A failure that is not worth a retry. */
    private static final class Refused extends IOException {
        private static final long serialVersionUID = 1;

        Refused(String message) {
            super(message);
        }
    }

    /**
     * Creates a downloader.
     *
     * @param mirror the base URL of the archives' paths
     */
    public ArchiveDownloader(
            String mirror, PublicTrust trust, Map<String, String> environment, Time time) {
        this.mirror = mirror;
        this.proxies = EnvProxySelector.forPools(environment);
        this.time = time;
        this.client =
                HttpClient.newBuilder()
                        .version(HttpClient.Version.HTTP_1_1)
                        .followRedirects(HttpClient.Redirect.NORMAL)
                        .sslContext(trust.sslContext())
                        .proxy(proxies)
                        .connectTimeout(CONNECT_TIMEOUT)
                        .build();
    }

    /**
     * Downloads an archive into a folder, unless it is there, and resumes an earlier attempt.
     *
     * @throws IOException with the URL and the reason
     */
    public Path fetch(LlamaArchive archive, Path folder, Listener listener)
            throws IOException, InterruptedException {
        Path file = Files.createDirectories(folder).resolve(archive.sha256());
        if (Files.exists(file)) {
            return file;
        }
        Path part = folder.resolve(archive.sha256() + ".part");
        String url = mirror + "/" + archive.path();
        try {
            complete(URI.create(url), archive, part, listener);
        } catch (IOException | IllegalArgumentException e) {
            String reason =
                    e instanceof ConnectException ? "the host cannot be reached" : e.getMessage();
            throw new IOException("%s cannot be downloaded: %s".formatted(url, reason), e);
        }
        if (!sha256(part).equals(archive.sha256())) {
            Files.delete(part);
            throw new IOException(url + " has the wrong checksum, and was discarded");
        }
        return Files.move(part, file, StandardCopyOption.ATOMIC_MOVE);
    }

    private void complete(URI url, LlamaArchive archive, Path part, Listener listener)
            throws IOException, InterruptedException {
        long busyUntil = time.monotonicMillis() + MAX_BUSY_MILLIS;
        long furthest = size(part);
        for (int failures = 0; size(part) < archive.bytes(); ) {
            try {
                if (!attempt(url, archive, part, listener)) {
                    if (time.monotonicMillis() > busyUntil) {
                        throw new Refused("the server stays busy");
                    }
                    time.sleep(BUSY_RETRY_MILLIS, TimeUnit.MILLISECONDS);
                }
            } catch (IOException e) {
                failures = size(part) > furthest ? 0 : failures + 1;
                furthest = Math.max(furthest, size(part));
                if (e instanceof Refused || failures >= MAX_FAILURES) {
                    throw e;
                }
                time.sleep(failures * RETRY_MILLIS, TimeUnit.MILLISECONDS);
            }
        }
    }

    /** Returns false if the server asks to wait. */
    private boolean attempt(URI url, LlamaArchive archive, Path part, Listener listener)
            throws IOException, InterruptedException {
        long offset = size(part);
        HttpRequest.Builder request =
                proxies.newRequest(url).timeout(Duration.ofMillis(time.stretch(STALL_MILLIS)));
        if (offset > 0) {
            request.header("Range", "bytes=" + offset + "-");
        }
        HttpResponse<InputStream> response =
                client.send(request.build(), BodyHandlers.ofInputStream());
        int status = response.statusCode();
        if (status == 407) {
            throw new Refused("the proxy that https_proxy names demands other credentials");
        }
        try (InputStream body = response.body()) {
            if (status == 200 || status == 206) {
                copy(body, part, status == 200 ? 0 : offset, archive.bytes(), listener);
                return true;
            }
            boolean plain =
                    response.headers()
                            .firstValue("Content-Type")
                            .orElse("")
                            .startsWith("text/plain");
            String message = plain ? readMessage(body) : "";
            if ((status == 429 || status == 503)
                    && response.headers().firstValue("Retry-After").isPresent()) {
                listener.onWaiting(message);
                return false;
            }
            if (status == 416) {
                Files.deleteIfExists(part); // The server's file is another one.
            }
            throw new Refused(
                    message.isEmpty() ? "the server answered with HTTP " + status : message);
        }
    }

    private String readMessage(InputStream body) throws IOException {
        byte[] buffer = new byte[MAX_MESSAGE_BYTES];
        int length = Math.max(0, read(body, buffer));
        return new String(buffer, 0, length, StandardCharsets.UTF_8)
                .replaceAll("\\p{Cc}", " ")
                .strip();
    }

    private void copy(InputStream body, Path part, long offset, long total, Listener listener)
            throws IOException {
        byte[] buffer = new byte[BUFFER_BYTES];
        try (OutputStream out =
                Files.newOutputStream(
                        part,
                        StandardOpenOption.CREATE,
                        offset > 0
                                ? StandardOpenOption.APPEND
                                : StandardOpenOption.TRUNCATE_EXISTING)) {
            for (long done = offset; done < total; ) {
                int count = read(body, buffer);
                if (count < 0) {
                    throw new IOException("the file ends too early");
                }
                out.write(buffer, 0, count);
                done += count;
                listener.onProgress(done);
            }
        }
    }

    /**
     * The JDK's client has no timeout for a body, so closing the stream ends a read that stalls.
     */
    private int read(InputStream body, byte[] buffer) throws IOException {
        Future<?> watchdog =
                time.timer()
                        .schedule(
                                () -> {
                                    body.close();
                                    return null;
                                },
                                time.stretch(STALL_MILLIS),
                                TimeUnit.MILLISECONDS);
        try {
            return body.read(buffer);
        } finally {
            watchdog.cancel(false);
        }
    }

    private static long size(Path file) {
        return file.toFile().length();
    }

    private static String sha256(Path file) throws IOException {
        MessageDigest digest = Sha256.newDigest();
        try (OutputStream out = new DigestOutputStream(OutputStream.nullOutputStream(), digest)) {
            Files.copy(file, out);
        }
        return Sha256.hex(digest);
    }

    @Override
    public void close() {
        client.shutdownNow();
    }
}
