package coop.sahkar.coordinator.gateway.generation;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.coordinator.gateway.GatewayFixture;
import coop.sahkar.coordinator.gateway.ScriptedHead;
import coop.sahkar.coordinator.gateway.ScriptedPool;
import coop.sahkar.coordinator.gateway.core.ModelResolver;
import coop.sahkar.coordinator.gateway.page.PageVisibility;
import coop.sahkar.proto.v1.FinishReason;
import coop.sahkar.proto.v1.GenerationEvent;
import coop.sahkar.proto.v1.Rerouted;
import io.grpc.Status;
import java.util.Map;
import java.util.Random;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;

/** Tests how probes of failing models are sent to heads. */
class ProbeClientTest {
    @RegisterExtension static final GatewayFixture.Shared SERVER = new GatewayFixture.Shared();

    private final GatewayFixture fixture = SERVER.get();
    private final GenerationRunner runner =
            new GenerationRunner(
                    fixture.pool,
                    GatewayFixture.TIMEOUTS,
                    new ModelResolver(fixture.pool, Map.of()),
                    PageVisibility.POOL);
    private final ProbeClient probes = new ProbeClient(runner, new Random(1));

    @AfterEach
    void close() {
        runner.close();
    }

    @Test
    void completedProbeSucceedsAndReleasesItsRoute() throws InterruptedException {
        fixture.head("w1", ScriptedHead.replying("A", " computer."));
        assertThat(probes.responds(ScriptedPool.MODEL)).isTrue();
        assertThat(fixture.pool.released).hasSize(1);
    }

    @Test
    void probeWithoutARouteFails() throws InterruptedException {
        assertThat(probes.responds(ScriptedPool.MODEL)).isFalse();
    }

    @Test
    void abortedProbeFails() throws InterruptedException {
        ScriptedHead head =
                fixture.head(
                        "w1",
                        (_, call) -> call.out.onError(Status.UNAVAILABLE.asRuntimeException()));
        assertProbeFails("an aborted call");
        head.setScript((_, call) -> {
            call.started();
            call.out.onNext(
                    GenerationEvent.newBuilder()
                            .setRerouted(Rerouted.getDefaultInstance())
                            .build());
            call.finished(FinishReason.FINISH_REASON_LENGTH, 0);
        });
        assertProbeFails("a repaired route");
        head.setScript((_, call) -> {
            for (int i = 0; i <= ProbeClient.MAX_TOKENS; i++) {
                call.token(i, "more");
            }
            call.finished(FinishReason.FINISH_REASON_LENGTH, ProbeClient.MAX_TOKENS);
        });
        assertProbeFails("more tokens than requested");
        assertThat(fixture.pool.released).hasSize(3);
    }

    private void assertProbeFails(String reason) throws InterruptedException {
        assertThat(probes.responds(ScriptedPool.MODEL)).as(reason).isFalse();
    }
}
