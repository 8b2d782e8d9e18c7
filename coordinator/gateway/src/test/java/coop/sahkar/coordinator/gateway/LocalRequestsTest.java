package coop.sahkar.coordinator.gateway;

import static org.assertj.core.api.Assertions.assertThat;

import com.linecorp.armeria.common.HttpMethod;
import com.linecorp.armeria.common.RequestHeaders;
import coop.sahkar.coordinator.gateway.core.TrustedProxies;
import coop.sahkar.coordinator.gateway.http.Callers;
import java.net.InetAddress;
import java.util.List;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class LocalRequestsTest {
    @ParameterizedTest
    @CsvSource({
        "127.0.0.1, localhost:7311, accept, */*, true",
        "::1, [::1]:7311, origin, http://localhost:3000, true",
        "127.0.0.1, 127.0.0.1:7311, origin, app://editor, true",
        "192.0.2.7, localhost:7311, accept, */*, false",
        "127.0.0.2, localhost:7311, accept, */*, false",
        "127.0.0.1, pool.example.org, accept, */*, false",
        "127.0.0.1, localhost.example.org, accept, */*, false",
        "127.0.0.1, localhost:7311, x-forwarded-for, 127.0.0.1, false",
        "127.0.0.1, localhost:7311, forwarded, for=192.0.2.7, false",
        "127.0.0.1, localhost:7311, x-real-ip, 192.0.2.7, false",
        "127.0.0.1, localhost:7311, origin, https://example.org, false",
        "127.0.0.1, localhost:7311, origin, null, false"
    })
    void onlyADirectRequestOfThisMachineIsLocal(
            String peer, String host, String header, String value, boolean local) {
        InetAddress address = InetAddress.ofLiteral(peer);
        RequestHeaders headers =
                RequestHeaders.builder(HttpMethod.POST, "/")
                        .authority(host)
                        .add(header, value)
                        .build();

        assertThat(LocalRequests.isLocal(address, headers, TrustedProxies.NONE)).isEqualTo(local);
        assertThat(LocalRequests.isLocal(address, headers, TrustedProxies.parse(List.of(peer))))
                .as("from a trusted proxy's address")
                .isFalse();
    }

    @ParameterizedTest
    @CsvSource({
        "127.0.0.1, host.docker.internal:7311, accept, */*, true",
        "127.0.0.1, host.containers.internal, accept, */*, true",
        "192.0.2.7, host.docker.internal:7311, accept, */*, false",
        "127.0.0.1, host.docker.internal.example.org, accept, */*, false",
        "127.0.0.1, host.docker.internal:7311, x-forwarded-for, 192.0.2.7, false",
        "127.0.0.1, host.docker.internal:7311, origin, https://example.org, false"
    })
    void aContainerCallsItsHostByName(
            String peer, String host, String header, String value, boolean local) {
        InetAddress address = InetAddress.ofLiteral(peer);
        RequestHeaders headers =
                RequestHeaders.builder(HttpMethod.POST, "/")
                        .authority(host)
                        .add(header, value)
                        .build();

        assertThat(LocalRequests.isLocalContainer(address, headers, TrustedProxies.NONE))
                .isEqualTo(local);
        assertThat(LocalRequests.isLocal(address, headers, TrustedProxies.NONE)).isFalse();
    }

    @ParameterizedTest
    @CsvSource({
        "authorization, Bearer ollama, false",
        "authorization, Bearer, false",
        "authorization, Basic b2xsYW1hOg==, false",
        "x-api-key, sk-no-key-required, false",
        "api-key, ollama, false",
        "authorization, Bearer sk-sahkar-0, true",
        "authorization, SK-SAHKAR-0, true",
        "x-api-key, sk-sahkar-0, true",
        "api-key, sk-sahkar-0, true"
    })
    void onlyAPlaceholderIsReplacedByTheOwnersKey(String header, String value, boolean poolKey) {
        RequestHeaders headers = RequestHeaders.of(HttpMethod.GET, "/api/tags", header, value);
        assertThat(!Callers.key(headers).isEmpty()).isEqualTo(poolKey);
    }
}
