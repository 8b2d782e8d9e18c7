package coop.sahkar.coordinator.gateway;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.proto.grammar.Grammar;
import coop.sahkar.proto.v1.FinishReason;
import coop.sahkar.proto.v1.SamplingMessage;
import java.util.List;
import java.util.Map;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import tools.jackson.databind.JsonNode;

/** The routes and fields that llama-server adds to OpenAI's API. */
class LlamaServerTest {
    @RegisterExtension static final GatewayFixture.Shared SERVER = new GatewayFixture.Shared();

    private final GatewayFixture fixture = SERVER.get();
    private final Caller caller = fixture.caller;
    private final ScriptedHead head = fixture.head("a", ScriptedHead.replying("A ", "worker"));

    private SamplingMessage sampling() {
        return head.requests.getLast().getRequest().getSampling();
    }

    @Test
    void aCompletionNeedsNoModelsName() {
        JsonNode json = caller.post("/completion", "{\"prompt\":\"x\",\"n_predict\":5}").json();
        assertThat(json.get("content").stringValue()).isEqualTo("A worker");
        assertThat(json.get("stop").booleanValue()).isTrue();
        assertThat(json.get("stop_type").stringValue()).isEqualTo("eos");
        assertThat(json.get("tokens_predicted").intValue()).isEqualTo(2);
        assertThat(json.at("/timings/prompt_n").intValue()).isEqualTo(ScriptedHead.PROMPT_TOKENS);
        assertThat(head.requests.getLast().getRequest().getMaxTokens()).isEqualTo(5);
        assertThat(sampling().getTopK()).isEqualTo(40);

        Caller.Reply stream = caller.post("/completion", "{\"prompt\":[5],\"stream\":true}");
        assertThat(stream.frames()).hasSize(3);
        assertThat(stream.frames().getLast()).contains("\"stop\":true", "timings");
    }

    @Test
    void returnProgressReportsPrefillProgress() {
        String fields = ",\"stream\":true,\"return_progress\":true";
        for (Caller.Reply reply :
                List.of(
                        caller.post("/completion", "{\"prompt\":\"x\"" + fields + "}"),
                        caller.chat(GatewayFixture.chat(fields)))) {
            List<JsonNode> progress =
                    reply.frames().stream()
                            .filter(frame -> frame.contains("prompt_progress"))
                            .map(frame -> Caller.JSON.readTree(frame).get("prompt_progress"))
                            .toList();
            assertThat(progress).hasSize(2);
            assertThat(progress.getFirst().get("processed").intValue()).isZero();
            assertThat(progress.getLast().get("processed"))
                    .isEqualTo(progress.getLast().get("total"));
            assertThat(progress.getLast().get("total").intValue())
                    .isEqualTo(ScriptedHead.PROMPT_TOKENS);
        }
        assertThat(caller.chat(GatewayFixture.chat(",\"stream\":true")).body())
                .doesNotContain("prompt_progress");
    }

    @ParameterizedTest
    @CsvSource(
            delimiter = '|',
            quoteCharacter = '\'',
            value = {
                "/chat/completions/input_tokens | messages |",
                "/v1/responses/input_tokens     | input    | response.input_tokens",
                "/v1/messages/count_tokens      | messages |",
            })
    void promptTokensAreCountedWithoutGenerating(
            String path, String field, @Nullable String object) {
        String body = "{\"%s\":[{\"role\":\"user\",\"content\":\"x\"}]}".formatted(field);
        Caller.Reply reply = caller.post(path, body);
        assertThat(reply.status()).as(reply.body()).isEqualTo(200);
        assertThat(reply.json().get("input_tokens").intValue()).isPositive();
        assertThat(reply.json().path("object").asString(null)).isEqualTo(object);
        assertThat(head.requests).isEmpty();
        assertThat(caller.post(path, "{\"%s\":5}".formatted(field)).status()).isEqualTo(400);
    }

