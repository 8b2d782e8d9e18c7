package coop.sahkar.deploy.cli.worker;

import static org.assertj.core.api.Assertions.assertThat;

import com.sun.net.httpserver.HttpServer;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.ServerSocket;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;

class EngineOfferTest {
    private final List<HttpServer> servers = new ArrayList<>();

    @AfterEach
    void stop() {
        servers.forEach(server -> server.stop(0));
    }

    @Test
    void offersTheFirstEngineThatHasAModel() throws Exception {
        int engine =
                serve(
                        """
                        {"data": [{"id": "tiny", "owned_by": "vllm", "max_model_len": 512}]}
                        """);
        List<Integer> ports =
                List.of(0, serve("<html>Another program</html>"), serve("{\"data\": []}"), engine);
        assertThat(EngineOffer.find(ports, Duration.ofMinutes(1)).orElseThrow().question())
                .startsWith("Found vLLM at http://127.0.0.1:%d, with tiny. ".formatted(engine));
    }

    @Test
    void aSilentServerDoesNotHoldUpTheStart() throws Exception {
        try (ServerSocket silent = new ServerSocket(0, 1, InetAddress.getLoopbackAddress())) {
            assertThat(EngineOffer.find(List.of(silent.getLocalPort()), Duration.ofMillis(200)))
                    .isEmpty();
        }
    }

    /** Returns the port of a server that gives this reply to every request. */
    private int serve(String reply) throws IOException {
        HttpServer server =
                HttpServer.create(new InetSocketAddress(InetAddress.getLoopbackAddress(), 0), 0);
        server.createContext(
                "/",
                exchange -> {
                    byte[] body = reply.getBytes(StandardCharsets.UTF_8);
                    exchange.sendResponseHeaders(200, body.length);
                    exchange.getResponseBody().write(body);
                    exchange.close();
                });
        server.start();
        servers.add(server);
        return server.getAddress().getPort();
    }
}
