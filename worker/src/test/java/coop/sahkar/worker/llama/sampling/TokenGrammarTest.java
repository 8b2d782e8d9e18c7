package coop.sahkar.worker.llama.sampling;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import coop.sahkar.proto.CallSyntax;
import coop.sahkar.proto.SamplerType.Parameter;
import coop.sahkar.testing.SystemStage;
import coop.sahkar.worker.llama.LlamaModel;
import coop.sahkar.worker.llama.LlamaVocabulary;
import coop.sahkar.worker.llama.TestModels;
import coop.sahkar.worker.llama.binding.LlamaLibrary;
import coop.sahkar.worker.stage.Sampling;
import coop.sahkar.worker.stage.TokenSampler;
import java.io.ByteArrayOutputStream;
import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.lang.foreign.ValueLayout;
import java.nio.charset.StandardCharsets;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.Random;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;

/**
 * Tests grammar-constrained sampling at the tail: the output always matches the grammar, even when
 * positions are sampled again.
 */
class TokenGrammarTest {
    private static final int PROMPT = 3;
    private static final String NUMBERS =
            "root ::= \"[\" num (\",\" num){0,7} \"]\"\nnum ::= [1-9] [0-9]{0,3}\n";

    private final Arena arena = Arena.ofConfined();

    static java.util.stream.Stream<LlamaLibrary> libraries() {
        return TestModels.libraries();
    }

    @AfterEach
    void closeArena() {
        arena.close();
    }

    private static Sampling sampling(String grammar, float temperature, long seed) {
        return Sampling.builder()
                .temperature(temperature)
                .set(Parameter.TOP_P, 0.95f)
                .set(Parameter.TYPICAL_P, 0.9f)
                .seed(seed)
                .grammar(grammar)
                .grammarFrom(PROMPT)
                .build();
    }

    private TokenSampler sampler(LlamaLibrary library, LlamaModel model, Sampling sampling) {
        LlamaVocabulary vocabulary = model.vocabulary();
        return new LlamaSampler(
                library.samplers(),
                new Candidates(vocabulary.size(), arena),
                new TokenTexts(
                        vocabulary.size(),
                        vocabulary::pieceWithSpecial,
                        vocabulary::isEndOfGeneration),
                sampling);
    }

    private MemorySegment noise(int vocabulary, long seed) {
        Random random = new Random(seed);
        MemorySegment logits = arena.allocate(ValueLayout.JAVA_FLOAT, vocabulary);
        for (int i = 0; i < vocabulary; i++) {
            logits.setAtIndex(ValueLayout.JAVA_FLOAT, i, (float) random.nextGaussian() * 3);
        }
        return logits;
    }

    @ParameterizedTest
    @MethodSource("libraries")
    void theCompletionMatchesTheGrammarForAnyLogits(LlamaLibrary library) throws Exception {
        try (LlamaModel model = LlamaModel.load(library, TestModels.tiny(), 0)) {
            for (float temperature : new float[] {0, 1}) {
                for (long seed = 1; seed <= 20; seed++) {
                    assertThat(generate(library, model, sampling(NUMBERS, temperature, seed)))
                            .matches("\\[[1-9][0-9]{0,3}(,[1-9][0-9]{0,3}){0,7}]");
                }
            }
        }
    }

    /**
     * Each position is also sampled again after a later one, as after a rejected draft or by a new
     * tail. Noise ends some blocks with the letter e; the budget ends the others.
     */
    @ParameterizedTest
    @MethodSource("libraries")
    void aDeferredGrammarBindsAfterTheReasoningForAnyLogits(LlamaLibrary library) throws Exception {
        try (LlamaModel model = LlamaModel.load(library, TestModels.tiny(), 0)) {
            int[] endTag = model.vocabulary().tokenize("e", false, false);
            Sampling.ReasoningLimit limit =
                    new Sampling.ReasoningLimit(
                            12,
                            "<t>",
                            List.of("e"),
                            List.of(endTag[endTag.length - 1]),
                            PROMPT,
                            false,
                            new Sampling.DeferredGrammar(List.of(), "", List.of()));
            for (long seed = 1; seed <= 20; seed++) {
                Sampling sampling =
                        sampling(NUMBERS, 1, seed * 1000).toBuilder().reasoningLimit(limit).build();
                assertThat(generate(library, model, sampling))
                        .matches("[^e]*e\\p{javaWhitespace}*\\[[0-9,]+]");
            }
        }
    }

    /** Noise often selects byte tokens, which can form overlong sequences and surrogates. */
    @ParameterizedTest
    @MethodSource("libraries")
    @SystemStage
    void aCharacterOfTheGrammarIsOneWellFormedCharacter(LlamaLibrary library) throws Exception {
        String nonAscii = "root ::= [^\\x00-\\x7F]{8}\n";
        try (LlamaModel model = LlamaModel.load(library, TestModels.tiny(), 0)) {
            for (long seed = 1; seed <= 20; seed++) {
                String text = generate(library, model, sampling(nonAscii, 1, seed * 1000));
                assertThat(text.codePoints()).hasSize(8).doesNotContain(0xFFFD);
            }
        }
    }