    @Test
    void finalResponseHasTheSettingsOrOnlyTheRequestedFields() {
        head.setScript(ScriptedHead.replying("A", "\n"));
        String fields = "{\"prompt\":{\"prompt_string\":\"x\"},\"n_predict\":5%s}";
        for (String stream : List.of("", ",\"stream\":true")) {
            Caller.Reply reply = caller.post("/completion", fields.formatted(stream));
            JsonNode end =
                    stream.isEmpty()
                            ? reply.json()
                            : Caller.JSON.readTree(reply.frames().getLast());
            assertThat(end.get("prompt").stringValue()).isEqualTo("x");
            assertThat(end.get("has_new_line").booleanValue()).isTrue();
            assertThat(end.at("/generation_settings/n_predict").intValue()).isEqualTo(5);
            assertThat(end.at("/generation_settings/top_k").intValue()).isEqualTo(40);
        }
        String wanted = ",\"response_fields\":[\"content\",\"timings/predicted_n\",\"none\"]";
        assertThat(caller.post("/completion", fields.formatted(wanted)).json())
                .hasToString("{\"content\":\"A\\n\",\"timings/predicted_n\":2}");
    }

    @Test
    void llamaServerParametersWorkInChatCompletions() {
        caller.chat(GatewayFixture.chat(",\"n_predict\":5,\"repeat_last_n\":64"));
        assertThat(head.requests.getLast().getRequest().getMaxTokens()).isEqualTo(5);
        assertThat(sampling().getPenaltyWindow()).isEqualTo(64);
    }

    @Test
    void severalPromptsGetAnArray() {
        JsonNode json =
                caller.post("/completion", "{\"prompt\":[\"x\",\"y\"],\"return_tokens\":true}")
                        .json();
        assertThat(json).hasSize(2);
        assertThat(json.at("/1/index").intValue()).isEqualTo(1);
        assertThat(json.at("/1/content").stringValue()).isEqualTo("A worker");
        assertThat(json.at("/1/tokens")).hasSize(2);
        assertThat(caller.post("/completion", "{\"prompt\":\"x\"}").json().get("tokens")).isEmpty();
    }

    @Test
    void logprobsIncludeTokenIds() {
        head.setScript((_, call) -> {
            call.started();
            call.tokenWithLogprobs(0, "A");
            call.finished(FinishReason.FINISH_REASON_LENGTH, 1);
        });
        JsonNode json = caller.post("/completion", "{\"prompt\":\"x\",\"n_probs\":3}").json();
        assertThat(sampling().getChances()).isEqualTo(4);
        JsonNode token = json.at("/completion_probabilities/0");
        assertThat(token.get("token").stringValue()).isEqualTo("A");
        assertThat(token.at("/top_logprobs/0").has("id")).isTrue();
    }

    @Test
    void grammarWithAllRulesDefinedIsValid() {
        String grammar =
                "root ::= (a-1 | \"x (\" [^\\]a(]){1,3} .\n  a-1 ::= <[12]> | \"\\\"b\" | root?\n";
        assertThat(Grammar.parse(grammar, Grammar.ROOT, _ -> 0).parts()).isNotEmpty();
    }

    @ParameterizedTest
    @CsvSource(
            delimiter = '|',
            quoteCharacter = '\'',
            value = {"[[5,-1.5],[6,false]]", "{\"5\":-1.5,\"6\":-100}"})
    void logitBiasAcceptsPairsAndObjects(String bias) {
        caller.post("/completion", "{\"prompt\":\"x\",\"logit_bias\":%s}".formatted(bias));
        assertThat(sampling().getLogitBiasMap())
                .containsOnly(Map.entry(5, -1.5f), Map.entry(6, -100f));
    }

    @Test
    void unsupportedParametersThatAffectOutputAreRejected() {
        for (String field :
                List.of(
                        "\"bad_words\":[\"x\"]",
                        "\"mirostat\":2",
                        "\"include_stop_str_in_output\":true")) {
            for (String path : List.of("/completion", "/v1/completions")) {
                String body =
                        "{\"model\":\"%s\",\"prompt\":\"x\",%s}"
                                .formatted(ScriptedPool.NAME, field);
                assertThat(caller.post(path, body).status()).as(path + field).isEqualTo(400);
            }
        }
    }

    @ParameterizedTest
    @CsvSource(
            delimiter = '|',
            quoteCharacter = '\'',
            value = {
                "\"ignore_eos\":true                             | 1048576 |",
                "\"ignore_eos\":false,\"min_tokens\":5           | 5       |",
                "\"stop_token_ids\":[7,8],\"min_tokens\":0       | 0       | 7,8",
                "\"stop_token_ids\":[],\"min_tokens\":null       | 0       |",
            })
    void benchmarkStopParametersAreHonored(String fields, int minTokens, @Nullable String tokens) {
        String prompt =
                "{\"model\":\"%s\",\"prompt\":\"x\",%s}".formatted(ScriptedPool.NAME, fields);
        for (Caller.Reply reply :
                List.of(
                        caller.chat(GatewayFixture.chat("," + fields)),
                        caller.post("/v1/completions", prompt),
                        caller.post("/completion", prompt))) {
            assertThat(reply.status()).as(reply.body()).isEqualTo(200);
            assertThat(sampling().getMinTokens()).isEqualTo(minTokens);
            assertThat(sampling().getStopTokensList())
                    .isEqualTo(tokens == null ? List.of() : List.of(7, 8));
        }
    }

