package coop.sahkar.deploy.e2e;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import coop.sahkar.client.Completion;
import coop.sahkar.client.GenerationOptions;
import coop.sahkar.client.InferenceClient;
import coop.sahkar.client.InferenceRequest;
import coop.sahkar.deploy.server.judge.CompletionVerifier;
import coop.sahkar.deploy.server.judge.TokenRecorder;
import coop.sahkar.deploy.server.judge.Verdict;
import coop.sahkar.deploy.server.judge.VerificationException;
import coop.sahkar.proto.v1.GenerateRequest;
import coop.sahkar.proto.v1.GenerationGrpc;
import coop.sahkar.proto.v1.SamplingMessage;
import coop.sahkar.testing.TestDefaults;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Test;

/** The verifier of {@code demo --chaos} and {@code faults}, with a real model and tokenizer. */
class CompletionVerifierIT extends WithPool {
    private static final int WHOLE_RESPONSE = 200;
    private static final int PART_OF_RESPONSE = 5;

    private final TokenRecorder recorder = new TokenRecorder();

    @Override
    void populate(InProcessPool empty) throws Exception {
        empty.serve(1);
    }

    @Test
    void generatedTokensArePlausibleHoweverTheyEnd() {
        Completion whole = generate(WHOLE_RESPONSE);
        Completion part = generate(PART_OF_RESPONSE);

        assertThat(whole.finishReason()).isEqualTo(Completion.FinishReason.STOP);
        assertThat(part.finishReason()).isEqualTo(Completion.FinishReason.LENGTH);
        for (Completion completion : List.of(whole, part)) {
            List<Integer> tokens = recorder.tokensOf(completion);
            assertThat(tokens).hasSize(completion.usage().completionTokens());
            assertThat(judge(completion.text(), tokens)).isInstanceOf(Verdict.Diverged.class);
        }
    }

    @Test
    void anotherTokenizationOfTheSameTextGetsItsOwnScore() {
        Completion part = generate(PART_OF_RESPONSE);
        List<Integer> letters = part.text().chars().mapToObj(this::tokenOf).toList();

        assertThat(letters).hasSizeGreaterThan(PART_OF_RESPONSE);
        assertThat(judge(part.text(), letters)).isInstanceOf(Verdict.Wrong.class);
    }

    @Test
    void anUnlikelyStopIsWrong() {
        Completion part = generate(PART_OF_RESPONSE);
        List<Integer> tokens = new ArrayList<>(recorder.tokensOf(part));
        tokens.add(recorder.tokensOf(generate(WHOLE_RESPONSE)).getLast());

        assertThat(judge(part.text(), tokens))
                .isInstanceOfSatisfying(
                        Verdict.Wrong.class,
                        wrong -> assertThat(wrong.token()).isEqualTo(PART_OF_RESPONSE + 1));
    }

    @Test
    void lostOrRepeatedTextFailsAlthoughTheTokensAreRight() {
        Completion part = generate(PART_OF_RESPONSE);

        for (String text : List.of(part.text().substring(0, 2), part.text().repeat(2))) {
            assertThatThrownBy(() -> judge(text, recorder.tokensOf(part)))
                    .isInstanceOf(VerificationException.class)
                    .hasMessageContaining("did not reproduce");
        }
    }

    @Test
    void theBaselineIsNotScored() {
        assertThat(judge("baseline", List.of())).isEqualTo(new Verdict.Same());
    }

    private InferenceRequest request() {
        return InferenceRequest.ask(pool().model(), "What is a worker?");
    }

    private Completion generate(int maxTokens) {
        try (InferenceClient client =
                recorder.client(List.of(pool().address()), TestDefaults.TIME)) {
            return client.complete(
                    request()
                            .with(
                                    GenerationOptions.builder()
                                            .temperature(0)
                                            .maxTokens(maxTokens)
                                            .build()));
        }
    }

    private Verdict judge(String text, List<Integer> tokens) {
        return new CompletionVerifier(pool().channel()).judge(request(), "baseline", text, tokens);
    }

    private int tokenOf(int letter) {
        List<Integer> tokens = new ArrayList<>();
        GenerationGrpc.newBlockingStub(pool().channel())
                .generate(
                        GenerateRequest.newBuilder()
                                .setModel(pool().model())
                                .setPrompt("x")
                                .setMaxTokens(1)
                                .setSampling(
                                        SamplingMessage.newBuilder()
                                                .setGrammar("root ::= \"%c\"".formatted(letter)))
                                .build())
                .forEachRemaining(event -> tokens.addAll(event.getDelta().getTokensList()));
        return tokens.getFirst();
    }
}
