package coop.sahkar.base.http;

import coop.sahkar.base.Backoff;
import coop.sahkar.base.LlamaArchive;
import coop.sahkar.proto.Sha256;
import coop.sahkar.proto.files.DurableFiles;
import coop.sahkar.proto.time.Time;
import coop.sahkar.proto.tls.PublicTrust;
import coop.sahkar.proto.web.EnvProxySelector;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.net.ConnectException;
import java.net.ProtocolException;
import java.net.URI;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.net.http.HttpResponse.BodyHandlers;
import java.nio.charset.StandardCharsets;
import java.nio.file.FileSystemException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.security.DigestOutputStream;
import java.security.MessageDigest;
import java.time.Duration;
import java.util.Map;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;

/**
 * Downloads pinned archives. A file gets its name only once its digest is right, and a partial one
 * stays for the next attempt.
 */
public final class ArchiveDownloader implements AutoCloseable {
    /** How long attempts may fail without a new byte; a router takes minutes to restart. */
    private static final long MAX_OUTAGE_MILLIS = 5 * 60_000;

    /** The same for a server that has never responded, and may well be blocked. */
    private static final long MAX_UNREACHABLE_MILLIS = 20_000;

    private static final Backoff BACKOFF = new Backoff(1_000, 15_000);

    /** How long a server may answer that it is busy, or is fetching the file itself. */
    private static final long MAX_BUSY_MILLIS = 30 * 60_000;

    private static final long STALL_MILLIS = 60_000;
    private static final Duration CONNECT_TIMEOUT = Duration.ofSeconds(20);
    private static final int BUFFER_BYTES = 64 * 1024;
    private static final int MAX_MESSAGE_BYTES = 400;

    private final String mirror;
    private final WebClient web;
    private final Time time;
    private boolean responded;

    /** The time spent on failed attempts since the last new byte of any archive. */
    private long outageMillis;

    /** Receives the state of a download. */
    public interface Listener {
        /** This many bytes are on the disk. */
        void onProgress(long bytes);

        /** The download waits before its next attempt. */
        default void onWaiting(String reason) {}
    }

    /** A failure that is not worth a retry. */
    private static final class Refused extends IOException {
        private static final long serialVersionUID = 1;

        Refused(String message) {
            super(message);
        }
    }

    /** The server is busy, or is fetching the file itself. */
    private static final class Busy extends IOException {
        private static final long serialVersionUID = 1;
        final long retryMillis;

        Busy(String message, long retryMillis) {
            super(message);
            this.retryMillis = retryMillis;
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

        this.time = time;
        this.web =
                new WebClient(
                        EnvProxySelector.forPools(environment),
                        trust.sslContext(),
                        CONNECT_TIMEOUT);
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
        String url = WebClient.withoutCredentials(mirror) + "/" + archive.path();
        try {
            complete(URI.create(mirror + "/" + archive.path()), archive, part, listener);
        } catch (IOException e) {
            throw new IOException("%s cannot be downloaded: %s".formatted(url, reason(e)), e);
        } catch (IllegalArgumentException _) { // Its message would quote the credentials.
            throw new IOException(url + " is not a web address");
        }
        if (!sha256(part).equals(archive.sha256())) {
            Files.delete(part);
            throw new IOException(url + " has the wrong checksum, and was discarded");
        }
        return DurableFiles.rename(part, file);
    }

    private static String reason(IOException failure) {
        return failure instanceof ConnectException || failure.getMessage() == null
                ? "the host cannot be reached"
                : failure.getMessage();
    }

    private void complete(URI url, LlamaArchive archive, Path part, Listener listener)
            throws IOException, InterruptedException {
        long busyUntil = time.monotonicMillis() + MAX_BUSY_MILLIS;
        long furthest = size(part);
        for (int failures = 0; size(part) < archive.bytes(); ) {
            long startedAt = time.monotonicMillis();
            try {
                attempt(url, archive, part, listener);
                outageMillis = 0;
            } catch (Refused | FileSystemException | ProtocolException e) {
                throw e;
            } catch (Busy busy) {
                if (time.monotonicMillis() > busyUntil) {
                    throw new IOException("the server stays busy", busy);
                }
                listener.onWaiting(reason(busy));
                time.sleep(
                        Math.max(busy.retryMillis, BACKOFF.firstMillis()), TimeUnit.MILLISECONDS);
            } catch (IOException e) {
                boolean advanced = size(part) > furthest;
                furthest = Math.max(furthest, size(part));
                failures = advanced ? 1 : failures + 1;
                outageMillis = advanced ? 0 : outageMillis + time.monotonicMillis() - startedAt;
                if (outageMillis >= (responded ? MAX_OUTAGE_MILLIS : MAX_UNREACHABLE_MILLIS)) {
                    throw e;
                }
                listener.onWaiting(
                        "The download was interrupted (%s); retrying ...".formatted(reason(e)));
                outageMillis += BACKOFF.millis(failures);
                time.sleep(BACKOFF.millis(failures), TimeUnit.MILLISECONDS);
            }
        }
    }

    private void attempt(URI url, LlamaArchive archive, Path part, Listener listener)
            throws IOException, InterruptedException {
        long offset = size(part);
        HttpResponse<InputStream> response =
                web.get(url, next -> newRequest(next, offset), BodyHandlers.ofInputStream());
        responded = true;
        int status = response.statusCode();
        if (status == 407) { // It has no body.
            throw new Refused("the proxy that https_proxy names demands other credentials");
        }
        try (InputStream body = response.body()) {
            if (status == 200 || status == 206) {
                copy(body, part, status == 200 ? 0 : offset, archive.bytes(), listener);
                return;
            }
            boolean plain =
                    response.headers()
                            .firstValue("Content-Type")
                            .orElse("")
                            .startsWith("text/plain");
            String text = plain ? readMessage(body) : "";
            String message = text.isEmpty() ? "the server answered with HTTP " + status : text;
            long retryMillis = RetryAfter.parse(response.headers(), time.now()).toMillis();
            if ((status == 429 || status == 503) && retryMillis > 0) {
                throw new Busy(message, retryMillis);
            }
            if (status == 416) {
                Files.deleteIfExists(part); // The server's file is another one.
            }
            // A pool explains its own failed download in this way, after retrying it.
            boolean explained = !text.isEmpty() && retryMillis > 0;
            throw WebClient.isTransient(status) && !explained
                    ? new IOException(message)
                    : new Refused(message);
        }
    }

    private HttpRequest.Builder newRequest(URI url, long offset) {
        HttpRequest.Builder request =
                web.newRequest(url).timeout(Duration.ofMillis(time.stretch(STALL_MILLIS)));
        return offset == 0 ? request : request.header("Range", "bytes=" + offset + "-");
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
        web.close();
    }
}