    @ParameterizedTest
    @CsvSource(
            delimiter = '|',
            quoteCharacter = '\'',
            value = {
                "\"guided_choice\":[\"a\\\"b\",\"c\"]               | '\"a\\\"b\" | \"c\"'",
                "\"guided_regex\":\"\\\"\\n[0-9]{2}\"             | '\"\\\"\" \"\\n\" ([\\x30-\\x39]){2,2}'",
                "\"regex\":\"^[ab]$\"                               | '[\\x61-\\x62]'",
                "\"ebnf\":\"root ::= \\\"a\\\"\"                     | '\"a\"'",
                "\"structured_outputs\":{\"choice\":[\"a\"]}        | '\"a\"'",
                "\"structured_outputs\":{\"json\":{\"const\":5}}    | '\"5\"'",
                "\"guided_json\":\"{\\\"const\\\":5}\"               | '\"5\"'",
                "\"json_schema\":\"{\\\"const\\\":5}\"               | '\"5\"'",
            })
    void guidedDecodingFieldsBecomeGrammars(String field, String rule) {
        Caller.Reply reply = caller.chat(GatewayFixture.chat("," + field));
        assertThat(reply.status()).as(reply.body()).isEqualTo(200);
        assertThat(sampling().getGrammar()).contains("::= " + rule);
    }

    @Test
    void grammarOrSchemaMayBeATopLevelField() {
        caller.chat(
                GatewayFixture.chat(",\"grammar\":\"# two\\nroot ::= [#a] | \\\"#\\\" # end\""));
        assertThat(sampling().getGrammar()).isEqualTo("\nroot ::= [#a] | \"#\" ");
        caller.chat(GatewayFixture.chat(",\"json_schema\":{\"const\":5}"));
        assertThat(sampling().getGrammar()).contains("\"5\"");
    }

    @ParameterizedTest
    @CsvSource(
            delimiter = '|',
            quoteCharacter = '\'',
            value = {
                "\"grammar\":\"a ::= b\"                                  | grammar",
                "\"grammar\":5                                            | grammar",
                "\"grammar\":\"root ::= this is (not one\"               | grammar",
                "\"grammar\":\"root ::= a\"                              | grammar",
                "\"grammar\":\"root ::= \\\"a\"                          | grammar",
                "\"grammar\":\"root ::= \\\"a\\\"\",\"json_schema\":{}        | grammar",
                "\"json_schema\":{\"not\":{}}                             | json_schema.not",
                "\"guided_choice\":\"a\"                                | guided_choice",
                "\"guided_regex\":\"(?=a)\"                             | guided_regex",
                "\"structured_outputs\":{\"structural_tag\":{}}         | structured_outputs.structural_tag",
                "\"stop_token_ids\":[-1]                                | stop_token_ids",
                "\"min_tokens\":-1                                      | min_tokens",
            })
    void invalidConstraintsAreRejected(String field, String named) {
        Caller.Reply reply = caller.chat(GatewayFixture.chat("," + field));
        assertThat(reply.status()).as(reply.body()).isEqualTo(400);
        assertThat(reply.json().at("/error/param").stringValue()).isEqualTo(named);
    }

    @Test
    void propsAndApplyTemplateAreServed() {
        JsonNode props = caller.get("/props").json();
        assertThat(props.at("/default_generation_settings/n_ctx").intValue()).isEqualTo(512);
        assertThat(props.get("model_alias").stringValue()).isEqualTo(ScriptedPool.NAME);
        assertThat(caller.get("/props?model=none").status()).isEqualTo(404);
        assertThat(
                        caller.post("/apply-template", GatewayFixture.chat(""))
                                .json()
                                .get("prompt")
                                .stringValue())
                .isEqualTo("What is a worker?");
        assertThat(caller.post("/apply-template", "{}").status()).isEqualTo(400);
    }
}
