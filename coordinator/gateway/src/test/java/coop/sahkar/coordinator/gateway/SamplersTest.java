package coop.sahkar.coordinator.gateway;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.TextFormat;
import coop.sahkar.coordinator.gateway.core.Json;
import coop.sahkar.proto.ModelDefaults;
import coop.sahkar.proto.ReasoningBudgets;
import coop.sahkar.proto.v1.ExtendedSamplingMessage;
import coop.sahkar.proto.v1.ModelDefaultsStatus;
import coop.sahkar.proto.v1.SamplingMessage;
import java.util.List;
import java.util.Map;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** Sampling parameters from each HTTP dialect to the head. */
class SamplersTest {
    @RegisterExtension static final GatewayFixture.Shared SERVER = new GatewayFixture.Shared();

    private static final String MESSAGES = "\"messages\":[{\"role\":\"user\",\"content\":\"x\"}]";
    private static final String PROMPT = "\"prompt\":\"x\"";

    /** What SillyTavern sends to llama-server when every sampler is off. */
    private static final String NEUTRAL =
            """
            "temperature":1,"top_p":1,"typical_p":1,"typical":1,"min_p":0,"top_k":0,"top_a":0,"tfs":1,"skew":0,
            "repetition_penalty":1,"rep_pen":1,"rep_pen_range":0,"rep_pen_slope":1,"repeat_last_n":0,
            "min_tokens":0,"smoothing_factor":0,"smoothing_curve":1,"dry_multiplier":0,"dry_base":1.75,
            "dry_allowed_length":2,"dry_sequence_breakers":["\\n",":"],"dry_penalty_last_n":0,"mirostat":0,
            "mirostat_mode":0,"mirostat_tau":5,"mirostat_eta":0.1,"custom_token_bans":"","banned_strings":[],
            "xtc_threshold":0.1,"xtc_probability":0,"nsigma":0,"top_n_sigma":0,"min_keep":0,"ban_eos_token":false,
            "adaptive_target":-0.01,"adaptive_decay":0.9,"guidance_scale":1,"logit_bias":[],
            "samplers":["penalties","dry","top_n_sigma","top_k","typ_p","top_p","min_p","xtc","temperature",
            "adaptive_p"]\
            """;

    private record Dialect(String path, String input) {
        boolean isOllama() {
            return path.startsWith("/api/");
        }
    }

    private static final Dialect CHAT = new Dialect("/v1/chat/completions", MESSAGES);
    private static final List<Dialect> DIALECTS =
            List.of(
                    CHAT,
                    new Dialect("/v1/completions", PROMPT),
                    new Dialect("/v1/responses", "\"input\":\"x\""),
                    new Dialect("/v1/messages", MESSAGES + ",\"max_tokens\":9"),
                    new Dialect("/completion", PROMPT),
                    new Dialect("/api/chat", MESSAGES),
                    new Dialect("/api/generate", PROMPT));

    private final GatewayFixture fixture = SERVER.get();
    private final ScriptedHead head = fixture.head("a", ScriptedHead.replying("A ", "worker"));

    private Caller.Reply post(Dialect dialect, String fields) {
        String parameters = dialect.isOllama() ? "\"options\":{" + fields + "}" : fields;
        return fixture.caller.post(
                dialect.path(),
                "{\"model\":\"%s\",\"stream\":false,%s,%s}"
                        .formatted(ScriptedPool.NAME, dialect.input(), parameters));
    }

    private SamplingMessage sampling(Dialect dialect, String fields) {
        Caller.Reply reply = post(dialect, fields);
        assertThat(reply.status()).as("%s: %s", dialect.path(), reply.body()).isEqualTo(200);
        return head.requests.getLast().getRequest().getSampling();
    }

    private void setDefaults(String pairs) {
        ModelDefaultsStatus.Builder defaults =
                ModelDefaultsStatus.newBuilder().putAllValues(ModelDefaults.pairs(pairs));
        fixture.pool.defaults = _ -> defaults.build();
    }

    @Test
    void llamaServersNameOfThePenaltyWindowWins() {
        assertThat(sampling(CHAT, "\"penalty_window\":1,\"repeat_last_n\":2").getPenaltyWindow())
                .isEqualTo(2);
    }

