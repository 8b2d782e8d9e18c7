package coop.sahkar.deploy.demo;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import coop.sahkar.governance.Policy;
import coop.sahkar.testing.SystemStage;
import coop.sahkar.testing.TestDefaults;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.nio.file.Path;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;

/** Speculative decoding with a draft model, over links with high latency. */
@SystemStage
class DraftModelIT {
    private static final int DELAY_MILLIS = 25;
    private static final int TOKENS = 80;

    @TempDir private Path scratch = Path.of("");

    private static JsonNode ask(DemoPool pool) throws Exception {
        String body =
                """
                {"model": "%s", "temperature": 0, "max_tokens": %d,
                 "messages": [{"role": "user", "content": "Tell me a story about a fox."}]}\
                """
                        .formatted(pool.modelId(), TOKENS);
        HttpRequest request =
                HttpRequest.newBuilder(URI.create(pool.url() + "/v1/chat/completions"))
                        .header("content-type", "application/json")
                        .POST(HttpRequest.BodyPublishers.ofString(body))
                        .build();
        try (HttpClient client = HttpClient.newHttpClient()) {
            HttpResponse<String> response =
                    client.send(request, HttpResponse.BodyHandlers.ofString());
            assertThat(response.statusCode()).as(response.body()).isEqualTo(200);
            return JsonMapper.builder().build().readTree(response.body());
        }
    }

    private static String text(JsonNode response) {
        return response.at("/choices/0/message/content").asString();
    }

    private static int acceptedTokens(JsonNode response) {
        return response.at("/usage/completion_tokens_details/accepted_prediction_tokens").asInt();
    }

    private static boolean hasDraftModel(DemoPool pool) {
        return pool.workers().stream()
                .flatMap(worker -> worker.getShardsList().stream())
                .filter(shard -> shard.getModelId().equals(pool.modelId()))
                .anyMatch(shard -> !shard.getDraftModel().isEmpty());
    }

    @Test
    void mostTokensAreAcceptedDraftsAndTheTextIsUnchanged() throws Exception {
        Path model = Distribution.bundledModel();
        try (DemoPool pool = DemoPool.start(Policy.DEFAULT, null, TestDefaults.TIME)) {
            DemoPool.WorkerConfig workers = new DemoPool.WorkerConfig(3, 1, 0, true, null);
            pool.serve(Distribution.launcher(), model, workers, 3, _ -> {});
            pool.setDelay(DELAY_MILLIS);
            JsonNode before = ask(pool);
            assertThat(acceptedTokens(before)).isLessThan(TOKENS / 4);

            Path small = model.resolveSibling("sahkar-tiny-draft-F16.gguf");
            try (DemoDraftModel _ = DemoDraftModel.publish(pool, small)) {
                // The head may still be loading the draft model. A different text fails
                // immediately.
                await("a response with accepted drafts")
                        .until(() -> {
                            JsonNode drafted = ask(pool);
                            assertThat(text(drafted)).isEqualTo(text(before));
                            return acceptedTokens(drafted) > TOKENS / 2;
                        });
            }

            Distribution.Run removal =
                    new Distribution(scratch)
                            .run(
                                    "models",
                                    "draft",
                                    pool.modelId(),
                                    "--none",
                                    "--coordinator",
                                    pool.address(),
                                    "--data",
                                    pool.folder().toString());
            assertThat(removal.exitCode()).as(removal.err()).isZero();
            await().until(() -> !hasDraftModel(pool));
            assertThat(text(ask(pool))).isEqualTo(text(before));
        }
    }
}
