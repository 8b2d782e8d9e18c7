package coop.sahkar.base.http;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.sun.net.httpserver.HttpServer;
import coop.sahkar.base.LlamaArchive;
import coop.sahkar.proto.Sha256;
import coop.sahkar.proto.tls.PublicTrust;
import coop.sahkar.testing.ManualTime;
import coop.sahkar.testing.ReservedPort;
import coop.sahkar.testing.TestDefaults;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.nio.file.Path;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CopyOnWriteArrayList;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** {@code LlamaInstallerTest} has the cases of damaged and interrupted downloads. */
class ArchiveDownloaderTest {
    private static final byte[] CONTENT = {1, 2, 3};
    private static final LlamaArchive ARCHIVE =
            new LlamaArchive("linux-x64", "cpu", CONTENT.length, Sha256.hexOf(CONTENT), "b1/a.zip");

    @TempDir private Path folder = Path.of("");
    private final ManualTime time = new ManualTime(Instant.EPOCH, TestDefaults.TIMEOUT_FACTOR);
    private final HttpServer server =
            HttpServer.create(new InetSocketAddress(InetAddress.getLoopbackAddress(), 0), 0);
    private final String address = "127.0.0.1:" + server.getAddress().getPort();

    ArchiveDownloaderTest() throws IOException {
        server.start();
    }

    @AfterEach
    void stop() {
        server.stop(0);
        time.close();
    }

    private Path fetch(String mirror) throws IOException, InterruptedException {
        try (ArchiveDownloader downloader =
                new ArchiveDownloader(
                        mirror, PublicTrust.system(), Map.of(), time.skippingSleeps())) {
            return downloader.fetch(ARCHIVE, folder, _ -> {});
        }
    }

    @Test
    void aUrlsCredentialsFollowOnlyRelativeRedirects() throws Exception {
        List<String> seen = new CopyOnWriteArrayList<>();
        Map<String, String> redirects =
                Map.of("/b1/a.zip", "/moved", "/moved", "http://" + address + "/cdn");
        server.createContext(
                "/",
                exchange -> {
                    try (exchange) {
                        seen.add(
                                String.valueOf(
                                        exchange.getRequestHeaders().getFirst("Authorization")));
                        String next =
                                redirects.getOrDefault(exchange.getRequestURI().getPath(), "");
                        exchange.getResponseHeaders().set("Location", next);
                        exchange.sendResponseHeaders(next.isEmpty() ? 200 : 302, 0);
                        exchange.getResponseBody().write(CONTENT);
                    }
                });

        assertThat(fetch("http://me:pass%20word@" + address)).hasBinaryContent(CONTENT);
        assertThat(seen)
                .containsExactly("Basic bWU6cGFzcyB3b3Jk", "Basic bWU6cGFzcyB3b3Jk", "null");
    }

    @Test
    void aFailingServerIsRetriedForMinutesAndThePasswordStaysSecret() {
        server.createContext(
                "/",
                exchange -> {
                    try (exchange) {
                        exchange.sendResponseHeaders(502, -1);
                    }
                });

        assertThatThrownBy(() -> fetch("http://me:secret@" + address))
                .hasMessageContainingAll(address, "HTTP 502")
                .hasMessageNotContaining("secret");
        assertThat(time.unixMillis()).isBetween(300_000L, 315_000L);
        assertThatThrownBy(() -> fetch("ftp://me:secret@" + address))
                .hasMessageContaining("is not a web address")
                .hasMessageNotContaining("secret");
    }

    @Test
    void aServerThatNeverRespondsIsGivenUpSoon() {
        try (ReservedPort closed = new ReservedPort()) {
            assertThatThrownBy(() -> fetch(closed.url())).hasMessageContaining("cannot be reached");
        }
        assertThat(time.unixMillis()).isBetween(20_000L, 35_000L);
    }
}
