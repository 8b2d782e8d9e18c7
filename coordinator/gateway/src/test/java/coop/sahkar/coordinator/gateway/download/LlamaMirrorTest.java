package coop.sahkar.coordinator.gateway.download;

import static org.assertj.core.api.Assertions.assertThat;

import com.linecorp.armeria.common.HttpResponse;
import com.sun.net.httpserver.HttpServer;
import coop.sahkar.coordinator.gateway.core.DownloadSource;
import coop.sahkar.proto.Sha256;
import coop.sahkar.testing.ManualTime;
import coop.sahkar.testing.TestDefaults;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.Optional;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class LlamaMirrorTest {
    private static final byte[] CONTENT = "an archive".getBytes(StandardCharsets.US_ASCII);

    @Test
    void anArchiveIsFetchedOnceAndAFailureIsNotRepeatedAtOnce(@TempDir Path home) throws Exception {
        Files.writeString(
                Files.createDirectory(home.resolve("lib")).resolve("llama-archives.txt"),
                "mac-arm64 metal %d %s b1/mac.tar.gz\n"
                        .formatted(CONTENT.length, Sha256.hexOf(CONTENT)));
        AtomicInteger requests = new AtomicInteger();
        HttpServer upstream =
                HttpServer.create(new InetSocketAddress(InetAddress.getLoopbackAddress(), 0), 0);
        upstream.createContext(
                "/",
                exchange -> {
                    try (exchange) {
                        exchange.sendResponseHeaders(200, 0);
                        exchange.getResponseBody()
                                .write(
                                        requests.incrementAndGet() == 1
                                                ? new byte[CONTENT.length]
                                                : CONTENT);
                    }
                });
        upstream.start();
        DownloadSource source =
                new DownloadSource(
                        home,
                        home,
                        home.resolve("downloads"),
                        "1",
                        Optional.of("http://127.0.0.1:" + upstream.getAddress().getPort()));
        try (ManualTime time = new ManualTime(Instant.EPOCH, TestDefaults.TIMEOUT_FACTOR);
                LlamaMirror mirror = new LlamaMirror(source, time)) {
            assertThat(mirror.offers("mac-arm64")).isTrue();
            assertThat(status(mirror, "b1/other.tar.gz")).isEqualTo(404);
            assertThat(status(mirror, "b1/mac.tar.gz")).as("a wrong digest").isEqualTo(502);
            assertThat(status(mirror, "b1/mac.tar.gz")).isEqualTo(502);
            assertThat(requests).hasValue(1);

            time.jump(Duration.ofMillis(LlamaMirror.RETRY_MILLIS));
            assertThat(status(mirror, "b1/mac.tar.gz")).isEqualTo(200);
            assertThat(status(mirror, "b1/mac.tar.gz")).isEqualTo(200);
            assertThat(requests).hasValue(2);
        } finally {
            upstream.stop(0);
        }
    }

    private static int status(LlamaMirror mirror, String path) {
        return mirror.respond(
                        path,
                        archive -> {
                            assertThat(archive.file()).hasBinaryContent(CONTENT);
                            return HttpResponse.of(200);
                        })
                .join()
                .aggregate()
                .join()
                .status()
                .code();
    }
}