    /** Uses the tool call grammar that the gateway generates, with the rules that the head adds. */
    @ParameterizedTest
    @MethodSource("libraries")
    @SystemStage
    void toolCallsUseTheModelsCallSyntax(LlamaLibrary library) throws Exception {
        String calls =
                """
                root ::= calls
                calls ::= calls-open call (calls-between call){0,1} calls-close
                call ::= call-begin (call-0 | call-1) call-end
                call-0 ::= "{\\"name\\": \\"add\\"" call-key "{}" "}"
                call-1 ::= "{\\"name\\": \\"ping\\"" call-key "{\\"a\\":" [0-9] "}" "}"
                """;
        Map<CallSyntax, String> one =
                Map.of(
                        CallSyntax.TAGGED,
                                "<tool_call>\n%s\n</tool_call>".formatted(call("arguments")),
                        CallSyntax.LISTED, call("arguments"),
                        CallSyntax.BARE, call("parameters"));
        try (LlamaModel model = LlamaModel.load(library, TestModels.tiny(), 0)) {
            for (CallSyntax syntax : CallSyntax.values()) {
                String more = syntax == CallSyntax.TAGGED ? "\n" : "[,;] ";
                String all = one.get(syntax) + "(" + more + one.get(syntax) + ")?";
                boolean listed = syntax == CallSyntax.LISTED;
                for (long seed = 1; seed <= 6; seed++) {
                    assertThat(generate(library, model, sampling(syntax.complete(calls), 1, seed)))
                            .matches(listed ? "\\[TOOL_CALLS] \\[" + all + "]" : all);
                }
            }
        }
    }

    /**
     * With optional tool calls, text that starts like a call must be a valid call; all other text
     * is free.
     */
    @ParameterizedTest
    @MethodSource("libraries")
    void anOptionalCallIsConstrainedOnceItStarts(LlamaLibrary library) throws Exception {
        String free =
                """
                root ::= call-free
                calls ::= calls-open call calls-close
                call ::= call-begin call-0 call-end
                call-0 ::= "{\\"name\\": \\"add\\"" call-key "{}" "}"
                call-rest ::= ": \\"add\\"" call-key "{}" "}"
                """;
        List<String> texts =
                List.of("Hi <tool> [1] é", "{\"a\": 1}", "[{\"n\": 1}]", "<|x {", "[TOO", "");
        try (LlamaModel model = LlamaModel.load(library, TestModels.tiny(), 0)) {
            for (CallSyntax syntax : CallSyntax.values()) {
                Sampling sampling = sampling(syntax.complete(free), 1, 1);
                for (String call : callsWithin(syntax)) {
                    assertThat(mayEnd(library, model, sampling, call)).as(call).isTrue();
                    assertThatThrownBy(() -> mayEnd(library, model, sampling, call + "!"))
                            .hasMessageContaining("violates its grammar");
                    String bad = call.replace("add", "odd");
                    assertThatThrownBy(() -> mayEnd(library, model, sampling, bad))
                            .hasMessageContaining("violates its grammar");
                    String half = call.substring(0, call.indexOf(": {}"));
                    assertThat(mayEnd(library, model, sampling, half)).as(half).isFalse();
                }
                for (String text : texts) {
                    assertThat(mayEnd(library, model, sampling, text)).as(text).isTrue();
                }
            }
        }
    }

    /** The gateway's rules for other member orders are entered, and then enforced. */
    @ParameterizedTest
    @MethodSource("libraries")
    void aCallIsConstrainedWhicheverMemberComesFirst(LlamaLibrary library) throws Exception {
        String free =
                """
                root ::= calls-free
                call-rest ::= ": \\"add\\", \\"parameters\\": {}}"
                call-arguments-first ::= ": {}, \\"name\\": \\"add\\"}"
                call-members ::= "\\"name\\"" call-rest | "\\"parameters\\"" call-arguments-first
                """;
        String reversed = "{\"parameters\": {}, \"name\": \"add\"}";
        String typed = "{\"type\": \"function\", \"name\": \"add\", \"parameters\": {}}";
        List<Map.Entry<CallSyntax, String>> calls =
                List.of(
                        Map.entry(CallSyntax.BARE, typed),
                        Map.entry(CallSyntax.BARE, reversed + "\n" + reversed + "\n"),
                        Map.entry(
                                CallSyntax.LISTED,
                                "[TOOL_CALLS][" + reversed + "," + reversed + "]"),
                        Map.entry(CallSyntax.TAGGED, "<tool_call> " + reversed + "</tool_call>"));
        try (LlamaModel model = LlamaModel.load(library, TestModels.tiny(), 0)) {
            for (Map.Entry<CallSyntax, String> call : calls) {
                Sampling sampling = sampling(call.getKey().complete(free), 1, 1);
                assertThat(mayEnd(library, model, sampling, call.getValue())).isTrue();
                String unknown = call.getValue().replace("add", "odd");
                assertThatThrownBy(() -> mayEnd(library, model, sampling, unknown))
                        .hasMessageContaining("violates its grammar");
                for (String text :
                        List.of(
                                "{\"type\": \"fruit\"}",
                                "Use `<tool_call>` or <tool_call> tags.")) {
                    assertThat(mayEnd(library, model, sampling, text)).as(text).isTrue();
                }
            }
        }
    }

