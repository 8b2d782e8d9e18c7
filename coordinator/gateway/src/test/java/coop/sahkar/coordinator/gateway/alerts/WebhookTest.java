package coop.sahkar.coordinator.gateway.alerts;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.sun.net.httpserver.HttpServer;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.URI;
import java.nio.charset.StandardCharsets;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import tools.jackson.databind.json.JsonMapper;

class WebhookTest {
    private static final String LINK = "https://pool.test/pool";
    private static final String TEXT = "@everyone <!channel> ```[x](y) & \"आशा\"";

    /** Returns the body that a server on this machine receives. */
    private static String post(String path, int status) throws Exception {
        HttpServer server =
                HttpServer.create(new InetSocketAddress(InetAddress.getLoopbackAddress(), 0), 0);
        CompletableFuture<String> body = new CompletableFuture<>();
        server.createContext(
                "/",
                exchange -> {
                    body.complete(
                            new String(
                                    exchange.getRequestBody().readAllBytes(),
                                    StandardCharsets.UTF_8));
                    exchange.sendResponseHeaders(status, -1);
                    exchange.close();
                });
        server.start();
        try {
            new Webhook(URI.create("http://127.0.0.1:" + server.getAddress().getPort() + path))
                    .send(TEXT, LINK, Map.of());
            return body.join();
        } finally {
            server.stop(0);
        }
    }

    @Test
    void eachServiceGetsTheTextAsText() throws Exception {
        assertThat(post("/topic", 200)).isEqualTo(TEXT + "\n" + LINK);
        assertThat(post("/api/webhooks/1/secret", 204))
                .contains(
                        "\"allowed_mentions\":{\"parse\":[]}",
                        "\"```\\n@everyone <!channel> '''[x](y)");
        assertThat(post("/services/T/B/secret", 200))
                .contains("&lt;!channel&gt;", "&amp;", "\"mrkdwn\":false");
    }

    @ParameterizedTest
    @ValueSource(
            strings = {"/hooks/secret", "/chat/hooks/id/secret", "/v1/spaces/A/messages?key=k"})
    void mattermostAndItsKindGetJsonWithoutMentionsAndWithTheLink(String path) throws Exception {
        assertThat(JsonMapper.shared().readTree(post(path, 200)).path("text").asString())
                .contains("everyone", "आशा")
                .doesNotContain("@everyone", "<!channel>")
                .endsWith("```\n" + LINK);
    }

    @Test
    void itUsesTheEnvironmentsProxyAndTheUrlsCredentials() throws Exception {
        HttpServer proxy =
                HttpServer.create(new InetSocketAddress(InetAddress.getLoopbackAddress(), 0), 0);
        CompletableFuture<String> request = new CompletableFuture<>();
        proxy.createContext(
                "/",
                exchange -> {
                    request.complete(
                            exchange.getRequestURI()
                                    + " "
                                    + exchange.getRequestHeaders().getFirst("Authorization"));
                    exchange.sendResponseHeaders(200, -1);
                    exchange.close();
                });
        proxy.start();
        try {
            new Webhook(URI.create("http://me:pass@ntfy.invalid/topic"))
                    .send(
                            TEXT,
                            LINK,
                            Map.of("http_proxy", "127.0.0.1:" + proxy.getAddress().getPort()));
            assertThat(request.join()).isEqualTo("http://ntfy.invalid/topic Basic bWU6cGFzcw==");
        } finally {
            proxy.stop(0);
        }
    }

    @Test
    void aRefusalIsAnErrorWithoutTheSecret() {
        assertThatThrownBy(() -> post("/secret", 404)).hasMessage("HTTP 404");
        assertThat(new Webhook(URI.create("https://example.org/secret")).toString())
                .doesNotContain("secret");
    }
}
