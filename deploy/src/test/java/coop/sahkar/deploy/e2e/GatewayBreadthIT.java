package coop.sahkar.deploy.e2e;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.within;

import com.networknt.schema.ExecutionContext;
import com.networknt.schema.InputFormat;
import com.networknt.schema.SchemaRegistry;
import com.networknt.schema.SpecificationVersion;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.ObjectMapper;
import tools.jackson.databind.node.ObjectNode;

/**
 * What the gateway offers beyond plain chats, with real workers: forms, chances, tokens, Ollama.
 */
class GatewayBreadthIT extends WithPool {
    private static final ObjectMapper JSON = new ObjectMapper();
    private static final String CHAT = "/v1/chat/completions";
    private static final boolean CAMPAIGN = Boolean.getBoolean("sahkar.campaign");
    private static final int SCHEMAS = CAMPAIGN ? 400 : 60;

    /** Of the ordinary schemas one in so many is asked for. */
    private static final int ONE_OF = CAMPAIGN ? 1 : 5;

    private static final int AT_A_TIME = 6;
    private static final int ANSWER_TOKENS = 220;

    private ObjectNode ask(String question) {
        ObjectNode body = JSON.createObjectNode().put("model", pool().model());
        body.putArray("messages").addObject().put("role", "user").put("content", question);
        return body.put("max_tokens", ANSWER_TOKENS);
    }

    private JsonNode post(String path, JsonNode body) throws Exception {
        var reply = new Http(pool().address()).post(path, body.toString());
        assertThat(reply.statusCode()).as(reply.body()).isEqualTo(200);
        return JSON.readTree(reply.body());
    }

    private String sampled(String fields) throws Exception {
        ObjectNode body = ask("Say: Mina likes the turtle 3.").put("max_tokens", 12).put("seed", 5);
        body.setAll((ObjectNode) JSON.readTree("{" + fields.replace('\'', '"') + "}"));
        return post(CHAT, body).at("/choices/0/message/content").stringValue();
    }

    @Test
    void extendedSamplersReachTheTail() throws Exception {
        String greedy = sampled("'temperature':0");
        assertThat(greedy).contains("turtle");
        assertThat(sampled("'temperature':5")).isNotEqualTo(greedy);
        for (String sharp :
                List.of(
                        "'top_n_sigma':0.1",
                        "'top_a':1",
                        "'top_k':9,'dynatemp_low':0,'dynatemp_high':5")) {
            assertThat(sampled("'temperature':5," + sharp)).as(sharp).isEqualTo(greedy);
        }
        for (String other :
                List.of(
                        "'dry_multiplier':100,'dry_allowed_length':1",
                        "'xtc_probability':1,'xtc_threshold':0",
                        "'logit_bias':[[' turtle',false]]")) {
            assertThat(sampled("'temperature':0," + other))
                    .as(other)
                    .doesNotContain("likes the turtle");
        }
    }

    private record Answered(ObjectNode schema, String text, boolean finished) {}

    /** What Zod and Pydantic make of ordinary types; the scripts beside the file wrote it. */
    private static List<ObjectNode> ordinarySchemas() throws IOException {
        try (Stream<String> lines =
                Files.lines(Path.of("../coordinator/src/test/schemas/ordinary.jsonl"))) {
            return lines.map(line -> (ObjectNode) JSON.readTree(line)).toList();
        }
    }

    @Test
    void ordinaryTypesOfZodAndPydanticAreNoRiddle() throws Exception {
        List<ObjectNode> all = ordinarySchemas();
        assertThat(all).hasSizeGreaterThan(100);
        holdsToThem(
                IntStream.range(0, all.size())
                        .filter(i -> i % ONE_OF == 0)
                        .mapToObj(all::get)
                        .toList());
    }

    @Test
    void whateverFormIsAskedForTheFinishedAnswerHasIt() throws Exception {
        int finished = holdsToThem(new SchemaMaker(20261123).schemas(SCHEMAS));
        assertThat(finished).as("finished completions").isGreaterThan(SCHEMAS * 3 / 4);
    }

    /** Each answer that came to its end validates; gives how many did. */
    private int holdsToThem(List<ObjectNode> schemas) throws Exception {
        SchemaRegistry registry =
                SchemaRegistry.withDefaultDialect(SpecificationVersion.DRAFT_2020_12);
        int finished = 0;
        for (Answered answer : answers(schemas)) {
            if (answer.finished()) {
                finished++;
                assertThat(
                                registry.getSchema(answer.schema().toString())
                                        .validate(
                                                answer.text(),
                                                InputFormat.JSON,
                                                GatewayBreadthIT::withoutRegisters))
                        .as("%s for %s", answer.text(), answer.schema())
                        .isEmpty();
            }
        }
        return finished;
    }