    private static List<String> callsWithin(CallSyntax syntax) {
        return switch (syntax) {
            case TAGGED ->
                    List.of(
                            "I < <tool <tool_call>{\"name\": \"add\", \"arguments\": {}}\n</tool_call>",
                            "<<tool_call>\n{\"name\": \"add\", \"arguments\": {}}\n</tool_call>");
            case LISTED ->
                    List.of(
                            "[TOOL_CALLS] [{\"name\": \"add\", \"arguments\": {}}]",
                            " [ {\"name\": \"add\", \"arguments\": {}}]");
            case BARE ->
                    List.of(
                            "{\"name\": \"add\", \"parameters\": {}}",
                            "<|python_tag|>{\"name\": \"add\", \"parameters\": {}}");
        };
    }

    /**
     * True if the grammar allows the completion to end after {@code text}, given logits that
     * strongly favor ending.
     */
    private boolean mayEnd(LlamaLibrary library, LlamaModel model, Sampling sampling, String text) {
        LlamaVocabulary vocabulary = model.vocabulary();
        int[] tokens = vocabulary.tokenize(text, false, false);
        int[] history = Arrays.copyOf(new int[PROMPT], PROMPT + tokens.length);
        System.arraycopy(tokens, 0, history, PROMPT, tokens.length);
        MemorySegment logits = noise(vocabulary.size(), 1);
        for (int token = 0; token < vocabulary.size(); token++) {
            if (vocabulary.isEndOfGeneration(token)) {
                logits.setAtIndex(ValueLayout.JAVA_FLOAT, token, 1e6f);
            }
        }
        try (TokenSampler sampler = sampler(library, model, sampling)) {
            return vocabulary.isEndOfGeneration(sampler.sample(logits, history.length, history));
        }
    }

    private static String call(String key) {
        return "(\\{\"name\": \"add\", \"%s\": \\{}}|\\{\"name\": \"ping\", \"%s\": \\{\"a\":[0-9]}})"
                .formatted(key, key);
    }

    /**
     * Generates with one sampler, and checks each token against a second sampler that also
     * resamples earlier positions.
     */
    private String generate(LlamaLibrary library, LlamaModel model, Sampling sampling) {
        LlamaVocabulary vocabulary = model.vocabulary();
        int[] history = new int[PROMPT + 512];
        ByteArrayOutputStream text = new ByteArrayOutputStream();
        try (TokenSampler one = sampler(library, model, sampling);
                TokenSampler other = sampler(library, model, sampling)) {
            for (int position = PROMPT; ; position++) {
                MemorySegment logits = noise(vocabulary.size(), position * 31L + sampling.seed());
                int token = one.sample(logits, position, history);
                assertThat(other.sample(logits, position, history)).isEqualTo(token);
                if (vocabulary.isEndOfGeneration(token)) {
                    return text.toString(StandardCharsets.UTF_8);
                }
                text.writeBytes(vocabulary.piece(token));
                history[position] = token;
                int back = PROMPT + (position - PROMPT) / 2;
                MemorySegment before = noise(vocabulary.size(), back * 31L + sampling.seed());
                assertThat(other.sample(before, back, history))
                        .as("a position sampled again")
                        .isEqualTo(history[back]);
            }
        }
    }

    @ParameterizedTest
    @MethodSource("libraries")
    void tokensThatLeaveTheGrammarEndTheSessionAndNotTheProcess(LlamaLibrary library)
            throws Exception {
        try (LlamaModel model = LlamaModel.load(library, TestModels.tiny(), 0);
                TokenSampler sampler = sampler(library, model, sampling(NUMBERS, 1, 1))) {
            int[] history = new int[PROMPT + 2];
            history[PROMPT] = model.vocabulary().tokenize("x", false, false)[0];
            MemorySegment logits = noise(model.vocabulary().size(), 1);
            assertThatThrownBy(() -> sampler.sample(logits, PROMPT + 1, history))
                    .isInstanceOf(IllegalStateException.class)
                    .hasMessageContaining("violates its grammar");
        }
    }

    @ParameterizedTest
    @MethodSource("libraries")
    void anInvalidGrammarIsRejected(LlamaLibrary library) throws Exception {
        try (LlamaModel model = LlamaModel.load(library, TestModels.tiny(), 0)) {
            for (String broken :
                    new String[] {"root ::= \"a", "rood ::= \"a\"", "root ::= a", "?"}) {
                assertThatThrownBy(() -> sampler(library, model, sampling(broken, 1, 1)))
                        .as(broken)
                        .isInstanceOf(IllegalArgumentException.class);
            }
        }
    }
}
