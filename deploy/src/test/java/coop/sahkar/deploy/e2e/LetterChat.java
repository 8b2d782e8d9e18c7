package coop.sahkar.deploy.e2e;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.within;

import java.util.ArrayList;
import java.util.List;
import java.util.Random;
import java.util.function.Consumer;
import java.util.stream.Collectors;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;
import tools.jackson.databind.node.ArrayNode;
import tools.jackson.databind.node.ObjectNode;

/**
 * Chats with a pool's random-weight model in capital letters, each of which is one token. Every
 * generated token must have the same logprob as in the unsplit model, which reveals a corrupt KV
 * cache long before the text does.
 */
final class LetterChat {
    /** Concatenates the messages. */
    static final String TEMPLATE = "{% for message in messages %}{{ message.content }}{% endfor %}";

    private static final int LETTER_BIAS = 100;

    private final Http http;
    private final String model;
    private final WholeModel reference;
    private final double tolerance;

    /** The part of a streamed response received so far. */
    static final class Reply {
        final StringBuilder text = new StringBuilder();

        /** The workers of the initial route, and of the route after each repair. */
        final List<List<String>> routes = new ArrayList<>();

        private final List<Double> logprobs = new ArrayList<>();
        int cached;
        int accepted;
        int rejected;

        private void onEvent(JsonNode event) {
            assertThat(event.has("error")).as("%s", event).isFalse();
            if (event.has("route")) {
                routes.add(event.get("route").findValuesAsString("machine"));
            }
            for (JsonNode token : event.at("/choices/0/logprobs/content")) {
                text.append(token.get("token").stringValue());
                logprobs.add(token.get("logprob").doubleValue());
            }
            JsonNode drafts = event.at("/usage/completion_tokens_details");
            cached += event.at("/usage/prompt_tokens_details/cached_tokens").asInt(0);
            accepted += drafts.path("accepted_prediction_tokens").asInt(0);
            rejected += drafts.path("rejected_prediction_tokens").asInt(0);
        }
    }

    /**
     * Creates a chat.
     *
     * @param tolerance the maximum difference between two logprobs
     */
    LetterChat(Pool pool, String key, WholeModel reference, double tolerance) {
        this.tolerance = tolerance;
        this.http = new Http(pool.address(), "x-api-key", key, "x-sahkar-progress", "true");
        this.model = pool.model();
        this.reference = reference;
    }

    static String letters(Random random, int count) {
        return random.ints(count, 'A', 'Z' + 1)
                .mapToObj(Character::toString)
                .collect(Collectors.joining());
    }

    /**
     * Builds a request for {@code letters} tokens; the messages alternate between user and
     * assistant.
     */
    ObjectNode request(int letters, String... messages) {
        ObjectNode request = JsonMapper.shared().createObjectNode().put("model", model);
        request.put("max_tokens", letters).put("seed", 1).put("logprobs", true).put("stream", true);
        request.putObject("stream_options").put("include_usage", true);
        ObjectNode bias = request.putObject("logit_bias");
        for (char letter = 'A'; letter <= 'Z'; letter++) {
            bias.put(Integer.toString(reference.token(letter)), LETTER_BIAS);
        }
        ArrayNode chat = request.putArray("messages");
        for (int i = 0; i < messages.length; i++) {
            chat.addObject()
                    .put("role", i % 2 == 0 ? "user" : "assistant")
                    .put("content", messages[i]);
        }
        return request;
    }

    Reply send(ObjectNode request) throws Exception {
        return send(request, _ -> {});
    }

    /** Sends a request, notifies the listener after each event, and verifies the logprobs. */
    Reply send(ObjectNode request, Consumer<Reply> listener) throws Exception {
        Reply reply = new Reply();
        http.stream(
                "/v1/chat/completions",
                request.toString(),
                line -> {
                    if (line.endsWith("}")) {
                        reply.onEvent(
                                JsonMapper.shared().readTree(line.substring(line.indexOf('{'))));
                        listener.accept(reply);
                    }
                });
        String prompt = String.join("", request.get("messages").findValuesAsString("content"));
        assertThat(reply.text).hasSize(request.get("max_tokens").intValue());
        assertThat(reply.logprobs.stream().mapToDouble(Double::doubleValue).toArray())
                .as("with %d tokens cached, by %s", reply.cached, reply.routes)
                .containsExactly(
                        reference.logprobs(prompt, reply.text.toString()), within(tolerance));
        return reply;
    }
}