    @Test
    void aModelsDefaultsRankBetweenTheRequestsValuesAndTheDialects() {
        setDefaults(
                "temperature=0.5 top_k=3 repetition_penalty=1.5 penalty_window=9 xtc_probability=0.5");
        for (Dialect dialect : DIALECTS) {
            SamplingMessage unset =
                    sampling(dialect, "\"temperature\":null,\"xtc_threshold\":0.25");
            assertThat(unset.getTemperature()).isEqualTo(0.5f);
            assertThat(unset.getTopK()).isEqualTo(3);
            assertThat(unset.getRepetitionPenalty()).isEqualTo(1.5f);
            assertThat(unset.getPenaltyWindow()).isEqualTo(9);
            assertThat(unset.getExtended().getXtcProbability()).isEqualTo(0.5f);
            assertThat(unset.getExtended().getXtcThreshold()).isEqualTo(0.25f);

            SamplingMessage off =
                    sampling(
                            dialect,
                            "\"do_sample\":false,\"top_k\":-1,\"rep_pen\":1,\"xtc_probability\":0");
            assertThat(off.getTemperature()).isZero();
            assertThat(off.getTopK()).isZero();
            assertThat(off.getRepetitionPenalty()).isEqualTo(1);
            assertThat(off.hasExtended()).isFalse();
            assertThat(sampling(dialect, "\"repeat_last_n\":0").getRepetitionPenalty())
                    .isEqualTo(1);
        }
        assertThat(sampling(new Dialect("/completion", PROMPT), "\"seed\":1").getMinP())
                .isEqualTo(0.05f);
    }

    @Test
    void anOrderTurnsOffTheDefaultsThatItOmitsButNotTheRequestsValues() {
        setDefaults("temperature=0.5 top_k=3 top_p=0.5 samplers=temperature;top_k");

        SamplingMessage byDefault = sampling(CHAT, "\"min_p\":0.1");
        assertThat(byDefault.getTopP()).isEqualTo(1);
        assertThat(byDefault.getExtended().getSamplersList())
                .containsExactly("min_p", "temperature", "top_k");

        SamplingMessage own = sampling(CHAT, "\"samplers\":[\"top_p\",\"top_k\"]");
        assertThat(own.getTemperature()).isEqualTo(1);
        assertThat(own.getExtended().getSamplersList()).containsExactly("top_p", "top_k");
    }

    @Test
    void aRequestsReasoningBudgetWinsOverTheModels() {
        setDefaults("reasoning_budget=100");
        Map.of("null", 100, "0", 0, "7", 7)
                .forEach((requested, tokens) -> {
                    sampling(CHAT, "\"reasoning_budget_tokens\":" + requested);
                    assertThat(
                                    head.requests
                                            .getLast()
                                            .getRequest()
                                            .getReasoningBudget()
                                            .getTokens())
                            .isEqualTo(tokens);
                });
        sampling(CHAT, "\"reasoning_budget_tokens\":" + Integer.MAX_VALUE);
        assertThat(
                        ReasoningBudgets.isLimited(
                                head.requests.getLast().getRequest().getReasoningBudget()))
                .isFalse();
    }

    @Test
    void anAliasHasTheDefaultsOfTheModelThatItSelects() {
        fixture.pool.names = List.of("first", ScriptedPool.NAME);
        fixture.pool.aliases = Map.of("best", List.of("first", ScriptedPool.NAME));
        fixture.pool.modelStatus = model -> model.setReady(!model.getName().equals("first"));
        fixture.pool.defaults =
                id ->
                        ModelDefaultsStatus.newBuilder()
                                .putValues("top_k", id.startsWith("first") ? "1" : "2")
                                .build();

        fixture.caller.post(CHAT.path(), "{\"model\":\"best\"," + MESSAGES + "}");

        assertThat(head.requests.getLast().getRequest().getSampling().getTopK()).isEqualTo(2);
    }

