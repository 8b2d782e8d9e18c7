package coop.sahkar.deploy.e2e;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import coop.sahkar.client.GenerationOptions;
import coop.sahkar.client.InferenceRequest;
import coop.sahkar.deploy.server.demo.Distribution;
import coop.sahkar.governance.reply.ReplyJson;
import coop.sahkar.proto.v1.ShardReport;
import coop.sahkar.testing.SystemStage;
import coop.sahkar.testing.TestDefaults;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Responses that together outgrow the KV caches of worker processes. */
@SystemStage
class PreemptionIT {
    private static final int STAGES = 2;
    private static final int KV_CELLS = 512;
    private static final int RESPONSES = 8;
    private static final int AGENTS = 4;

    /** Few enough to start together, since a gap in the model fails a request that is queued. */
    private static final int AT_KILL = 5;

    @Test
    void responsesShareASmallKvCacheAndSurviveAKill(@TempDir Path scratch) throws Exception {
        String baseline = Questions.steadyText(scratch);
        try (TestPool pool = TestPool.start(scratch).withProxies().withTightWorkers();
                ExecutorService threads = Executors.newVirtualThreadPerTaskExecutor()) {
            pool.run(
                    "policy",
                    "set",
                    "pool.min_kv_positions=" + KV_CELLS,
                    "pool.kv_positions=" + KV_CELLS);
            TestPool.serving(pool, Distribution.bundledModel(), STAGES, STAGES);
            assertThat(pool.shards()).extracting(ShardReport::getKvCells).containsOnly(KV_CELLS);
            assertAgentsAndAChatRunAtOnce(pool, threads);

            long reusedBefore = reusedRows(pool);
            List<InferenceRequest> requests =
                    Collections.nCopies(RESPONSES, Questions.steady(pool.model()));
            assertThat(Questions.completeAll(pool.client(), requests, RESPONSES))
                    .containsOnly(baseline);
            // These prompts are too short to share, so these rows are those of paused responses.
            await("the workers to report").until(() -> reusedRows(pool) > reusedBefore);

            await().until(pool::idle);
            assertAChatPausesAJob(pool, scratch, baseline, threads);

            pool.slowLinks();
            Future<List<String>> texts =
                    threads.submit(() ->
                            Questions.completeAll(
                                    pool.client(), requests.subList(0, AT_KILL), AT_KILL));
            await("the responses to start").until(() -> sessions(pool) == AT_KILL);
            String tail = pool.chain().getLast();
            pool.node(tail).kill();
            pool.restoreLinks();
            pool.startWorker(tail);
            assertThat(texts.get()).containsOnly(baseline);
            assertThat(pool.status().getRepairs().getLastList())
                    .anyMatch(repair -> repair.getLostWorkersList().contains(tail));
        }
    }

    /** Each agent allows a response that would fill the whole cache. */
    private static void assertAgentsAndAChatRunAtOnce(TestPool pool, ExecutorService threads)
            throws Exception {
        GenerationOptions unlimited =
                GenerationOptions.builder()
                        .temperature(0)
                        .maxTokens(32_000)
                        .timeout(TestDefaults.HANG)
                        .build();
        List<InferenceRequest> requests =
                new ArrayList<>(
                        Collections.nCopies(
                                AGENTS,
                                InferenceRequest.ask(pool.model(), Questions.STEADY)
                                        .with(unlimited)));
        requests.add(Questions.steady(pool.model()));
        pool.slowLinks();
        Future<List<String>> texts =
                threads.submit(
                        () -> Questions.completeAll(pool.client(), requests, requests.size()));
        await("all to run at once").until(() -> sessions(pool) == requests.size());
        pool.restoreLinks();
        assertThat(texts.get()).allMatch(text -> text.startsWith(texts.resultNow().getLast()));
        await().until(pool::idle);
    }

    private static void assertAChatPausesAJob(
            TestPool pool, Path scratch, String baseline, ExecutorService threads)
            throws Exception {
        InferenceRequest chat = Questions.steady(pool.model());
        Path file =
                Files.write(
                        scratch.resolve("job.txt"), Collections.nCopies(AGENTS, Questions.STEADY));
        pool.slowLinks();
        Future<?> job =
                threads.submit(() ->
                        pool.run(
                                "batch",
                                file.toString(),
                                "--temperature",
                                "0",
                                "--max-tokens",
                                String.valueOf(chat.options().maxTokens())));
        await("the job to start").until(() -> sessions(pool) > 1);
        Future<String> answer = threads.submit(() -> pool.client().complete(chat).text());
        await("the chat to run alone").until(() -> sessions(pool) == 1);
        pool.restoreLinks();

        assertThat(answer.get()).isEqualTo(baseline);
        job.get();
        assertThat(Files.readAllLines(scratch.resolve("job.results.jsonl")))
                .map(line ->
                        ReplyJson.MAPPER
                                .readTree(line)
                                .at("/response/body/choices/0/message/content")
                                .asString())
                .hasSize(AGENTS)
                .containsOnly(baseline);
        await().until(pool::idle);
    }

    private static int sessions(Pool pool) {
        return pool.shards().stream().mapToInt(ShardReport::getSessions).min().orElse(0);
    }

    private static long reusedRows(Pool pool) {
        return pool.shards().stream().mapToLong(ShardReport::getRowsReused).sum();
    }
}
