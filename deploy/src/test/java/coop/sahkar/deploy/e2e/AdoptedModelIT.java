package coop.sahkar.deploy.e2e;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import coop.sahkar.client.ModelInfo;
import coop.sahkar.deploy.server.demo.Distribution;
import coop.sahkar.proto.Sha256;
import coop.sahkar.testing.SystemStage;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** A coordinator publishes the model that the members adopt, and no other. */
@SystemStage
class AdoptedModelIT {
    @TempDir private Path scratch = Path.of("");

    @Test
    void anAdoptedHubModelIsServedWithoutAnOperator() throws Exception {
        Path file = Distribution.bundledModel();
        try (LocalHub hub =
                        new LocalHub(file, Sha256.hexOf(Files.readAllBytes(file)), Long.MAX_VALUE);
                TestPool pool = TestPool.start(scratch).withWorkers("2G", hub.environment())) {
            pool.coordinator().kill();
            pool.startCoordinator(); // with the hub's address
            pool.startWorker("worker-1");
            pool.awaitFeatures();
            List<String> keys = Stream.of("asha", "bela", "chen").map(pool::createKey).toList();
            pool.run("policy", "set", "votes.members_decide=on");
            assertThat(pool.fails("publish", file.toString())).contains("choose its models");

            String id =
                    pool.run(
                                    "vote",
                                    "propose",
                                    "--reason",
                                    "it is small",
                                    "--publish",
                                    hub.model(),
                                    "--key",
                                    keys.getFirst())
                            .strip();
            keys.subList(0, 2).forEach(key -> pool.run("vote", "yes", id, "--key", key));

            await().until(() -> pool.client().models().stream().anyMatch(ModelInfo::ready));
            assertThat(pool.run("complete", "A worker", "--max-tokens", "4")).isNotBlank();
            assertThat(pool.fails("publish", file.toString(), "--name", "other"))
                    .contains("choose its models");
            assertAVoteMovesTheName(pool, keys);
        }
    }

    private void assertAVoteMovesTheName(TestPool pool, List<String> keys) throws Exception {
        String name = pool.client().models().getFirst().name();
        Path corrected =
                EditedModel.write(
                        Distribution.bundledModel(),
                        scratch.resolve("corrected.gguf"),
                        "output_norm.weight",
                        data -> data.putFloat(0, 1.5f));
        String[] publish = {"publish", corrected.toString(), "--name", name, "--replace"};
        String model = pool.fails(publish).replaceFirst("(?s).*?([\\w.-]+@[0-9a-f]{64}).*", "$1");
        String id =
                pool.run(
                                "vote",
                                "propose",
                                "--reason",
                                "it is corrected",
                                "--replace",
                                model,
                                "--key",
                                keys.getFirst())
                        .strip();
        keys.subList(0, 2).forEach(key -> pool.run("vote", "yes", id, "--key", key));

        await().until(() -> pool.run("vote", "show", id).contains("adopted"));
        assertThat(pool.run(publish).strip()).isEqualTo(model);
        assertThat(new Http(pool.address()).get("/v1/models/" + name).body()).contains(model);
    }
}
