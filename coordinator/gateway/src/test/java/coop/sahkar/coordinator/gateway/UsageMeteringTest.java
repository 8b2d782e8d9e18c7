package coop.sahkar.coordinator.gateway;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import coop.sahkar.coordinator.usage.UsageEvent;
import coop.sahkar.proto.RouteStage;
import coop.sahkar.proto.SealedTicket;
import coop.sahkar.proto.SessionId;
import coop.sahkar.proto.Span;
import coop.sahkar.proto.Ticket;
import coop.sahkar.proto.Tickets;
import coop.sahkar.proto.Wire;
import coop.sahkar.proto.v1.FinishReason;
import coop.sahkar.proto.v1.GenerationEvent;
import coop.sahkar.proto.v1.Rerouted;
import coop.sahkar.testing.TestDefaults;
import io.grpc.Status;
import java.security.GeneralSecurityException;
import java.security.KeyPair;
import java.security.KeyPairGenerator;
import java.util.List;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;

/** Usage metering: the gateway counts the tokens that heads deliver, not those they claim. */
class UsageMeteringTest {
    private static final String STREAM = GatewayFixture.chat(",\"stream\":true");

    /** The estimate for "What is a worker?", which has 17 bytes. */
    private static final long PROMPT_TOKENS = 13;

    @RegisterExtension static final GatewayFixture.Shared SERVER = new GatewayFixture.Shared();

    private final GatewayFixture fixture = SERVER.get();
    private final RecordingUsageService usage = fixture.pool.usage;

    @Test
    void deliveredTokensAreCountedInsteadOfTheHeadsClaim() {
        fixture.head(
                "a",
                (_, call) -> {
                    call.started();
                    call.token(0, "one ");
                    call.token(1, "two");
                    call.finished(FinishReason.FINISH_REASON_STOP, 1_000);
                });
        assertThat(fixture.caller.chat(STREAM).body()).contains("two");
        awaitTokens(2);
        assertThat(usage.promptTokens()).isEqualTo(PROMPT_TOKENS);
        UsageEvent event = usage.events.getFirst();
        assertThat(event.account()).startsWith("payer-of-");
        assertThat(event.modelId()).isEqualTo(ScriptedPool.MODEL);
        assertThat(event.stages()).extracting(RouteStage::workerId).containsExactly("a");
    }

    @Test
    void eachHeadEarnsForWhatItDelivered() {
        fixture.head(
                "a",
                (_, call) -> {
                    call.started();
                    call.token(0, "one ");
                    call.out.onError(Status.UNAVAILABLE.asRuntimeException());
                });
        fixture.head("b", ScriptedHead.replying("one ", "two ", "three"));
        fixture.caller.chat(STREAM);
        awaitTokens(3);
        assertThat(usage.events).hasSize(2);
        assertThat(usage.events.getFirst().stages().getFirst().workerId()).isEqualTo("a");
        assertThat(usage.events.getFirst().promptTokens()).isEqualTo(PROMPT_TOKENS);
        assertThat(usage.events.getLast().stages().getFirst().workerId()).isEqualTo("b");
        assertThat(usage.events.getLast().completionTokens()).isEqualTo(2);
        assertThat(usage.events.getLast().promptTokens()).isZero();
    }

    @Test
    void clientThatDisconnectsPaysForDeliveredTokens() throws Exception {
        CountDownLatch firstTokenSent = new CountDownLatch(1);
        fixture.head(
                "a",
                (_, call) -> {
                    call.started();
                    call.token(0, "one ");
                    firstTokenSent.countDown();
                });
        var response =
                fixture.caller
                        .http()
                        .sendAsync(
                                fixture.caller.postRequest("/v1/chat/completions", STREAM),
                                java.net.http.HttpResponse.BodyHandlers.ofInputStream());
        assertThat(firstTokenSent.await(TestDefaults.HANG_SECONDS, TimeUnit.SECONDS)).isTrue();
        var body = Caller.result(response).body();
        assertThat(body.read()).isPositive();
        body.close();
        awaitTokens(1);
    }

    @Test
    void failedRequestIsNotCharged() {
        fixture.head("a", (_, call) -> call.out.onError(Status.UNAVAILABLE.asRuntimeException()));
        var reply = fixture.caller.chatAsync(GatewayFixture.chat(""));
        fixture.awaitRetry();
        fixture.pool.remove("a");
        fixture.jump(GatewayFixture.TIMEOUTS.rerouteMillis());
        assertThat(Caller.result(reply).status()).isGreaterThan(400);
        assertThat(usage.events).isEmpty();
    }

    @Test
    void signedRouteIsCredited() throws GeneralSecurityException {
        KeyPair pair = KeyPairGenerator.getInstance("Ed25519").generateKeyPair();
        usage.keys.put("known", pair.getPublic());
        assertThat(afterReroute(pair, "known", "spare").stages())
                .extracting(RouteStage::workerId)
                .containsExactly("a", "spare");
    }

    @Test
    void forgedRouteIsNotCredited() throws GeneralSecurityException {
        KeyPair pair = KeyPairGenerator.getInstance("Ed25519").generateKeyPair();
        UsageEvent event = afterReroute(pair, "forged", "friend");
        assertThat(event.stages()).extracting(RouteStage::workerId).containsExactly("b");
    }

    private UsageEvent afterReroute(KeyPair pair, String keyId, String spare) {
        fixture.head(
                "a",
                (_, call) -> {
                    call.started();
                    call.token(0, "one ");
                    call.out.onNext(rerouted(pair, keyId, spare));
                    call.token(1, "two");
                    call.finished(FinishReason.FINISH_REASON_STOP, 2);
                });
        fixture.head("b", ScriptedHead.replying("one ", "two"));
        fixture.caller.chat(STREAM);
        awaitTokens(2);
        return usage.events.getLast();
    }

    private static GenerationEvent rerouted(KeyPair pair, String keyId, String spare) {
        List<RouteStage> stages =
                List.of(
                        new RouteStage("a", "h:1", new Span(0, 3)),
                        new RouteStage(spare, "h:2", new Span(3, 6)));
        Ticket next =
                new Ticket(new SessionId(1, 2), 2, ScriptedPool.MODEL, 6, stages, "", 512, 1, 1);
        SealedTicket sealed = Tickets.seal(next, keyId, pair.getPrivate());
        return GenerationEvent.newBuilder()
                .setRerouted(
                        Rerouted.newBuilder()
                                .setEpoch(2)
                                .addAllRoute(stages.stream().map(Wire::toWire).toList())
                                .setTicket(Tickets.toWire(sealed)))
                .build();
    }

    private void awaitTokens(int tokens) {
        await().untilAsserted(() -> assertThat(usage.completionTokens()).isEqualTo(tokens));
    }
}
