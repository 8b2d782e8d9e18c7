package coop.sahkar.deploy.cli;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.sun.net.httpserver.HttpServer;
import coop.sahkar.deploy.cli.connect.PoolHttp;
import coop.sahkar.proto.tls.Role;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.util.List;
import java.util.Map;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.Test;

class PoolHttpTest {
    @Test
    void afterABrokenConnectionOnlyARequestForATokenIsRepeated() throws IOException {
        AtomicInteger requests = new AtomicInteger();
        HttpServer server =
                HttpServer.create(new InetSocketAddress(InetAddress.getLoopbackAddress(), 0), 0);
        server.createContext(
                "/",
                exchange -> {
                    requests.incrementAndGet();
                    exchange.close();
                });
        server.start();
        try {
            PoolHttp pool =
                    PoolHttp.pinned(
                            "", List.of("127.0.0.1:" + server.getAddress().getPort()), _ -> "");
            assertThatThrownBy(() -> pool.post("/v1/account/keys", Map.of()))
                    .hasMessageContaining("broke");
            assertThat(requests.getAndSet(0)).isEqualTo(1);
            assertThatThrownBy(() -> pool.joinToken(Role.WORKER)).hasMessageContaining("broke");
            assertThat(requests).hasValue(3);
        } finally {
            server.stop(0);
        }
    }
}
