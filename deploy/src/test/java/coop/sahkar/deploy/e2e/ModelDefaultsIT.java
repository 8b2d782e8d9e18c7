package coop.sahkar.deploy.e2e;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.client.GenerationOptions;
import coop.sahkar.client.InferenceRequest;
import coop.sahkar.deploy.server.demo.Distribution;
import coop.sahkar.model.gguf.MetadataBuilder;
import coop.sahkar.proto.v1.GenerateRequest;
import coop.sahkar.proto.v1.GenerationGrpc;
import coop.sahkar.testing.SystemStage;
import coop.sahkar.worker.ring.RingOptions;
import java.net.http.HttpResponse;
import java.nio.file.Path;
import java.util.HashSet;
import java.util.Set;
import java.util.function.UnaryOperator;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.parallel.Execution;
import org.junit.jupiter.api.parallel.ExecutionMode;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;

/** A model whose file has a top-k of 1, and a temperature at which seeds differ without that. */
@SystemStage
@Execution(ExecutionMode.SAME_THREAD)
class ModelDefaultsIT extends WithPool {
    private static final int REQUESTS = 8;
    private static final int TOKENS = 6;
    private static final String NAME = "sahkar-tiny-q8_0";
    private static final String MESSAGES = "'messages':[{'role':'user','content':'Hi'}]";

    private interface Generator {
        String text(int seed) throws Exception;
    }

    @Override
    void populate(InProcessPool empty) throws Exception {
        empty.startWorkers(1, RingOptions.FAST_LINK_CODECS);
        Path file =
                EditedModel.addKeys(
                        Distribution.bundledModel(),
                        empty.scratch().resolve("sahkar-tiny-Q8_0.gguf"),
                        new MetadataBuilder()
                                .u32("general.sampling.top_k", 1)
                                .f32("general.sampling.temp", 5)
                                .f32("general.sampling.top_p", 7)
                                .u32("general.sampling.mirostat", 2));
        empty.publish(file, 1);
        empty.awaitServed();
    }

    @BeforeEach
    void useTheFile() {
        pool().run("models", "defaults", NAME, "--file", "reasoning_budget=default");
    }

    @Test
    void theCommandNamesWhatAppliesAndWhatDoesNot() {
        assertThat(pool().run("models", "defaults", NAME))
                .containsPattern("top_k +1 +file +1")
                .contains(
                        "not applied: general.sampling.top_p (must be a number from 0 to 1)",
                        "not applied: general.sampling.mirostat");
    }

    @ParameterizedTest
    @CsvSource(
            delimiter = '|',
            quoteCharacter = '"',
            value = {
                "/v1/chat/completions|"
                        + MESSAGES
                        + ",'max_tokens':6,%s|/choices/0/message/content",
                "/v1/completions|'prompt':'A','max_tokens':6,%s|/choices/0/text",
                "/v1/responses|'input':'Hi','max_output_tokens':6,%s|/output/0/content/0/text",
                "/v1/messages|" + MESSAGES + ",'max_tokens':6,%s|/content/0/text",
                "/completion|'prompt':'A','n_predict':6,%s|/content",
                "/api/chat|" + MESSAGES + ",'options':{'num_predict':6,%s}|/message/content",
                "/api/generate|'prompt':'Hi','options':{'num_predict':6,%s}|/response"
            })
    void everyHttpApiGivesOneTextUnlessTheRequestOverridesTopK(
            String path, String body, String text) throws Exception {
        String fields = body.replace("%s", "'seed':%d,'top_k':%s");
        assertThat(texts(seed -> post(path, fields.formatted(seed, "null")).at(text).asString()))
                .hasSize(1);
        assertThat(texts(seed -> post(path, fields.formatted(seed, "0")).at(text).asString()))
                .hasSizeGreaterThan(1);
    }

    @Test
    void theLibraryGrpcAndTheCommandsUseTheDefaults() throws Exception {
        assertThat(libraryTexts(options -> options)).hasSize(1);
        assertThat(libraryTexts(options -> options.topK(0))).hasSizeGreaterThan(1);
        assertThat(libraryTexts(options -> options.topK(0).temperature(0))).hasSize(1);
        assertThat(texts(seed -> command(seed, "--top-p=1"))).hasSize(1);
        assertThat(texts(seed -> command(seed, "--top-k=0"))).hasSizeGreaterThan(1);

        GenerateRequest.Builder released =
                GenerateRequest.newBuilder().setModel(NAME).setPrompt("A").setMaxTokens(TOKENS);
        released.getSamplingBuilder().setTemperature(5);
        assertThat(
                        texts(seed -> {
                            released.getSamplingBuilder().setSeed(seed);
                            StringBuilder text = new StringBuilder();
                            GenerationGrpc.newBlockingStub(pool().channel())
                                    .generate(released.build())
                                    .forEachRemaining(
                                            event -> text.append(event.getDelta().getText()));
                            return text.toString();
                        }))
                .as("a released client's top_k of 0 is off")
                .hasSizeGreaterThan(1);
    }

