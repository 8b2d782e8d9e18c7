package coop.sahkar.coordinator.gateway.generation;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.coordinator.audit.ProbeRequest;
import coop.sahkar.coordinator.audit.ProbeResult;
import coop.sahkar.coordinator.gateway.GatewayFixture;
import coop.sahkar.coordinator.gateway.ScriptedHead;
import coop.sahkar.coordinator.gateway.ScriptedPool;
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

/** Tests how audit probes are sent to heads. */
class AuditClientTest {
    private static final ProbeRequest PROBE =
            new ProbeRequest(ScriptedPool.MODEL, "What is a worker?", true, 16, 0);

    @RegisterExtension static final GatewayFixture.Shared SERVER = new GatewayFixture.Shared();

    private final GatewayFixture fixture = SERVER.get();
    private final GenerationRunner runner =
            new GenerationRunner(fixture.pool, GatewayFixture.TIMEOUTS);
    private final AuditClient audits = new AuditClient(runner, new Random(1));

    @AfterEach
    void close() {
        runner.close();
    }

    @Test
    void probeIsIndistinguishableFromAUserRequest() throws InterruptedException {
        fixture.pool.sessionCacheMillis = 60_000;
        ScriptedHead head = fixture.head("w1", ScriptedHead.replying("A", " computer."));
        fixture.caller.chat(GatewayFixture.chat(",\"temperature\":0,\"max_tokens\":16"));
        audits.run(PROBE, List.of(), List.of());
        assertThat(head.requests).hasSize(2);
        assertThat(normalized(head.requests.get(1))).isEqualTo(normalized(head.requests.get(0)));
        assertThat(id(head.requests.get(1))).hasSameSizeAs(id(head.requests.get(0)));
    }

    /** Clears the fields that differ in every request. */
    private static RunRequest normalized(RunRequest run) {
        RunRequest.Builder normalized = run.toBuilder().clearTicket().clearAskedAtMillis();
        normalized.getRequestBuilder().clearRequestId().getSamplingBuilder().clearSeed();
        return normalized.build();
    }

    private static String id(RunRequest run) {
        return run.getRequest().getRequestId();
    }

    @Test
    void resultHasTheOutputAndItsWorkers() throws InterruptedException {
        fixture.head("w1", ScriptedHead.replying("No."));
        fixture.head("w2", ScriptedHead.replying("A", " computer."));
        assertThat(audits.run(PROBE, List.of("w1"), List.of()))
                .isEqualTo(
                        new ProbeResult.Completed(
                                List.of("w2"), 13, List.of(100, 101), "A computer."));
        assertThat(fixture.pool.released).hasSize(1);
        assertThat(audits.run(PROBE, List.of("w1", "w2"), List.of()))
                .isEqualTo(new ProbeResult.NoRoute());
    }

    @Test
    void abortedProbeFails() throws InterruptedException {
        ScriptedHead head =
                fixture.head(
                        "w1",
                        (_, call) -> call.out.onError(Status.UNAVAILABLE.asRuntimeException()));
        assertProbeFails("w1 aborted the call");
        head.setScript((_, call) -> {
            call.started();
            call.out.onNext(
                    GenerationEvent.newBuilder()
                            .setRerouted(Rerouted.getDefaultInstance())
                            .build());
        });
        assertProbeFails("its route was repaired");
        head.setScript((_, call) -> {
            for (int i = 0; i <= PROBE.maxTokens(); i++) {
                call.token(i, "more");
            }
            call.finished(FinishReason.FINISH_REASON_LENGTH, PROBE.maxTokens());
        });
        assertProbeFails("more tokens than requested");
        assertThat(fixture.pool.released).hasSize(3);
    }

    private void assertProbeFails(String reason) throws InterruptedException {
        assertThat(audits.run(PROBE, List.of(), List.of()))
                .isInstanceOfSatisfying(
                        ProbeResult.Failed.class,
                        failed -> assertThat(failed.reason()).contains(reason));
    }
}
