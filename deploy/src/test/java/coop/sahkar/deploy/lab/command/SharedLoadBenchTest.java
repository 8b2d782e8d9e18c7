package coop.sahkar.deploy.lab.command;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.sun.net.httpserver.HttpExchange;
import com.sun.net.httpserver.HttpServer;
import coop.sahkar.deploy.lab.common.BenchException;
import coop.sahkar.deploy.lab.speed.SharedLoadBench;
import coop.sahkar.deploy.lab.speed.SharedLoadBench.Result;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.time.Duration;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.Executors;
import java.util.function.BiPredicate;
import org.junit.jupiter.api.Test;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;

/** Tests the requests and the figures of {@code bench --shared-load} with a scripted server. */
class SharedLoadBenchTest {
    private static final List<String> KEYS = List.of("agent1", "agent2", "m1", "m2", "m3");
    private static final JsonMapper JSON = JsonMapper.builder().build();
    private static final String TEXT = "data: {\"choices\":[{\"delta\":{\"content\":\"a\"}}]}\n\n";
    private static final String END =
            """
            data: {"choices":[],"usage":{"prompt_tokens":100,"completion_tokens":3,\
            "prompt_tokens_details":{"cached_tokens":90}}}

            data: [DONE]

            """;

    private final Map<String, List<JsonNode>> requests = new ConcurrentHashMap<>();

    @Test
    void countsRefusalsAndTheUncachedTokensOfCompletedTurns() throws Exception {
        Result result = run((key, number) -> number == 1 && List.of("agent1", "m1").contains(key));

        assertThat(result.refused()).isEqualTo(2);
        assertThat(result.agentTokensComputed()).as("12 turns of 10 tokens").isEqualTo(120);
        int chats = requestsOf("m1").size() + requestsOf("m2").size() + requestsOf("m3").size();
        assertThat(result.chatsServed()).as("without 6 alone, 1 refused").isEqualTo(chats - 7);
        assertThat(requestsOf("agent1")).as("6 turns, 1 interrupted, 1 refused").hasSize(8);
        List<JsonNode> turns = requestsOf("agent2");
        assertThat(turns)
                .extracting(turn -> turn.get("messages").size())
                .containsExactly(2, 4, 6, 8, 8, 10, 12);
        assertThat(turns).allMatch(turn -> turn.get("max_tokens").asInt() == 100);
        assertThat(turns.get(3).get("messages")).isEqualTo(turns.get(4).get("messages"));
        assertThat(turns.getFirst().at("/messages/0"))
                .as("the agents share no prefix")
                .isNotEqualTo(requestsOf("agent1").getFirst().at("/messages/0"));
    }

    @Test
    void anAgentThatIsNeverServedFailsTheRun() {
        assertThatThrownBy(() -> run((key, _) -> key.equals("agent2")))
                .isInstanceOf(BenchException.class)
                .hasMessage("The server refused an agent's turn 10 times: 429 busy");
    }

    @Test
    void theTableGivesThePoolsRatioToLlamaServer() {
        Map<String, Result> results = new LinkedHashMap<>();
        results.put("pool", new Result(0.3, 12, 29, 1, 2, 10, 5, 3, 150, 6600));
        assertThat(SharedLoadMode.table(results)).doesNotContain("ratio");
        results.put("llama-server", new Result(0.2, 20, 9, 0, 9, 50, 1, 1, 120, 6000));

        assertThat(SharedLoadMode.table(results).replaceAll(" +", " "))
                .contains(
                        "requests refused 1 0 -",
                        "chats: worst first token, s 10.00 50.00 0.20",
                        "slowest chat / chat alone 0.25 0.05 5.00",
                        "agents: time until done, s 150.0 120.0 1.25",
                        "agents: prompt tokens computed 6,600 6,000 1.10");
    }

    private List<JsonNode> requestsOf(String key) {
        return requests.computeIfAbsent(key, _ -> new CopyOnWriteArrayList<>());
    }

    /** Runs the load; {@code refuses} gets a key and the number of its request, from 1. */
    private Result run(BiPredicate<String, Integer> refuses) throws Exception {
        HttpServer server =
                HttpServer.create(new InetSocketAddress(InetAddress.ofLiteral("127.0.0.1"), 0), 0);
        server.setExecutor(Executors.newVirtualThreadPerTaskExecutor());
        server.createContext("/v1/chat/completions", exchange -> respond(exchange, refuses));
        server.start();
        try {
            String url = "http://127.0.0.1:" + server.getAddress().getPort();
            return SharedLoadBench.run(url, KEYS, 50, Duration.ofMillis(1), _ -> {});
        } finally {
            server.stop(0);
        }
    }

    private void respond(HttpExchange exchange, BiPredicate<String, Integer> refuses)
            throws IOException {
        String key = exchange.getRequestHeaders().getFirst("authorization").replace("Bearer ", "");
        JsonNode request = JSON.readTree(exchange.getRequestBody().readAllBytes());
        requestsOf(key).add(request);
        boolean refused = refuses.test(key, requestsOf(key).size());
        exchange.sendResponseHeaders(refused ? 429 : 200, 0);
        if (!refused && key.startsWith("agent") && request.has("ignore_eos")) {
            // This stream never ends, so the run finishes only if the agent disconnects.
            exchange.getResponseBody().write(TEXT.repeat(3).getBytes(UTF_8));
            exchange.getResponseBody().flush();
            return;
        }
        exchange.getResponseBody().write((refused ? "busy" : TEXT.repeat(3) + END).getBytes(UTF_8));
        exchange.close();
    }
}