    @Test
    void everyDialectPassesEverySampler() throws Exception {
        String fields =
                """
                "top_n_sigma":1.5,"top_a":0.25,"dry_multiplier":0.8,"dry_base":2,"dry_allowed_length":3,
                "dry_penalty_last_n":512,"dry_sequence_breakers":["\\n","User:"],"xtc_probability":0.5,
                "xtc_threshold":0.2,"dynatemp_range":0.4,"dynatemp_exponent":2,"min_keep":3,"logit_bias":[[5,1]]\
                """;
        ExtendedSamplingMessage expected =
                TextFormat.parse(
                        """
                        top_n_sigma: 1.5 top_a: 0.25 dry_multiplier: 0.8 dry_base: 2 dry_allowed_length: 3
                        dry_penalty_last_n: 512 dry_sequence_breakers: ['\\n', 'User:'] xtc_probability: 0.5
                        xtc_threshold: 0.2 dynatemp_range: 0.4 dynatemp_exponent: 2 min_keep: 3
                        """,
                        ExtendedSamplingMessage.class);
        for (Dialect dialect : DIALECTS) {
            SamplingMessage sampling = sampling(dialect, fields);
            assertThat(sampling.getExtended()).as(dialect.path()).isEqualTo(expected);
            assertThat(sampling.getLogitBiasMap()).as(dialect.path()).containsEntry(5, 1f);
        }
    }

    @Test
    void neutralValuesEnableNoSampler() {
        for (Dialect dialect : DIALECTS) {
            SamplingMessage sampling = sampling(dialect, NEUTRAL);
            assertThat(sampling.hasExtended()).as(dialect.path()).isFalse();
            assertThat(sampling.getTextBiasList()).as(dialect.path()).isEmpty();
            assertThat(post(dialect, NEUTRAL).header("x-sahkar-adjusted"))
                    .as(dialect.path())
                    .isEmpty();
        }
    }

    /** Columns: the request, how it changes a default request's sampling, and x-sahkar-adjusted. */
    @ParameterizedTest
    @CsvSource(
            delimiter = '|',
            quoteCharacter = '`',
            textBlock =
                    """
                    "nsigma":2 | extended { top_n_sigma: 2 } |
                    "top_n_sigma":-1,"min_keep":1,"dynatemp_range":-1 | |
                    "typ_p":0.5,"rep_pen":1.5,"rep_pen_range":9 | typical_p: 0.5 repetition_penalty: 1.5 penalty_window: 9 |
                    "do_sample":false,"min_length":3 | temperature: 0 min_tokens: 3 |
                    "repeat_penalty":1.5,"repeat_last_n":0 | penalty_window: 0 | repeat_penalty
                    "dry_multiplier":1,"dry_base":0,"dry_penalty_last_n":-1 | extended { dry_multiplier: 1 dry_base: 1.75 dry_allowed_length: 2 dry_sequence_breakers: ['\\n', ':', '"', '*'] } |
                    "dry_multiplier":1,"dry_penalty_last_n":0 | | dry_multiplier
                    "xtc_probability":1 | extended { xtc_probability: 1 xtc_threshold: 0.1 } |
                    "xtc_probability":1,"xtc_threshold":0.6 | | xtc_probability
                    "dynamic_temperature":true,"dynatemp_low":1,"dynatemp_high":2 | temperature: 1.5 extended { dynatemp_range: 0.5 dynatemp_exponent: 1 } |
                    "dynamic_temperature":false,"dynatemp_low":1,"dynatemp_high":2 | |
                    "temperature":2,"min_p":0.1,"samplers":["temp","top_k","min-p"] | temperature: 2 min_p: 0.1 extended { samplers: ['temperature', 'min_p'] } |
                    "temperature":2,"min_p":0.1,"samplers":"tkm" | temperature: 2 min_p: 0.1 extended { samplers: ['temperature', 'min_p'] } |
                    "temperature":2,"min_p":0.1,"samplers":"temperature;min_p" | temperature: 2 min_p: 0.1 extended { samplers: ['temperature', 'min_p'] } |
                    "temperature":2,"min_p":0.1,"sampler_order":[6,5,0,1,3,4,2] | temperature: 2 min_p: 0.1 extended { samplers: ['temperature', 'min_p'] } |
                    "temperature":2,"min_p":0.1,"sampler_order":[6,0,1,3,4,2,5] | temperature: 2 min_p: 0.1 |
                    "temperature":2,"min_p":0.1,"samplers":[] | temperature: 2 min_p: 0.1 |
                    "temperature":2,"min_p":0.1,"samplers":"temperature" | temperature: 2 | min_p
                    "top_a":0.5,"min_p":0.1,"samplers":["min_p"] | min_p: 0.1 extended { top_a: 0.5 } |
                    "top_k":9,"samplers":["top_k","top_p","infill"] | top_k: 9 | samplers
                    "temperature_last":false | | temperature_last
                    "logit_bias":[] | |
                    "logit_bias":{} | |
                    "logit_bias":"" | |
                    "logit_bias":[[5,1],[5,2],[6,false],[6,100]] | logit_bias [{ key: 5 value: 3 }, { key: 6 value: -100 }] |
                    "logit_bias":[["Hi",-2],["5",false]] | text_bias [{ text: 'Hi' bias: -2 }, { text: '5' bias: -100 }] |
                    "logit_bias":{"5":false,"Hi":1.5} | logit_bias { key: 5 value: -100 } text_bias { text: 'Hi' bias: 1.5 } |
                    "custom_token_bans":"5, 6" | logit_bias [{ key: 5 value: -100 }, { key: 6 value: -100 }] |
                    """)
    void spellingsAndShapes(String fields, @Nullable String change, @Nullable String adjusted)
            throws Exception {
        SamplingMessage.Builder expected = sampling(CHAT, "\"seed\":1").toBuilder();
        TextFormat.merge(change == null ? "" : change, expected);
        assertThat(sampling(CHAT, "\"seed\":1," + fields)).isEqualTo(expected.build());
        assertThat(post(CHAT, fields).header("x-sahkar-adjusted"))
                .isEqualTo(adjusted == null ? "" : adjusted);
    }

