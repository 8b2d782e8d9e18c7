package coop.sahkar.worker.relay;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import com.offbynull.portmapper.gateway.Bus;
import com.offbynull.portmapper.gateways.network.NetworkGateway;
import com.offbynull.portmapper.gateways.network.internalmessages.KillNetworkRequest;
import com.offbynull.portmapper.mapper.PortMapper;
import com.offbynull.portmapper.mappers.upnpigd.PortMapperUpnpIgdPortMapper;
import com.sun.net.httpserver.HttpExchange;
import com.sun.net.httpserver.HttpServer;
import coop.sahkar.testing.ManualTime;
import coop.sahkar.testing.TestDefaults;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.URI;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import org.apache.commons.lang3.Range;
import org.junit.jupiter.api.Test;

class PortMappingTest {
    private static final String SERVICE = "urn:schemas-upnp-org:service:WANIPConnection:1";

    private final List<String> accepted = new CopyOnWriteArrayList<>();

    @Test
    void aRouterWithOnlyPermanentLeasesGetsOneThatIsRemovedLater() throws Exception {
        InetAddress loopback = InetAddress.getLoopbackAddress();
        HttpServer server = HttpServer.create(new InetSocketAddress(loopback, 0), 0);
        server.createContext("/", this::respond);
        server.start();
        Bus network = NetworkGateway.create().getBus();
        try (ManualTime time = new ManualTime(Instant.EPOCH, TestDefaults.TIMEOUT_FACTOR);
                PortMapping mapping = new PortMapping(time)) {
            PortMapper router =
                    new PortMapperUpnpIgdPortMapper(
                            network,
                            loopback,
                            URI.create(
                                            "http://127.0.0.1:"
                                                    + server.getAddress().getPort()
                                                    + "/control")
                                    .toURL(),
                            null,
                            SERVICE,
                            Range.of(1L, 65_535L),
                            Range.of(0L, 604_800L),
                            false);

            assertThat(mapping.map(router, 40_000)).isEqualTo(40_000);
            assertThat(accepted).contains("AddPortMapping").doesNotContain("DeletePortMapping");

            time.jump(Duration.ofMinutes(2));
            await().until(() -> accepted.contains("DeletePortMapping"));
        } finally {
            network.send(new KillNetworkRequest());
            server.stop(0);
        }
    }

    private void respond(HttpExchange exchange) throws IOException {
        try (exchange) {
            String request =
                    new String(exchange.getRequestBody().readAllBytes(), StandardCharsets.UTF_8);
            String action =
                    exchange.getRequestHeaders().getFirst("SOAPAction").replaceAll(".*#|\"", "");
            boolean refused = request.matches("(?s).*<NewLeaseDuration>[1-9].*");
            String content =
                    refused
                            ? "<s:Fault><detail><UPnPError><errorCode>725</errorCode></UPnPError></detail></s:Fault>"
                            : "<u:%sResponse><NewExternalIPAddress>192.0.2.1</NewExternalIPAddress></u:%<sResponse>"
                                    .formatted(action);
            byte[] body =
                    ("<s:Envelope><s:Body>" + content + "</s:Body></s:Envelope>")
                            .getBytes(StandardCharsets.UTF_8);
            if (!refused) {
                accepted.add(action);
            }
            exchange.getResponseHeaders().set("Connection", "close");
            exchange.sendResponseHeaders(refused ? 500 : 200, body.length);
            exchange.getResponseBody().write(body);
        }
    }
}
