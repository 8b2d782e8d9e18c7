package coop.sahkar.deploy.e2e;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import coop.sahkar.testing.SystemStage;
import org.junit.jupiter.api.Test;

/**
 * Runs the pool of the distribution's compose file. It must serve requests, also after its
 * coordinator is killed, and a worker must stop cleanly.
 */
@SystemStage
@ChangesHostNetwork
class ContainerIT {
    private static final String MODEL =
            "/opt/sahkar/models/sahkar-tiny/sahkar-tiny-Q8_0.gguf"; // in the image
    private static final String QUESTION =
            """
            {"model": "sahkar-tiny-q8_0", "temperature": 0, "max_tokens": 40,
             "messages": [{"role": "user", "content": "What is a worker?"}]}
            """;
    private static final String COORDINATOR = "coordinator-1";

    @Test
    void aPoolRunsInContainers() throws Exception {
        assumeTrue(
                Containers.isAvailable(),
                "containers, which need a Docker daemon that this process may use");
        try (Containers containers = Containers.build()) {
            containers.start(COORDINATOR, COORDINATOR);
            containers.start("worker", "worker-1");
            containers.start("worker", "worker-2");
            awaitReady(containers);
            containers.checkHealth(COORDINATOR);
            assertThat(containers.runToCompletion("publish", "--min-stages", "2", MODEL))
                    .contains("Published");
            awaitCompletion(containers);

            containers.act("kill", COORDINATOR);
            containers.act("start", COORDINATOR);
            awaitReady(containers);
            awaitCompletion(containers);

            containers.act("stop", "worker-1");
            assertThat(containers.inspect("worker-1", "{{.State.ExitCode}}"))
                    .as(containers.logs("worker-1"))
                    .isEqualTo("0");
            awaitCompletion(containers);
        }
    }

    /** Looks up the port each time, because a restarted container gets a new one. */
    private static void awaitReady(Containers containers) {
        Http gateway = containers.gateway(COORDINATOR);
        await("the coordinator")
                .ignoreExceptions()
                .until(() -> gateway.get("/health/ready").statusCode() == 200);
    }

    private static void awaitCompletion(Containers containers) {
        Http gateway = containers.gateway(COORDINATOR);
        await("a completion")
                .untilAsserted(() ->
                        assertThat(gateway.post("/v1/chat/completions", QUESTION).body())
                                .contains("A worker is a computer"));
    }
}
