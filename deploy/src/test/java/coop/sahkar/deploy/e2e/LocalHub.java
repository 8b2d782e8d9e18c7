package coop.sahkar.deploy.e2e;

import com.sun.net.httpserver.HttpExchange;
import com.sun.net.httpserver.HttpServer;
import java.io.IOException;
import java.io.InterruptedIOException;
import java.io.OutputStream;
import java.io.RandomAccessFile;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Map;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.atomic.AtomicLong;

/**
 * A model hub on loopback that serves one file. It counts the bytes sent and pauses at a given
 * count, so that a test can interrupt a partial download.
 */
final class LocalHub implements AutoCloseable {
    private static final String COMMIT = "0123456789abcdef0123456789abcdef01234567";
    private static final String REPOSITORY = "user/large-GGUF";

    private final HttpServer server;
    private final ExecutorService threads = Executors.newVirtualThreadPerTaskExecutor();
    private final CountDownLatch release = new CountDownLatch(1);
    private final AtomicLong sent = new AtomicLong();
    private final Path file;
    private final String sha256;
    private final long pauseAfterBytes;

    /**
     * Starts the hub.
     *
     * @param sha256 the file's digest, in hex
     */
    LocalHub(Path file, String sha256, long pauseAfterBytes) throws IOException {
        this.file = file;
        this.sha256 = sha256;
        this.pauseAfterBytes = pauseAfterBytes;
        server = HttpServer.create(new InetSocketAddress(InetAddress.getLoopbackAddress(), 0), 0);
        server.setExecutor(threads);
        server.createContext("/api/models/" + REPOSITORY, this::describe);
        server.createContext("/" + REPOSITORY + "/resolve/" + COMMIT, this::send);
        server.start();
    }

    /** The environment variables that point a process at this hub. */
    Map<String, String> environment() {
        return Map.of("HF_ENDPOINT", "http://127.0.0.1:" + server.getAddress().getPort());
    }

    /** The model's name as a user types it. */
    String model() {
        return "hf.co/" + REPOSITORY;
    }

    /** The file's download URL. */
    String url() {
        return "%s/%s/resolve/%s/%s"
                .formatted(
                        environment().get("HF_ENDPOINT"), REPOSITORY, COMMIT, file.getFileName());
    }

    /** Whether downloads are paused at the byte limit. */
    boolean isPaused() {
        return sent.get() >= pauseAfterBytes;
    }

    /** Resumes paused downloads. */
    void release() {
        release.countDown();
    }

    /** The bytes of the file sent to all clients. */
    long sent() {
        return sent.get();
    }

    private void describe(HttpExchange exchange) throws IOException {
        try (exchange) {
            long size = Files.size(file);
            byte[] response =
                    """
                    {"id":"%s","sha":"%s","siblings":
                    [{"rfilename":"%s","size":%d,"lfs":{"sha256":"%s","size":%d}}]}\
                    """
                            .formatted(REPOSITORY, COMMIT, file.getFileName(), size, sha256, size)
                            .getBytes(StandardCharsets.UTF_8);
            exchange.sendResponseHeaders(200, response.length);
            exchange.getResponseBody().write(response);
        }
    }

    private void send(HttpExchange exchange) throws IOException {
        try (exchange;
                RandomAccessFile in = new RandomAccessFile(file.toFile(), "r")) {
            String[] range =
                    exchange.getRequestHeaders().getFirst("Range").substring(6).split("-", 2);
            long first = Long.parseLong(range[0]);
            long last = Long.parseLong(range[1]);
            exchange.getResponseHeaders()
                    .set("Content-Range", "bytes %d-%d/%d".formatted(first, last, in.length()));
            exchange.sendResponseHeaders(206, last + 1 - first);
            in.seek(first);
            byte[] part = new byte[1 << 16];
            OutputStream body = exchange.getResponseBody();
            for (long at = first; at <= last; ) {
                if (isPaused()) {
                    release.await();
                }
                int count = in.read(part, 0, (int) Math.min(part.length, last + 1 - at));
                body.write(part, 0, count);
                sent.addAndGet(count);
                at += count;
            }
        } catch (InterruptedException e) {
            throw new InterruptedIOException("the hub is closed");
        }
    }

    @Override
    public void close() {
        release();
        server.stop(0);
        threads.shutdownNow();
    }
}
