package coop.sahkar.deploy.e2e;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import coop.sahkar.proto.v1.ShardReport;
import coop.sahkar.testing.SystemStage;
import java.nio.file.Path;
import java.time.Instant;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** An operator sets the context length of a served model. */
@SystemStage
class ContextLengthIT {
    @Test
    void theWorkerReloadsWithALargerKvCache(@TempDir Path scratch) throws Exception {
        try (InProcessPool pool = InProcessPool.start(scratch, Instant.now())) {
            pool.awaitFeatures();
            pool.run("policy", "set", "pool.max_session_positions=256", "pool.kv_positions=256");
            pool.serve(1);
            assertThat(contextLength(pool)).isEqualTo(256);
            assertThat(pool.fails("models", "context", pool.model(), "1k"))
                    .contains("supports a context of at most 512 tokens");

            pool.run("models", "context", pool.model(), "512");

            await().until(() ->
                    pool.shards().stream()
                                    .map(ShardReport::getKvCells)
                                    .anyMatch(cells -> cells == 512)
                            && pool.ready());
            assertThat(contextLength(pool)).isEqualTo(512);
            assertThat(pool.client().complete(Questions.steady(pool.model())).text()).isNotEmpty();
            assertThat(pool.run("record")).contains("set the context length of", "to 512");

            pool.run("models", "context", pool.model(), "--none");
            assertThat(contextLength(pool)).isEqualTo(256);
        }
    }

    private static int contextLength(Pool pool) {
        return pool.client().models().getFirst().contextLength();
    }
}