    @Test
    void breakersMayBeEncodedInAString() {
        for (String encoded : List.of("[\"\\n\", \"*\", \"\"]", "\"\\n\", \"*\"", "\n,*")) {
            String fields =
                    "\"dry_multiplier\":1,\"dry_sequence_breakers\":" + Json.stringNode(encoded);
            assertThat(sampling(CHAT, fields).getExtended().getDrySequenceBreakersList())
                    .containsExactly("\n", "*");
        }
    }

    @ParameterizedTest
    @CsvSource(
            delimiter = '|',
            quoteCharacter = '`',
            textBlock =
                    """
                    "mirostat":2 | mirostat
                    "mirostat_mode":1 | mirostat_mode
                    "adaptive_target":0.5 | adaptive_target
                    "tfs_z":0.9 | tfs_z
                    "smoothing_factor":0.3 | smoothing_factor
                    "banned_strings":["x"] | banned_strings
                    "samplers":["top_k","quadratic"] | quadratic
                    "samplers":["top_k","top_k"],"top_k":5 | samplers
                    "samplers":5 | samplers
                    "sampler_order":[7] | sampler_order
                    "top_a":2 | top_a
                    "top_n_sigma":1e300 | top_n_sigma
                    "dry_multiplier":-1 | dry_multiplier
                    "dry_multiplier":1,"dry_sequence_breakers":[1] | dry_sequence_breakers
                    "xtc_probability":1,"xtc_threshold":2 | xtc_threshold
                    "dynatemp_low":2,"dynatemp_high":1 | dynatemp_low
                    "logit_bias":[[1.5,1]] | logit_bias
                    "logit_bias":[[1]] | logit_bias
                    "custom_token_bans":"x" | custom_token_bans
                    """)
    void everyDialectRefusesByName(String fields, String name) {
        for (Dialect dialect : DIALECTS) {
            Caller.Reply reply = post(dialect, fields);
            assertThat(reply.status()).as(dialect.path()).isEqualTo(400);
            assertThat(reply.body()).as(dialect.path()).contains(name);
        }
        assertThat(head.requests).isEmpty();
    }
}
