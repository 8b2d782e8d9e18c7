package coop.sahkar.deploy.e2e;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import com.sun.net.httpserver.HttpServer;
import coop.sahkar.coordinator.gateway.alerts.AlertLoop;
import coop.sahkar.coordinator.gateway.alerts.Webhook;
import coop.sahkar.coordinator.gateway.core.Json;
import coop.sahkar.coordinator.gateway.page.PageVisibility;
import coop.sahkar.coordinator.gateway.tls.CertificateStatus;
import coop.sahkar.deploy.server.demo.Distribution;
import coop.sahkar.model.capacity.Outages;
import coop.sahkar.proto.v1.DonorTerms;
import coop.sahkar.proto.v1.ModelStatus;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.URI;
import java.net.http.HttpResponse;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.TreeMap;
import java.util.concurrent.ArrayBlockingQueue;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.Callable;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Function;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import tools.jackson.databind.JsonNode;

/** One worker has the memory for one of three models. */
class OnDemandIT {
    private static final long ONE_MODEL_BYTES = 48L << 20;

    @TempDir private Path scratch = Path.of("");

    private InProcessPool pool(String... names) throws Exception {
        InProcessPool pool = InProcessPool.start(scratch, Instant.now());
        pool.run(
                "policy",
                "set",
                "pool.kv_positions=2048",
                "pool.min_kv_positions=2048",
                "pool.audit_interval_millis=0");
        pool.lend(ONE_MODEL_BYTES);
        pool.startWorkers(1, List.of());
        for (String name : names) {
            pool.run("publish", Distribution.bundledModel().toString(), "--name", name);
            await().until(() ->
                    pool.coordinators().getFirst().models().stream()
                            .noneMatch(ModelStatus::getFirstLoad));
        }
        return pool;
    }

    private static JsonNode json(HttpResponse<String> response) {
        assertThat(response.statusCode()).as(response.body()).isEqualTo(200);
        return Json.object(response.body().getBytes(StandardCharsets.UTF_8));
    }

    private static Map<String, String> states(Pool pool) throws Exception {
        Map<String, String> states = new TreeMap<>();
        json(new Http(pool.address()).get("/v1/models"))
                .get("data")
                .forEach(model ->
                        states.put(model.get("id").asString(), model.get("state").asString()));
        return states;
    }

    private static String chat(String model, String more) {
        return "{\"model\":\"%s\",\"max_tokens\":8,\"messages\":[{\"role\":\"user\",\"content\":\"Hi\"}]%s}"
                .formatted(model, more);
    }

    @Test
    void requestsLoadTheirModelsAndPinsAndKeepAlivesHold() throws Exception {
        try (InProcessPool pool = pool("one", "two")) {
            Http http = new Http(pool.address());
            assertThat(states(pool)).isEqualTo(Map.of("one", "on_demand", "two", "ready"));
            assertThat(pool.run("models"))
                    .containsPattern("one .* on demand")
                    .contains("Qwen3-8B", "needs ");
            assertThat(pool.run("models", "fit", Distribution.bundledModel().toString()))
                    .containsPattern("sahkar-tiny.* apache-2.0 +512 +needs 16.0 MiB more");
            assertThat(json(http.get("/api/tags")).get("models")).hasSize(2);
            assertThat(json(http.get("/api/ps")).at("/not_loaded/0/state").asString())
                    .isEqualTo("on_demand");

            json(http.post("/v1/chat/completions", chat("two", "")));
            List<String> events = new ArrayList<>();
            new Http(pool.address(), "x-sahkar-progress", "true")
                    .stream("/v1/chat/completions", chat("one", ",\"stream\":true"), events::add);
            assertThat(events)
                    .contains("data: [DONE]")
                    .noneMatch(line -> line.contains("\"error\""));
            assertThat(states(pool)).isEqualTo(Map.of("one", "ready", "two", "on_demand"));
            assertThat(
                            json(http.post("/tokenize", "{\"model\":\"two\",\"content\":\"Hi\"}"))
                                    .get("tokens"))
                    .isNotEmpty();

            pool.run("models", "pin", "two");
            pool.run("policy", "set", "aliases.default=one, two");
            await().until(() -> "unavailable".equals(states(pool).get("one")));
            HttpResponse<String> refused = http.post("/v1/chat/completions", chat("one", ""));
            assertThat(refused.statusCode()).isEqualTo(503);
            assertThat(refused.body()).contains("more memory", "models unpin");
            assertThat(
                            json(http.post("/v1/chat/completions", chat("default", "")))
                                    .get("model")
                                    .asString())
                    .startsWith("two");

            pool.run("models", "unpin", "two");
            assertThat(pool.run("record")).contains("pinned two@", "unpinned two@");
            json(http.post("/api/chat", chat("two", ",\"stream\":false,\"keep_alive\":0")));
            await().until(() -> "on_demand".equals(states(pool).get("two")));
            json(http.post("/api/generate", "{\"model\":\"two\",\"keep_alive\":\"1h\"}"));
            assertThat(states(pool)).containsEntry("two", "ready");
        }
    }

