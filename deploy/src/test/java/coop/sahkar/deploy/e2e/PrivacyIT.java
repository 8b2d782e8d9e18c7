package coop.sahkar.deploy.e2e;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import coop.sahkar.client.Completion;
import coop.sahkar.client.InferenceClient;
import coop.sahkar.client.InferenceException;
import coop.sahkar.client.InferenceRequest;
import coop.sahkar.deploy.server.demo.Distribution;
import coop.sahkar.testing.SystemStage;
import coop.sahkar.testing.TestDefaults;
import java.io.IOException;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.ObjectMapper;
import tools.jackson.databind.node.ObjectNode;

/**
 * Runs a pool of real processes that requires API keys, at the highest log level. Then searches all
 * output and files for prompts, completions and keys.
 */
@SystemStage
class PrivacyIT {
    private static final ObjectMapper JSON = new ObjectMapper();
    private static final String MARKER = "Zwetschgendatschi-4711";
    private static final String QUESTION = "Say: Mina likes the turtle 7. " + MARKER;

    @TempDir private Path scratch = Path.of("");

    private final List<String> secrets = new ArrayList<>(List.of(MARKER));

    @Test
    void keysAreEnforcedAndNoPromptCompletionOrKeyIsStored() throws Exception {
        try (TestPool pool = TestPool.verbose(scratch)) {
            pool.startWorker("worker-1", "-vv");
            pool.startWorker("worker-2", "-vv");
            pool.awaitPresent(2);
            pool.publish(Distribution.bundledModel(), 2);
            pool.run("policy", "set", "anonymous=off", "tiers.member.requests_per_minute=8");
            String key = pool.run("keys", "create", "--account", "asha").strip();
            secrets.add(key);
            sendRequests(pool, key);
            revokeKey(pool, key);
            assertThat(pool.logs()).as("debug logging is on").contains("DEBUG");
        }
        assertNoSecretOnDisk();
    }

    private void sendRequests(TestPool pool, String key) throws Exception {
        assertThat(chat(pool, "none", "").statusCode()).isEqualTo(401);
        try (InferenceClient anonymous = pool.client("");
                InferenceClient asha = pool.client(key)) {
            InferenceRequest request = Questions.brief(pool.model(), QUESTION);
            assertThatThrownBy(() -> anonymous.complete(request))
                    .isInstanceOf(InferenceException.Unauthorized.class);
            Completion completion = asha.complete(request);
            addSecret(completion.text());
        }
        JsonNode whole = JSON.readTree(chat(pool, key, "").body());
        addSecret(whole.at("/choices/0/message/content").stringValue());
        assertThat(chat(pool, key, "stream").body()).contains("data: [DONE]");
        assertThat(chat(pool, key, MARKER).statusCode()).isEqualTo(200); // an unknown field
        HttpResponse<String> malformed = post(pool, key, "/v1/chat/completions", "{\"" + MARKER);
        assertThat(malformed.statusCode()).isEqualTo(400);
        ObjectNode stored =
                JSON.createObjectNode().put("model", pool.model()).put("input", QUESTION);
        assertThat(post(pool, key, "/v1/responses", stored.toString()).statusCode()).isEqualTo(200);
        ObjectNode plain =
                JSON.createObjectNode().put("model", pool.model()).put("prompt", QUESTION);
        assertThat(post(pool, key, "/api/generate", plain.toString()).statusCode()).isEqualTo(200);
        assertThat(pool.run("usage")).contains("asha", "member");
        pool.run("policy", "set", "pool.max_waiting_generations=0"); // to refuse at the limit
        HttpResponse<String> last = chat(pool, key, "");
        for (int i = 0; i < 40 && last.statusCode() == 200; i++) {
            last = chat(pool, key, "");
        }
        assertThat(last.statusCode()).isEqualTo(429);
        assertThat(last.headers().firstValueAsLong("retry-after").orElse(0)).isBetween(1L, 61L);
    }

    private void addSecret(String completion) {
        assertThat(completion.strip()).hasSizeGreaterThan(12);
        secrets.add(completion.strip());
    }

    private void revokeKey(TestPool pool, String key) throws Exception {
        String list = pool.run("keys", "list");
        assertThat(list).contains("asha", "active").doesNotContain(key);
        String id =
                list.lines()
                        .filter(line -> line.contains("asha"))
                        .map(line -> line.substring(0, line.indexOf(' ')))
                        .findFirst()
                        .orElseThrow();
        pool.run("keys", "revoke", id);
        assertThat(chat(pool, key, "").statusCode()).isEqualTo(401);
    }

    private void assertNoSecretOnDisk() throws IOException {
        List<Path> files;
        try (Stream<Path> all = Files.walk(scratch)) {
            files = all.filter(Files::isRegularFile).toList();
        }
        assertThat(files).hasSizeGreaterThan(10);
        for (Path file : files) {
            String content = Files.readString(file, StandardCharsets.ISO_8859_1);
            for (String secret : secrets) {
                String bytes =
                        new String(
                                secret.getBytes(StandardCharsets.UTF_8),
                                StandardCharsets.ISO_8859_1);
                assertThat(content.contains(bytes)).as("%s in %s", secret, file).isFalse();
            }
        }
    }

    private static HttpResponse<String> chat(TestPool pool, String key, String more)
            throws Exception {
        ObjectNode body = JSON.createObjectNode().put("model", pool.model());
        body.putArray("messages").addObject().put("role", "user").put("content", QUESTION);
        body.put("max_tokens", 24).put("temperature", 0);
        if (!more.isEmpty()) {
            body.put(more, true);
        }
        return post(pool, key, "/v1/chat/completions", body.toString());
    }

    private static HttpResponse<String> post(TestPool pool, String key, String path, String body)
            throws Exception {
        try (HttpClient http = HttpClient.newHttpClient()) {
            return http.send(
                    HttpRequest.newBuilder(URI.create("http://" + pool.address() + path))
                            .timeout(TestDefaults.HANG)
                            .header("content-type", "application/json")
                            .header("authorization", "Bearer " + key)
                            .POST(HttpRequest.BodyPublishers.ofString(body))
                            .build(),
                    HttpResponse.BodyHandlers.ofString());
        }
    }
}
