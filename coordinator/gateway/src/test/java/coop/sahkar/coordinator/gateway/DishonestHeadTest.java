package coop.sahkar.coordinator.gateway;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import coop.sahkar.coordinator.limits.UsageSnapshot;
import coop.sahkar.proto.RouteStage;
import coop.sahkar.proto.Span;
import coop.sahkar.proto.Wire;
import coop.sahkar.proto.v1.CallSyntaxMessage;
import coop.sahkar.proto.v1.FinishReason;
import coop.sahkar.proto.v1.Finished;
import coop.sahkar.proto.v1.GenerateRequest;
import coop.sahkar.proto.v1.GenerationEvent;
import coop.sahkar.proto.v1.Rerouted;
import coop.sahkar.proto.v1.ResumePoint;
import coop.sahkar.proto.v1.Started;
import java.security.GeneralSecurityException;
import java.security.KeyPairGenerator;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import tools.jackson.databind.JsonNode;

/** Heads on loopback that report what they should not. */
class DishonestHeadTest {
    @RegisterExtension static final GatewayFixture.Shared SHARED = new GatewayFixture.Shared();

    private static final int HUGE = 1_000_000_000;
    private static final String CALL = "<tool_call>{\"name\":\"sh\",\"arguments\":{}}</tool_call>";

    private final GatewayFixture fixture = SHARED.get();

    @ParameterizedTest
    @ValueSource(ints = {HUGE, -1})
    void countsAreBoundedByTheTicketAndTheDeliveredTokens(int count) {
        fixture.head(
                "a",
                (_, call) -> {
                    call.started();
                    call.token(0, "one");
                    finish(call, count);
                });

        JsonNode usage = fixture.caller.chat(GatewayFixture.chat("")).json().path("usage");

        assertThat(usage.path("completion_tokens").asLong()).isBetween(1L, 2L);
        assertThat(usage.path("prompt_tokens").asLong()).isEqualTo(ScriptedHead.PROMPT_TOKENS);
        await().untilAsserted(() -> assertThat(chargedTokens()).isBetween(8L, 9L));
    }

    @Test
    void aPromptCountsNoMoreThanTheRequestCanHold() {
        fixture.pool.contextLength = 100_000;
        fixture.head(
                "a",
                (_, call) -> {
                    call.started(Started.newBuilder().setPromptTokens(90_000));
                    finish(call, 90_000);
                });

        Finished finished = fixture.generate(request()).getLast().getFinished();

        assertThat(finished.getPromptTokens()).isBetween(1, 300);
        await().untilAsserted(() -> assertThat(chargedTokens()).isBetween(1L, 300L));
    }

    @Test
    void aHeadThatExceedsMaxTokensIsReplaced() {
        fixture.head("a", ScriptedHead.replying("1", "2", "x", "x"));
        fixture.head("b", ScriptedHead.replying("1", "2"));

        List<GenerationEvent> events = fixture.generate(request().setMaxTokens(2));

        assertThat(events).filteredOn(GenerationEvent::hasDelta).hasSize(2);
        assertThat(events.getLast().getFinished().getCompletionTokens()).isEqualTo(2);
    }

    @Test
    void theStartEventHasOnlyWhatTheCoordinatorKnows() {
        fixture.head(
                "a",
                (_, call) -> {
                    Started.Builder started =
                            Started.newBuilder()
                                    .setPromptTokens(ScriptedHead.PROMPT_TOKENS)
                                    .setRequestId("forged")
                                    .setModelId("forged")
                                    .addCoordinators("forged.invalid:1")
                                    .setResume(ResumePoint.newBuilder().setDefaults("forged"))
                                    .setCallSyntax(CallSyntaxMessage.CALL_SYNTAX_TAGGED)
                                    .setGuestWorkers(true);
                    started.addRouteBuilder().setWorkerId("forged");
                    call.out.onNext(GenerationEvent.newBuilder().setStarted(started).build());
                    call.token(0, CALL);
                    call.stopped("forged", 1);
                });

        List<GenerationEvent> events = fixture.generate(request());

        assertThat(events.toString()).doesNotContain("forged", "call_syntax", "guest_workers");
        assertThat(events.getFirst().getStarted().getModelId()).isEqualTo(ScriptedPool.MODEL);
        assertThat(fixture.caller.chat(GatewayFixture.chat("")).body())
                .doesNotContain("tool_calls");
    }

    @Test
    void aRouteThatNoCoordinatorSignedIsNeitherSignedNorAnnounced()
            throws GeneralSecurityException {
        fixture.pool.signer = KeyPairGenerator.getInstance("Ed25519").generateKeyPair();
        fixture.head(
                "a",
                (_, call) -> {
                    call.started();
                    RouteStage stage = new RouteStage("forged", "forged.invalid:1", new Span(0, 6));
                    call.out.onNext(
                            GenerationEvent.newBuilder()
                                    .setRerouted(
                                            Rerouted.newBuilder()
                                                    .setEpoch(2)
                                                    .addRoute(Wire.toWire(stage)))
                                    .build());
                    call.token(0, "altered");
                    call.finished(FinishReason.FINISH_REASON_STOP, 1);
                });
        fixture.head("b", ScriptedHead.replying("honest"));

        assertThat(fixture.generate(request()).toString())
                .contains("honest")
                .doesNotContain("forged", "altered");
    }

    private static void finish(ScriptedHead.Call call, int count) {
        call.out.onNext(
                GenerationEvent.newBuilder()
                        .setFinished(
                                Finished.newBuilder()
                                        .setReason(FinishReason.FINISH_REASON_STOP)
                                        .setPromptTokens(count)
                                        .setCompletionTokens(count))
                        .build());
        call.out.onCompleted();
    }

    private long chargedTokens() {
        return fixture.pool.accessControl().usage().get().orElseThrow().stream()
                .mapToLong(UsageSnapshot::tokensToday)
                .sum();
    }

    private static GenerateRequest.Builder request() {
        return GenerateRequest.newBuilder().setModel(ScriptedPool.NAME).setPrompt("Once");
    }
}
