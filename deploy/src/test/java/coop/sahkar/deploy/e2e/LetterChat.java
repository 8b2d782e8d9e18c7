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
 * Chats with a pool's model of random weights in capital letters, each of which is one token. Every
 * token of an answer must be as likely as the whole model finds it: that shows wrong keys and
 * values long before the text does.
 */
final class LetterChat {
    /** Messages stand one behind the other. */
    static final String TEMPLATE = "{% for message in messages %}{{ message.content }}{% endfor %}";

    private static final int CERTAIN = 100;

    private final Http http;
    private final String model;
    private final WholeModel whole;
    private final double rounding;

    /** As far as it has come. */
    static final class Answer {
        final StringBuilder text = new StringBuilder();

        /** The machines that gave it: at first, and after each repair. */
        final List<List<String>> routes = new ArrayList<>();

        private final List<Double> logprobs = new ArrayList<>();
        int cached;
        int accepted;
        int rejected;

        private void take(JsonNode event) {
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
     * @param rounding by how much the logarithm of a chance may differ
     */
    LetterChat(TestPool pool, String key, WholeModel whole, double rounding) {
        this.rounding = rounding;
        this.http = new Http(pool.address(), "x-api-key", key, "x-sahkar-progress", "true");
        this.model = pool.model();
        this.whole = whole;
    }

    static String letters(Random random, int count) {
        return random.ints(count, 'A', 'Z' + 1)
                .mapToObj(Character::toString)
                .collect(Collectors.joining());
    }

    /** A request for so many letters behind messages of the user and the assistant in turn. */
    ObjectNode request(int letters, String... messages) {
        ObjectNode request = JsonMapper.shared().createObjectNode().put("model", model);
        request.put("max_tokens", letters).put("seed", 1).put("logprobs", true).put("stream", true);
        request.putObject("stream_options").put("include_usage", true);
        ObjectNode bias = request.putObject("logit_bias");
        for (char letter = 'A'; letter <= 'Z'; letter++) {
            bias.put(Integer.toString(whole.token(letter)), CERTAIN);
        }
        ArrayNode chat = request.putArray("messages");
        for (int i = 0; i < messages.length; i++) {
            chat.addObject()
                    .put("role", i % 2 == 0 ? "user" : "assistant")
                    .put("content", messages[i]);
        }
        return request;
    }

    Answer ask(ObjectNode request) throws Exception {
        return ask(request, _ -> {});
    }

    /** The same for who watches it grow. */
    Answer ask(ObjectNode request, Consumer<Answer> watcher) throws Exception {
        Answer answer = new Answer();
        http.stream(
                "/v1/chat/completions",
                request.toString(),
                line -> {
                    if (line.endsWith("}")) {
                        answer.take(
                                JsonMapper.shared().readTree(line.substring(line.indexOf('{'))));
                        watcher.accept(answer);
                    }
                });
        String prompt = String.join("", request.get("messages").findValuesAsString("content"));
        assertThat(answer.text).hasSize(request.get("max_tokens").intValue());
        assertThat(answer.logprobs.stream().mapToDouble(Double::doubleValue).toArray())
                .as("with %d tokens cached, by %s", answer.cached, answer.routes)
                .containsExactly(whole.logprobs(prompt, answer.text.toString()), within(rounding));
        return answer;
    }
}
