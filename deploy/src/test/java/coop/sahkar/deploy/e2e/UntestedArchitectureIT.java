package coop.sahkar.deploy.e2e;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import coop.sahkar.deploy.cli.InProcessCli;
import coop.sahkar.model.gguf.ProgressListener;
import coop.sahkar.model.store.publish.Publication;
import coop.sahkar.model.store.publish.PublishOptions;
import coop.sahkar.model.store.publish.Publisher;
import coop.sahkar.proto.v1.WorkerStatus;
import coop.sahkar.testing.SystemStage;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Random;
import java.util.concurrent.Callable;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.Arguments;
import org.junit.jupiter.params.provider.MethodSource;

/**
 * Publishes models of architectures that no table of ours names. The worker runs in this JVM, which
 * an abort in llama.cpp would end.
 */
@SystemStage
class UntestedArchitectureIT extends WithPool {
    private static final int PROMPT = 140;
    private static final int RESPONSE = 16;
    private static final int CONCURRENT = 3;
    private static final double TOLERANCE = 0.05;

    private final Random random = new Random(1);
    private String key = "";
    private String testedModel = "";

    @Override
    void populate(InProcessPool empty) throws Exception {
        empty.serve(1);
        testedModel = empty.model();
        empty.run("policy", "set", "tiers.member.requests_per_minute=10000");
        key = empty.createKey("asha");
    }

    static Stream<Arguments> known() {
        return Stream.of(
                Arguments.of("recurrent", UntestedModel.recurrent("mamba")),
                Arguments.of("hybrid", UntestedModel.hybrid()),
                Arguments.of("looped", UntestedModel.looped()));
    }

    @ParameterizedTest(name = "{0}")
    @MethodSource("known")
    void oneThatLlamaCppKnowsAnswersAsItDoesAlone(String name, UntestedModel model)
            throws Exception {
        Path file = model.write(file(name));

        InProcessCli.Run published = pool().asOperator("publish", file.toString());

        pool().awaitServed(Pool.succeeded(published).strip());
        assertThat(published.err())
                .contains(name + " has an untested architecture")
                .containsPattern("load test, which measured [0-9.]+ .?i?B of memory")
                .contains("Its context is %d tokens".formatted(UntestedModel.CONTEXT));
        assertThat(workerData().resolve("load-test-passes")).content().contains(name + "@");
        assertThat(pool().run("models")).contains(name + ": Its architecture is untested");
        try (WholeModel whole = new WholeModel(file, pool().scratch())) {
            LetterChat chat = new LetterChat(pool(), key, whole, TOLERANCE);
            chatForSeveralTurns(chat);
        }
        chatConcurrently(file);
    }

    private void chatForSeveralTurns(LetterChat chat) throws Exception {
        List<String> messages = new ArrayList<>(List.of(LetterChat.letters(random, PROMPT)));
        int cached = 0;
        for (int turn = 0; turn < 4; turn++) {
            LetterChat.Reply reply =
                    chat.send(chat.request(RESPONSE, messages.toArray(String[]::new)));
            cached = Math.max(cached, reply.cached);
            messages.add(reply.text.toString());
            messages.add(LetterChat.letters(random, RESPONSE));
        }
        assertThat(cached).isGreaterThanOrEqualTo(PROMPT);
        // An edited turn needs a rollback.
        chat.send(chat.request(RESPONSE, messages.get(0), messages.get(1), "EDITED"));
    }

    /** A reference belongs to its thread, so each client has its own. */
    private void chatConcurrently(Path file) throws Exception {
        String shared = LetterChat.letters(random, PROMPT);
        List<Callable<LetterChat.Reply>> clients = new ArrayList<>();
        for (int i = 0; i < CONCURRENT; i++) {
            String prompt = shared + LetterChat.letters(random, RESPONSE);
            clients.add(() -> {
                try (WholeModel whole = new WholeModel(file, pool().scratch())) {
                    LetterChat chat = new LetterChat(pool(), key, whole, TOLERANCE);
                    return chat.send(chat.request(PROMPT, prompt));
                }
            });
        }
        try (ExecutorService threads = Executors.newFixedThreadPool(CONCURRENT)) {
            for (Future<LetterChat.Reply> reply : threads.invokeAll(clients)) {
                assertThat(reply.get().text).hasSize(PROMPT);
            }
        }
    }

    @Test
    void oneThatLlamaCppDoesNotKnowReachesNoWorker() throws Exception {
        Path file = UntestedModel.recurrent("next_year").write(file("unknown"));
        String problem = "No online worker has a llama.cpp that knows the architecture next_year";

        assertThat(pool().fails("publish", file.toString())).contains(problem, "sahkar llama");
        assertThat(pool().run("models")).doesNotContain("next_year");
        assertThat(pool().asOperator("models", "fit", file.toString()).out()).contains(problem);

        // As if it was published while no worker was online.
        PublishOptions options = PublishOptions.local(List.of(pool().address()), pool().time());
        try (Publication published = Publisher.publish(file, options, ProgressListener.NONE)) {
            await().untilAsserted(() -> assertRefused(published.modelId(), problem));
            assertThat(worker().getStoredBytesMap()).doesNotContainKey(published.modelId());
            assertThat(worker().getAssignedList())
                    .noneMatch(shard -> shard.getModelId().equals(published.modelId()));
        }
        assertOtherModelServes();
    }

    @Test
    void aFileAtWhichLlamaCppAbortsIsTestedOnceAndHarmsNoWorker() throws Exception {
        Path file = UntestedModel.hybrid().key("ssm.inner_size", 1).write(file("aborting"));

        assertThat(pool().fails("publish", file.toString()))
                .contains(
                        "failed its load test", "sahkar llama", "llama.cpp crashed", "GGML_ASSERT");

        await().untilAsserted(() -> assertRefused("aborting", "failed its load test"));
        Path data = workerData();
        Files.delete(data.resolve("load-test.log"));
        pool().time().pause();
        pool().skip(Duration.ofSeconds(30)); // the worker retries meanwhile
        pool().time().resume();
        await().untilAsserted(() -> assertRefused("aborting", "failed its load test"));
        assertThat(data.resolve("load-test.log")).doesNotExist();
        assertThat(data.resolve("card-on-trial")).doesNotExist();
        assertOtherModelServes();
    }

    @Test
    void aFileThatLlamaCppRejectsGetsOneRemedy() throws Exception {
        Path file = UntestedModel.recurrent("mamba").key("ssm.state_size", 3).write(file("wrong"));

        assertThat(pool().fails("publish", file.toString()))
                .contains("needs another file or a newer llama.cpp", "llama.cpp cannot load")
                .doesNotContain("download the file again");
    }

    private Path file(String name) {
        return pool().scratch().resolve(name + ".gguf");
    }

    private Path workerData() {
        return pool().scratch().resolve("worker-1").resolve("worker");
    }

    private WorkerStatus worker() {
        return pool().status().getWorkers(0);
    }

    private void assertRefused(String model, String problem) {
        assertThatThrownBy(() -> pool().client().complete(Questions.continued(model, 1)))
                .hasMessageContainingAll(problem, "sahkar llama");
    }

    private void assertOtherModelServes() {
        assertThat(pool().client().complete(Questions.steady(testedModel)).text()).isNotEmpty();
    }
}
