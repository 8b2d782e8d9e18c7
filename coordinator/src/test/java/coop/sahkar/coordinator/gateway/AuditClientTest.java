package coop.sahkar.coordinator.gateway;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.coordinator.audit.ProbeRequest;
import coop.sahkar.coordinator.audit.ProbeResult;
import coop.sahkar.proto.v1.FinishReason;
import coop.sahkar.proto.v1.GenerationEvent;
import coop.sahkar.proto.v1.Rerouted;
import coop.sahkar.proto.v1.RunRequest;
import io.grpc.Status;
import java.util.List;
import java.util.Random;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;

/** Questions of audits on their way to heads. */
class AuditClientTest {
    private static final ProbeRequest QUESTION =
            new ProbeRequest(ScriptedPool.MODEL, "What is a worker?", true, 16, 0);

    @RegisterExtension static final GatewayFixture.Shared SERVER = new GatewayFixture.Shared();

    private final GatewayFixture fixture = SERVER.get();
    private final GenerationRunner runner =
            new GenerationRunner(fixture.pool, GatewayFixture.TIMEOUTS);
    private final AuditClient audits = new AuditClient(runner, new Random(1));

    @AfterEach
    void end() {
        runner.close();
    }

    @Test
    void aHeadCannotTellThemFromAUsersQuestion() throws InterruptedException {
        fixture.pool.restMillis = 60_000;
        ScriptedHead head = fixture.head("w1", ScriptedHead.saying("A", " computer."));
        fixture.caller.chat(GatewayFixture.chat(",\"temperature\":0,\"max_tokens\":16"));
        audits.run(QUESTION, List.of(), List.of());
        assertThat(head.requests).hasSize(2);
        assertThat(general(head.requests.get(1))).isEqualTo(general(head.requests.get(0)));
        assertThat(id(head.requests.get(1))).hasSameSizeAs(id(head.requests.get(0)));
    }

    /** Without what is another one in each request. */
    private static RunRequest general(RunRequest run) {
        RunRequest.Builder general = run.toBuilder().clearTicket().clearAskedAtMillis();
        general.getRequestBuilder().clearRequestId().getSamplingBuilder().clearSeed();
        return general.build();
    }

    private static String id(RunRequest run) {
        return run.getRequest().getRequestId();
    }

    @Test
    void anAnswerIsWhatWasSaidAndByWhom() throws InterruptedException {
        fixture.head("w1", ScriptedHead.saying("No."));
        fixture.head("w2", ScriptedHead.saying("A", " computer."));
        assertThat(audits.run(QUESTION, List.of("w1"), List.of()))
                .isEqualTo(
                        new ProbeResult.Completed(List.of("w2"), List.of(100, 101), "A computer."));
        assertThat(fixture.pool.released).hasSize(1);
        assertThat(audits.run(QUESTION, List.of("w1", "w2"), List.of()))
                .isEqualTo(new ProbeResult.NoRoute());
    }

    @Test
    void whatDoesNotComeToItsEndCountsForNothing() throws InterruptedException {
        ScriptedHead head =
                fixture.head(
                        "w1",
                        (_, call) -> call.out.onError(Status.UNAVAILABLE.asRuntimeException()));
        assertSilence("w1 aborted the call");
        head.now((_, call) -> {
            call.started();
            call.out.onNext(
                    GenerationEvent.newBuilder()
                            .setRerouted(Rerouted.getDefaultInstance())
                            .build());
        });
        assertSilence("its route was repaired");
        head.now((_, call) -> {
            for (int i = 0; i <= QUESTION.maxTokens(); i++) {
                call.token(i, "more");
            }
            call.finished(FinishReason.FINISH_REASON_LENGTH, QUESTION.maxTokens());
        });
        assertSilence("more tokens than requested");
        assertThat(fixture.pool.released).hasSize(3);
    }

    private void assertSilence(String why) throws InterruptedException {
        assertThat(audits.run(QUESTION, List.of(), List.of()))
                .isInstanceOfSatisfying(
                        ProbeResult.Failed.class,
                        silence -> assertThat(silence.reason()).contains(why));
    }
}
