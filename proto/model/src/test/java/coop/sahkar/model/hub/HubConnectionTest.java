package coop.sahkar.model.hub;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.sun.net.httpserver.HttpServer;
import coop.sahkar.base.http.RetryAfter;
import coop.sahkar.proto.web.EnvProxySelector;
import coop.sahkar.testing.TestDefaults;
import java.io.IOException;
import java.io.InputStream;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.net.URI;
import java.net.http.HttpHeaders;
import java.net.http.HttpResponse;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class HubConnectionTest {

    @ParameterizedTest
    @CsvSource({
        "https://huggingface.co/a, true",
        "https://HuggingFace.co:443/a, true",
        "http://huggingface.co/a, false",
        "https://huggingface.co.example/a, false",
        "https://cdn.huggingface.co/a, false",
        "https://example.org/a, false"
    })
    void onlyTheHubItselfGetsTheToken(URI address, boolean getsToken) {
        HubEndpoint hub = HubEndpoint.of(Map.of("HF_TOKEN", "secret"));
        assertThat(hub.tokenFor(address).isPresent()).isEqualTo(getsToken);
        assertThat(hub.toString()).doesNotContain("secret");
    }

    @Test
    void aMirrorReplacesTheHubsAddress() {
        HubEndpoint hub = HubEndpoint.of(Map.of("HF_ENDPOINT", "https://mirror.example/hf/"));
        assertThat(hub.mirrored(URI.create("https://huggingface.co/a/b")))
                .hasToString("https://mirror.example/hf/a/b");
        assertThat(hub.mirrored(URI.create("https://example.org/a")))
                .hasToString("https://example.org/a");
    }

    @ParameterizedTest
    @CsvSource({
        "https_proxy=a:1, https://x.org, a",
        "HTTPS_PROXY=http://a:1, https://x.org, a",
        "HTTPS_PROXY=a:1, http://x.org, ''",
        "http_proxy=a:1, http://x.org, a",
        "HTTP_PROXY=a:1, http://x.org, ''",
        "ALL_PROXY=a:1, http://x.org, a",
        "all_proxy=a:1 no_proxy=.x.org, https://hub.x.org, ''",
        "all_proxy=a:1 no_proxy=x.org, https://x.org, ''",
        "all_proxy=a:1 NO_PROXY=x.org, https://ax.org, a",
        "all_proxy=a:1 no_proxy=*, https://x.org, ''"
    })
    void readsProxiesAsCurlDoes(String variables, URI address, String proxy) throws IOException {
        URI found = new EnvProxySelector(environment(variables)).proxyFor(address);
        assertThat(found == null ? "" : found.getHost()).isEqualTo(proxy);
    }

    private static Map<String, String> environment(String variables) {
        Map<String, String> environment = new java.util.TreeMap<>();
        for (String variable : variables.split(" ", -1)) {
            environment.put(variable.split("=", 2)[0], variable.split("=", 2)[1]);
        }
        return environment;
    }

    @Test
    void anUnsupportedProxyIsReportedWithoutItsPassword() {
        assertThatThrownBy(() ->
                        HubConnection.of(
                                Map.of("ALL_PROXY", "socks5://me:secret@a:1"), TestDefaults.HANG))
                .hasMessageContaining("it should read http://HOST:PORT")
                .hasMessageNotContaining("secret");
    }

    @Test
    void overHttpTheProxyGetsItsCredentialsAndTheHubToken() throws Exception {
        HttpServer proxy =
                HttpServer.create(new InetSocketAddress(InetAddress.getLoopbackAddress(), 0), 0);
        proxy.createContext(
                "/",
                exchange -> {
                    String credentials =
                            exchange.getRequestHeaders().getFirst("Proxy-Authorization")
                                    + " "
                                    + exchange.getRequestHeaders().getFirst("Authorization");
                    byte[] bytes = credentials.getBytes(StandardCharsets.UTF_8);
                    exchange.sendResponseHeaders(200, bytes.length);
                    exchange.getResponseBody().write(bytes);
                    exchange.close();
                });
        proxy.start();
        Map<String, String> environment =
                Map.of(
                        "http_proxy",
                        "http://me:pass%20word@127.0.0.1:" + proxy.getAddress().getPort(),
                        "HF_ENDPOINT",
                        "http://hub.invalid",
                        "HF_TOKEN",
                        "token");
        try (HubConnection web = HubConnection.of(environment, TestDefaults.HANG)) {
            HttpResponse<String> response =
                    web.web()
                            .httpClient()
                            .send(
                                    web.newRequest(URI.create("http://hub.invalid/a")).build(),
                                    HttpResponse.BodyHandlers.ofString());
            assertThat(response.body()).isEqualTo("Basic bWU6cGFzcyB3b3Jk Bearer token");
        } finally {
            proxy.stop(0);
        }
    }

    @Test
    void overHttpsTheProxyGetsItsCredentialsButNotTheHubToken() throws Exception {
        try (ServerSocket proxy = new ServerSocket(0, 1, InetAddress.getLoopbackAddress())) {
            CompletableFuture<String> request =
                    CompletableFuture.supplyAsync(() -> readRequestHead(proxy));
            Map<String, String> environment =
                    Map.of(
                            "https_proxy",
                            "http://me:pass@127.0.0.1:" + proxy.getLocalPort(),
                            "HF_ENDPOINT",
                            "https://hub.invalid",
                            "HF_TOKEN",
                            "token");
            try (HubConnection web = HubConnection.of(environment, TestDefaults.HANG)) {
                var _ =
                        web.web()
                                .httpClient()
                                .sendAsync(
                                        web.newRequest(URI.create("https://hub.invalid/a")).build(),
                                        HttpResponse.BodyHandlers.discarding());
                assertThat(request.get(TestDefaults.HANG_SECONDS, TimeUnit.SECONDS))
                        .startsWith("CONNECT hub.invalid:443")
                        .contains("Basic bWU6cGFzcw==")
                        .doesNotContain("token");
            }
        }
    }

    private static String readRequestHead(ServerSocket proxy) {
        try (Socket caller = proxy.accept()) {
            InputStream in = caller.getInputStream();
            StringBuilder text = new StringBuilder();
            while (text.indexOf("\r\n\r\n") < 0) {
                text.append((char) in.read());
            }
            return text.toString();
        } catch (IOException e) {
            return e.toString();
        }
    }

    @ParameterizedTest
    @CsvSource({
        "Retry-After, 7, 7",
        "Retry-After, 'Thu, 01 Jan 1970 00:01:00 GMT', 60",
        "Retry-After, 99999999, 600",
        "Retry-After, soon, 0",
        "RateLimit, '\"resolvers\";r=0;t=55', 56",
        "RateLimit, '\"resolvers\";r=12;t=55', 0"
    })
    void parsesRetryAfterAndRateLimitHeaders(String header, String value, long seconds) {
        HttpHeaders headers = HttpHeaders.of(Map.of(header, List.of(value)), (_, _) -> true);
        assertThat(RetryAfter.parse(headers, Instant.EPOCH)).isEqualTo(Duration.ofSeconds(seconds));
    }
}