    @Test
    void anAliasUsesTheFirstModelThatCanServeTheRequest() throws Exception {
        try (InProcessPool pool = pool("long", "short")) {
            pool.run("models", "context", "short", "256");
            pool.run("policy", "set", "aliases.default=short,long");
            Http http = new Http(pool.address());
            String longText = "zq ".repeat(120);
            Function<String, String> body = text -> chat("default", "").replace("Hi", text);
            assertThat(
                            http.post(
                                            "/v1/chat/completions",
                                            chat("short", "").replace("Hi", longText))
                                    .statusCode())
                    .isEqualTo(400);
            assertThat(
                            json(http.post("/v1/chat/completions", body.apply(longText)))
                                    .get("model")
                                    .asString())
                    .startsWith("long@");
            assertThat(
                            json(http.post("/v1/chat/completions", body.apply("Hi")))
                                    .get("model")
                                    .asString())
                    .startsWith("short@");
            assertThat(
                            pool.run(
                                    "complete",
                                    "--model",
                                    "default",
                                    "--max-tokens",
                                    "2",
                                    "--json",
                                    "zq ".repeat(120)))
                    .contains("long@");
        }
    }

    @Test
    void aModelThatNeverRanIsNoOutageAndIsWithdrawnAtOnce() throws Exception {
        try (InProcessPool pool = pool("one")) {
            pool.run("models", "pin", "one");
            pool.run(
                    "publish",
                    Distribution.bundledModel().toString(),
                    "--name",
                    "two",
                    "--url",
                    "http://127.0.0.1:1/two.gguf");
            await().until(() -> "unavailable".equals(states(pool).get("two")));
            assertThat(Outages.unavailable(pool.status())).isEmpty();
            assertThat(pool.run("doctor")).contains("two has not run yet", "models withdraw two");
            assertThat(pool.fails("models", "withdraw", "one", "--notice", "1h"))
                    .contains("users are promised");

            pool.run("models", "withdraw", "two");

            assertThat(states(pool)).containsOnlyKeys("one");
            assertThat(pool.run("record")).contains("removed model two@");
            pool.run("record", "verify");
        }
    }

    @Test
    void aDonorGetsIdleMemoryBack() throws Exception {
        try (InProcessPool pool = pool("one")) {
            pool.workers()
                    .getFirst()
                    .announceTerms(DonorTerms.newBuilder().setUnloadIdleSeconds(60).build());
            await().until(() -> pool.status().getWorkers(0).getTerms().getUnloadIdleSeconds() > 0);
            assertThat(states(pool)).containsEntry("one", "ready");
            pool.time().jump(Duration.ofSeconds(61));
            await().until(() -> pool.shards().isEmpty());
            assertThat(states(pool)).containsEntry("one", "on_demand");
            json(new Http(pool.address()).post("/v1/chat/completions", chat("one", "")));
        }
    }

    /** The two versions do not fit at once, and the old one is pinned: the hardest case. */
    @Test
    void aNameIsMovedUnderLoadWithoutAFailedRequest() throws Exception {
        Path corrected =
                EditedModel.write(
                        Distribution.bundledModel(),
                        scratch.resolve("corrected.gguf"),
                        "output_norm.weight",
                        data -> data.putFloat(0, 1.5f));
        try (InProcessPool pool = pool("one");
                ExecutorService clients = Executors.newVirtualThreadPerTaskExecutor()) {
            pool.run("models", "pin", "one");
            assertThat(pool.fails("publish", corrected.toString(), "--name", "one"))
                    .contains("add --replace");
            AtomicBoolean moved = new AtomicBoolean();
            Set<String> answered = ConcurrentHashMap.newKeySet();
            Callable<Boolean> client =
                    () -> {
                        Http http = new Http(pool.address());
                        for (boolean last = false; !last; ) {
                            last = moved.get();
                            answered.add(
                                    json(http.post("/v1/chat/completions", chat("one", "")))
                                            .get("model")
                                            .asString());
                        }
                        return true;
                    };
            List<Future<Boolean>> running = List.of(clients.submit(client), clients.submit(client));
            try {
                await().until(() -> !answered.isEmpty());
                String id =
                        pool.run("publish", corrected.toString(), "--name", "one", "--replace")
                                .strip();
                assertThat(pool.coordinators().getFirst().modelsNamed("one"))
                        .singleElement()
                        .matches(model -> model.getModelId().equals(id) && model.getPinned());
            } finally {
                moved.set(true);
            }
            for (Future<Boolean> one : running) {
                assertThat(one.get()).isTrue();
            }
            assertThat(answered).hasSize(2);
        }
    }

    @Test
    void aWebhookHearsOfAnOutageAndOfTheRecovery() throws Exception {
        BlockingQueue<String> messages = new ArrayBlockingQueue<>(8);
        HttpServer service =
                HttpServer.create(new InetSocketAddress(InetAddress.getLoopbackAddress(), 0), 0);
        service.createContext(
                "/topic",
                exchange -> {
                    messages.add(
                            new String(
                                    exchange.getRequestBody().readAllBytes(),
                                    StandardCharsets.UTF_8));
                    exchange.sendResponseHeaders(200, -1);
                    exchange.close();
                });
        service.start();
        Webhook webhook =
                new Webhook(
                        URI.create(
                                "http://127.0.0.1:%d/topic"
                                        .formatted(service.getAddress().getPort())));
        try (InProcessPool pool = pool("one", "two");
                AlertLoop _ =
                        new AlertLoop(
                                pool.coordinators().getFirst(),
                                webhook,
                                PageVisibility.POOL,
                                () ->
                                        new CertificateStatus(
                                                CertificateStatus.Source.POOL, null, null))) {
            Callable<String> next =
                    () -> {
                        pool.time().jump(Duration.ofSeconds(5));
                        return messages.poll();
                    };
            pool.run("models", "pin", "two");
            assertThat(await().until(next, Objects::nonNull))
                    .startsWith("one is down.")
                    .contains("more memory");

            pool.run("models", "unpin", "two");
            assertThat(await().until(next, Objects::nonNull)).isEqualTo("one is available again.");
        } finally {
            service.stop(0);
        }
    }
}