    @Test
    void anOperatorChangesThemAndTheChangeSurvivesARestart() throws Exception {
        assertThat(
                        pool().run(
                                        "models",
                                        "defaults",
                                        NAME,
                                        "top-k=50",
                                        "temp=4,5",
                                        "reasoning_budget=2k"))
                .containsPattern("top_k +50 +operator +1");
        assertThat(pool().fails("models", "defaults", NAME, "top_p=2"))
                .contains("top_p must be a number from 0 to 1");
        assertThat(pool().fails("models", "defaults", NAME, "mirostat=2"))
                .contains("choose from temperature");

        pool().restartCoordinator();
        pool().awaitServed();

        assertThat(pool().run("models"))
                .contains(NAME + ": defaults temperature=4.5 top_k=50 reasoning_budget=2048");
        assertThat(pool().run("record")).contains("set the request defaults of");
        assertThat(libraryTexts(options -> options)).hasSizeGreaterThan(1);
        assertThat(pool().run("models", "defaults", NAME, "--none"))
                .contains(NAME + " has no defaults");
        assertThat(texts(seed -> command(seed, "--top-k=0")))
                .as("the commands are greedy again")
                .hasSize(1);
    }

    @Test
    void theAdminApiChangesThemAndEachDialectShowsThem() throws Exception {
        Http operator =
                new Http(
                        pool().address(),
                        "authorization",
                        "Bearer " + pool().createKey("asha", "--role", "operator"));
        String path = "/v1/models/" + NAME + "/defaults";
        assertThat(
                        json(operator.post(
                                        path,
                                        "{\"repeat_penalty\":1.1,\"samplers\":[\"top_k\",\"temp\"]}"))
                                .at("/defaults"))
                .hasToString(
                        "{\"temperature\":5,\"top_k\":1,\"repetition_penalty\":1.1,\"samplers\":[\"top_k\",\"temperature\"]}");

        assertThat(json(operator.get("/v1/models")).at("/data/0/defaults/top_k").asInt())
                .isEqualTo(1);
        JsonNode params = json(operator.get("/props")).at("/default_generation_settings/params");
        assertThat(params.toString())
                .contains("\"top_k\":1,", "\"top_p\":0.95", "\"repeat_penalty\":1.1");
        assertThat(post("/api/show", "'verbose':false").path("parameters").asString())
                .containsPattern("top_k +1\n");
        assertThat(
                        post("/v1/responses", "'input':'Hi','max_output_tokens':1")
                                .path("temperature")
                                .asInt())
                .isEqualTo(5);
        assertThat(json(operator.delete(path)).at("/defaults")).hasToString("{}");
    }

    private Set<String> libraryTexts(UnaryOperator<GenerationOptions.Builder> change)
            throws Exception {
        return texts(seed -> {
            GenerationOptions options =
                    change.apply(GenerationOptions.builder().maxTokens(TOKENS).seed(seed)).build();
            return pool().client().complete(InferenceRequest.ask(NAME, "Hi").with(options)).text();
        });
    }

    private String command(int seed, String option) {
        return pool().run("chat", "--max-tokens=" + TOKENS, "--seed=" + seed, option, "Hi");
    }

    private static Set<String> texts(Generator generator) throws Exception {
        Set<String> texts = new HashSet<>();
        for (int seed = 1; seed <= REQUESTS; seed++) {
            texts.add(generator.text(seed));
        }
        return texts;
    }

    private JsonNode post(String path, String fields) throws Exception {
        String body = "{'model':'%s','stream':false,%s}".formatted(NAME, fields).replace('\'', '"');
        return json(new Http(pool().address()).post(path, body));
    }

    private static JsonNode json(HttpResponse<String> response) {
        assertThat(response.statusCode()).as(response.body()).isEqualTo(200);
        return JsonMapper.shared().readTree(response.body());
    }
}
