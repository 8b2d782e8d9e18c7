package coop.sahkar.deploy.e2e;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import coop.sahkar.client.ChatMessage;
import coop.sahkar.deploy.e2e.MultiTurnChats.Turn;
import coop.sahkar.deploy.server.demo.Distribution;
import coop.sahkar.proto.v1.ShardState;
import coop.sahkar.testing.SystemStage;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** A worker with the memory for one of two models keeps a chat while its shard is unloaded. */
@SystemStage
class DiskCacheIT {
    private static final String DONOR = "worker-1";

    @TempDir private Path scratch = Path.of("");

    @Test
    void aChatIsCachedAfterAPauseAndASwapUnlessThePolicyForbidsIt() throws Exception {
        try (TestPool pool = TestPool.start(scratch).withWorkers("48M", Map.of())) {
            pool.run(
                    "policy",
                    "set",
                    "pool.kv_positions=2048",
                    "pool.min_kv_positions=2048",
                    "pool.audit_interval_millis=0");
            pool.startWorker(DONOR);
            pool.awaitPresent(1);
            for (String name : List.of("other", "agent")) {
                pool.run("publish", Distribution.bundledModel().toString(), "--name", name);
            }
            MultiTurnChats agent = new MultiTurnChats(pool.client(), "agent");
            String story = "Tariq and Meera went to the sea. ".repeat(20);
            Turn first = agent.turn(List.of(ChatMessage.user(story)));

            Pool.succeeded(pool.asDonor(DONOR, "pause"));
            resume(pool);
            Turn afterPause = agent.turn(MultiTurnCacheIT.nextTurn(first));
            assertThat(afterPause.cachedTokens()).isGreaterThanOrEqualTo(first.promptTokens());

            new MultiTurnChats(pool.client(), "other").turn(List.of(ChatMessage.user("Hi")));
            await("the swap").until(() -> pool.shards().size() == 1);
            Turn afterSwap = agent.turn(MultiTurnCacheIT.nextTurn(afterPause));
            assertThat(afterSwap.cachedTokens()).isGreaterThanOrEqualTo(afterPause.promptTokens());

            Pool.succeeded(pool.asDonor(DONOR, "pause"));
            pool.run("policy", "set", "pool.cache_on_disk=false");
            resume(pool);
            Turn uncached = agent.turn(afterSwap.chat());
            assertThat(uncached.cachedTokens()).isZero();
            assertThat(uncached.text()).isEqualTo(afterSwap.text());
        }
    }

    private static void resume(TestPool pool) {
        pool.awaitPresent(0);
        Pool.succeeded(pool.asDonor(DONOR, "resume"));
        await().until(() ->
                pool.shards().stream()
                        .anyMatch(shard -> shard.getState() == ShardState.SHARD_STATE_SERVING));
    }
}
