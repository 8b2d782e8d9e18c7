package coop.sahkar.coordinator.gateway;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import coop.sahkar.coordinator.gateway.completion.ResumableStreamRegistry;
import coop.sahkar.coordinator.gateway.core.GatewayLimits;
import coop.sahkar.coordinator.gateway.core.Problems;
import coop.sahkar.proto.Problem;
import java.net.http.HttpRequest;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/**
 * A request costs workers nothing before its limits allow it, and what it then costs is charged.
 */
class AdmissionTest {
    private static final String LONG_TEXT = "word ".repeat(20_000);

    @RegisterExtension static final GatewayFixture.Shared SERVER = new GatewayFixture.Shared();

    private final GatewayFixture fixture = SERVER.get();
    private final Caller caller = fixture.caller;
    private final ScriptedHead head = fixture.head("a", ScriptedHead.replying("fine"));

    private static String body(String fields, String text) {
        return ("{\"model\":\"" + ScriptedPool.NAME + "\"," + fields.replace('\'', '"') + "}")
                .replace("TEXT", text);
    }

    private void exhaustTheMinute() {
        fixture.pool.set("tiers.anonymous.requests_per_minute", 1);
        assertThat(caller.chat(GatewayFixture.chat("")).status()).isEqualTo(200);
    }

    @ParameterizedTest
    @CsvSource(
            delimiter = '|',
            quoteCharacter = '`',
            textBlock =
"""
/api/chat | 'messages':[{'role':'user','content':'TEXT'},{'role':'user','content':'TEXT'}]
/api/generate | 'prompt':'TEXT'
/v1/completions | 'prompt':'TEXT','suffix':'TEXT'
/v1/responses | 'input':'TEXT','truncation':'auto'
/infill | 'input_prefix':'TEXT','input_suffix':'TEXT'
/api/embed | 'input':'TEXT'
/v1/embeddings | 'input':'TEXT'
/tokenize | 'content':'TEXT'
/v1/messages/count_tokens | 'messages':[{'role':'user','content':'TEXT'}]
""")
    void aRefusedRequestReachesNoWorker(String path, String fields) {
        exhaustTheMinute();
        // Embeddings have an allowance of their own.
        await().until(() -> caller.post(path, body(fields, "short")).status() == 429);
        head.tokenized.clear();
        head.requests.clear();

        assertThat(caller.post(path, body(fields, LONG_TEXT)).status()).isEqualTo(429);
        assertThat(head.tokenized).isEmpty();
        assertThat(head.requests).isEmpty();
    }

    @Test
    void aPromptThatExceedsTheContextIsCharged() {
        fixture.pool.set("tiers.anonymous.tokens_per_day", 1_000_000);
        head.setScript((_, call) -> {
            call.out.onNext(
                    Problems.failedEvent(
                            Problem.of(Problem.Kind.CONTEXT_LENGTH_EXCEEDED, "too long"), ""));
            call.out.onCompleted();
        });

        assertThat(
                        caller.chat(
                                        body(
                                                "'messages':[{'role':'user','content':'TEXT'}]",
                                                LONG_TEXT))
                                .status())
                .isEqualTo(400);

        await().untilAsserted(() ->
                assertThat(fixture.pool.accessControl().usage().get().orElseThrow())
                        .singleElement()
                        .satisfies(
                                used -> assertThat(used.tokensToday()).isBetween(100L, 10_000L)));
    }

    @Test
    void refusedStreamsHoldNoPlaceAmongTheResumableOnes() {
        exhaustTheMinute();
        HttpRequest resumable =
                HttpRequest.newBuilder(
                                caller.postRequest(
                                        "/v1/chat/completions",
                                        GatewayFixture.chat(",\"stream\":true")),
                                (_, _) -> true)
                        .header(ResumableStreamRegistry.REQUEST_HEADER, "true")
                        .build();
        for (int i = 0; i <= GatewayLimits.MAX_RESUMABLE_STREAMS; i++) {
            assertThat(caller.send(resumable).body()).doesNotContain("resumable");
        }

        fixture.jump(61_000);
        assertThat(caller.send(resumable).body()).contains("fine");
    }

    @Test
    void largeRefusedBodiesAreNotParsedForLong() {
        String invalid =
                body(
                        "'messages':'TEXT'",
                        "x".repeat(GatewayLimits.MAX_REFUSED_BYTES_PER_MINUTE / 4));

        // Programs on the coordinator's own machine are exempt.
        HttpRequest remote =
                HttpRequest.newBuilder(
                                caller.postRequest("/v1/chat/completions", invalid), (_, _) -> true)
                        .header("x-forwarded-for", "192.0.2.1")
                        .build();

        await().until(() -> caller.send(remote).body().contains("large requests were refused"));

        assertThat(caller.chat(GatewayFixture.chat("")).status()).isEqualTo(200);
    }
}