    /** Whether an address is under a domain that somebody has registered, no grammar knows. */
    private static void withoutRegisters(ExecutionContext context) {
        context.executionConfig(config -> config.formatAssertionsEnabled(false));
    }

    private List<Answered> answers(List<ObjectNode> schemas) throws Exception {
        try (ExecutorService askers = Executors.newFixedThreadPool(AT_A_TIME)) {
            List<Callable<Answered>> tasks =
                    schemas.stream()
                            .<Callable<Answered>>map(schema -> () -> answer(schema))
                            .toList();
            List<Answered> answers = new java.util.ArrayList<>();
            for (Future<Answered> one : askers.invokeAll(tasks)) {
                answers.add(one.get());
            }
            return answers;
        }
    }

    private Answered answer(ObjectNode schema) throws Exception {
        ObjectNode body = ask("Tell me about a worker in JSON.").put("temperature", 1);
        body.put("seed", schema.hashCode());
        ObjectNode format = body.putObject("response_format").put("type", "json_schema");
        format.putObject("json_schema").put("name", "made").set("schema", schema);
        JsonNode choice = post(CHAT, body).get("choices").get(0);
        boolean stopped = choice.get("finish_reason").stringValue().equals("stop");
        return new Answered(schema, choice.at("/message/content").stringValue(), stopped);
    }

    @Test
    void chancesOfTokensAreThoseOfTheModel() throws Exception {
        ObjectNode body = ask("What is a worker?").put("temperature", 0).put("max_tokens", 8);
        JsonNode choice =
                post(CHAT, body.put("logprobs", true).put("top_logprobs", 20)).at("/choices/0");
        JsonNode tokens = choice.at("/logprobs/content");
        assertThat(tokens.size()).isEqualTo(8);
        StringBuilder text = new StringBuilder();
        for (JsonNode token : tokens) {
            text.append(token.get("token").stringValue());
            double chosen = token.get("logprob").doubleValue();
            assertThat(token.at("/top_logprobs/0/logprob").doubleValue())
                    .as("a greedy choice is the likeliest")
                    .isEqualTo(chosen, within(1e-6));
            double sum = 0;
            double last = 0;
            for (JsonNode top : token.get("top_logprobs")) {
                double log = top.get("logprob").doubleValue();
                assertThat(log).isLessThanOrEqualTo(last);
                last = log;
                sum += Math.exp(log);
            }
            assertThat(sum).isBetween(0.05, 1.0001);
        }
        assertThat(text.toString().strip())
                .isEqualTo(choice.at("/message/content").stringValue().strip());
    }

    @Test
    void textBecomesTokensAndTextAgain() throws Exception {
        ObjectNode text = JSON.createObjectNode().put("prompt", "A worker lends memory. Grün ✓");
        text.put("add_special_tokens", false);
        JsonNode cut = post("/tokenize", text);
        assertThat(cut.get("count").intValue()).isEqualTo(cut.get("tokens").size()).isPositive();
        ObjectNode back = JSON.createObjectNode();
        back.set("tokens", cut.get("tokens"));
        assertThat(post("/detokenize", back).get("prompt").stringValue().strip())
                .isEqualTo("A worker lends memory. Grün ✓");
        JsonNode chat = post("/tokenize", ask("What is a worker?"));
        ObjectNode one = ask("What is a worker?").put("max_tokens", 1);
        assertThat(chat.get("count").intValue())
                .isEqualTo(post(CHAT, one).at("/usage/prompt_tokens").intValue());
    }

    @Test
    void ollamaFormsAndSeveralChoicesWork() throws Exception {
        ObjectNode body = JSON.createObjectNode().put("model", pool().model());
        body.put("prompt", "What is a worker?").put("stream", false);
        body.putObject("options").put("num_predict", 120).put("temperature", 0);
        body.putObject("format").put("type", "object").putObject("properties");
        ((ObjectNode) body.at("/format/properties")).putObject("yes").put("type", "boolean");
        body.withArray("/format/required").add("yes");
        JsonNode answer = post("/api/generate", body);
        assertThat(JSON.readTree(answer.get("response").stringValue()).get("yes").isBoolean())
                .isTrue();
        JsonNode two = post(CHAT, ask("What is a worker?").put("n", 2).put("max_tokens", 12));
        assertThat(two.get("choices").size()).isEqualTo(2);
    }
}
