package coop.sahkar.deploy.cli;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.sun.net.httpserver.Headers;
import com.sun.net.httpserver.HttpHandlers;
import com.sun.net.httpserver.HttpServer;
import coop.sahkar.base.process.CommandFailure;
import coop.sahkar.deploy.cli.connect.PoolHttp;
import coop.sahkar.governance.reply.MemberReplies.Applicant;
import coop.sahkar.governance.reply.Profile;
import coop.sahkar.proto.tls.Role;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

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

    @Test
    void aReplyMayHaveFurtherFieldsAndLackOptionalOnes() throws Exception {
        assertThat(getApplicant("{\"name\":\"asha\",\"public_name\":\"Attic\",\"colour\":1}"))
                .isEqualTo(
                        new Applicant("asha", new Profile(Optional.of("Attic"), Optional.empty())));
    }

    @ParameterizedTest
    @ValueSource(
            strings = {
                "{}",
                "{\"name\":null}",
                "{\"name\":[\"sk-sahkar-1\"]}",
                "{\"name\":\"asha\",\"application\":{\"text\":\"\"}}"
            })
    void aMalformedReplyFailsWithoutBeingQuoted(String reply) {
        assertThatThrownBy(() -> getApplicant(reply))
                .isInstanceOf(CommandFailure.class)
                .hasMessageContaining("check the address")
                .hasMessageNotContaining("sk-sahkar")
                .hasNoCause();
    }

    private static Applicant getApplicant(String reply) throws IOException {
        HttpServer server =
                HttpServer.create(new InetSocketAddress(InetAddress.getLoopbackAddress(), 0), 0);
        server.createContext("/", HttpHandlers.of(200, new Headers(), reply));
        server.start();
        try {
            return PoolHttp.pinned(
                            "", List.of("127.0.0.1:" + server.getAddress().getPort()), _ -> "")
                    .get("/", Applicant.class);
        } finally {
            server.stop(0);
        }
    }
}
