package coop.sahkar.client;

import static coop.sahkar.client.FakePool.heartbeat;
import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.client.Progress.Phase;
import coop.sahkar.client.http.FakeService;
import coop.sahkar.client.http.OpenAiProvider;
import coop.sahkar.client.provider.DataUse;
import coop.sahkar.client.provider.Offer;
import coop.sahkar.proto.v1.GenerationEvent;
import coop.sahkar.proto.v1.Heartbeat;
import coop.sahkar.proto.v1.ProblemCode;
import coop.sahkar.proto.v1.ReasoningBudget;
import coop.sahkar.proto.v1.Rerouted;
import coop.sahkar.testing.TestDefaults;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Test;

class ReasoningAndProgressTest {
    private static final InferenceRequest REQUEST = InferenceRequest.ask("tiny", "How many sacks?");

    @Test
    void aToolCallCarriesItsReasoningBackToThePool() throws IOException {
        FakePool.Script script =
                (request, out) -> {
                    GenerationEvent.Builder started = FakePool.started().toBuilder();
                    started.getStartedBuilder()
                            .getThoughtsBuilder()
                            .setBegin("<think>")
                            .setEnd("</think>");
                    out.onNext(started.build());
                    out.onNext(FakePool.delta(4, "<think>Count them.</think><tool_call>\n"));
                    out.onNext(
                            FakePool.delta(
                                    5, "{\"name\": \"f\", \"arguments\": {}}\n</tool_call>"));
                    out.onNext(FakePool.finishedWithStop(2));
                    out.onCompleted();
                };
        List<Tool> tools = List.of(new Tool("f", "Counts.", "{\"type\":\"object\"}"));
        try (FakePool pool = new FakePool(script);
                InferenceClient client =
                        InferenceClient.builder()
                                .pool(pool.address())
                                .time(TestDefaults.TIME)
                                .build()) {
            Completion called = client.complete(REQUEST.with(tools));
            List<ChatMessage> messages =
                    List.of(
                            ChatMessage.assistant(called.answer(), called.toolCalls()),
                            ChatMessage.assistant(called.text(), called.toolCalls()),
                            ChatMessage.tool(called.toolCalls().get(0).id(), "12"));
            client.complete(InferenceRequest.chat("tiny", messages).with(tools));

            assertThat(pool.requests.get(1).getChat().getMessagesList())
                    .extracting(message -> message.getThought() + "|" + message.getContent())
                    .containsExactly("Count them.|", "|<think>Count them.</think>", "|12");
        }
    }

    @Test
    void aPoolReportsItsWaitsAndThenReasoningApartFromTheAnswer() throws IOException {
        FakePool.Script script =
                (request, out) -> {
                    out.onNext(heartbeat(Heartbeat.newBuilder().setQueuePosition(2)));
                    out.onNext(heartbeat(Heartbeat.newBuilder().setLoadPercent(0)));
                    out.onNext(heartbeat(Heartbeat.newBuilder().setLoadPercent(80)));
                    GenerationEvent.Builder started = FakePool.started().toBuilder();
                    started.getStartedBuilder()
                            .getThoughtsBuilder()
                            .setBegin("<think>")
                            .setEnd("</think>");
                    out.onNext(started.build());
                    int position = 4;
                    for (String piece :
                            List.of("<thi", "nk>Six times two.</th", "ink>\n12", " sacks.")) {
                        out.onNext(FakePool.delta(position++, piece));
                    }
                    GenerationEvent.Builder finished = FakePool.finishedWithStop(4).toBuilder();
                    finished.getFinishedBuilder().setReasoningTokens(3);
                    out.onNext(finished.build());
                    out.onCompleted();
                };
        List<Progress> waits = new ArrayList<>();
        StringBuilder reasoning = new StringBuilder();
        StringBuilder answer = new StringBuilder();
        try (FakePool pool = new FakePool(script);
                InferenceClient client =
                        InferenceClient.builder()
                                .pool(pool.address())
                                .time(TestDefaults.TIME)
                                .build();
                TokenStream stream =
                        client.stream(
                                REQUEST.with(
                                        GenerationOptions.builder()
                                                .reasoningEffort(" High")
                                                .build()))) {
            stream.onProgress(waits::add)
                    .onReasoning(reasoning::append)
                    .onAnswer(answer::append)
                    .forEachRemaining(piece -> {});

            Completion completion = stream.completion();
            assertThat(completion.text())
                    .as("as in released versions")
                    .isEqualTo("<think>Six times two.</think>\n12 sacks.");
            assertThat(List.of(completion.reasoning(), reasoning.toString()))
                    .containsOnly("Six times two.");
            assertThat(List.of(completion.answer(), answer.toString())).containsOnly("12 sacks.");
            assertThat(stream.reasoningTokens()).hasValue(3);
            assertThat(waits)
                    .containsExactly(
                            new Progress(Phase.QUEUED, 2, 0),
                            new Progress(Phase.LOADING, 0, 100),
                            new Progress(Phase.LOADING, 80, 100),
                            new Progress(Phase.PREFILL, 0, 4));
            assertThat(pool.requests.get(0).getChat().getTemplateValuesMap())
                    .containsEntry("reasoning_effort", "\"high\"");
        }
    }

    @Test
    void aFailoverToADonorsOwnCopyIsReported() throws IOException {
        FakePool.Script script =
                (request, out) -> {
                    out.onNext(FakePool.started());
                    out.onNext(FakePool.delta(4, "Hi"));
                    out.onNext(
                            GenerationEvent.newBuilder()
                                    .setRerouted(
                                            Rerouted.newBuilder()
                                                    .setEngine("Ollama")
                                                    .setOwnWeights(true))
                                    .build());
                    out.onNext(FakePool.finishedWithStop(1));
                    out.onCompleted();
                };
        try (FakePool pool = new FakePool(script);
                InferenceClient client = InferenceClient.builder().pool(pool.address()).build();
                TokenStream stream = client.stream(InferenceRequest.prompt("tiny", "Hi"))) {
            assertThat(stream.engine()).hasValue("Ollama");
            assertThat(stream.completion().answering().ownWeights()).isTrue();
            assertThat(stream.completion().answering().modelId()).isEqualTo("tiny");
        }
    }

    @Test
    void aPoolGetsAReasoningBudgetOnlyIfOneIsSet() throws IOException {
        FakePool.Script script =
                (request, out) -> {
                    out.onNext(FakePool.started());
                    out.onNext(FakePool.finishedWithStop(0));
                    out.onCompleted();
                };
        ExtendedOptions budget =
                ExtendedOptions.NONE.reasoningBudget(0).reasoningBudgetMessage("Enough.");
        try (FakePool pool = new FakePool(script);
                InferenceClient client =
                        InferenceClient.builder()
                                .pool(pool.address())
                                .time(TestDefaults.TIME)
                                .build()) {
            client.complete(REQUEST);
            client.complete(REQUEST.with(GenerationOptions.builder().extended(budget).build()));

            assertThat(pool.requests.get(0).hasReasoningBudget()).isFalse();
            assertThat(pool.requests.get(1).getReasoningBudget())
                    .isEqualTo(
                            ReasoningBudget.newBuilder()
                                    .setTokens(0)
                                    .setMessage("Enough.")
                                    .build());
        }
    }

    @Test
    void aFallbackProvidersReasoningIsApartToo() throws IOException {
        String thought =
                "data: {\"choices\":[{\"delta\":{\"reasoning_content\":\"Six times two.\"}}]}\n\n";
        String usage =
                "data: {\"choices\":[],\"usage\":{\"completion_tokens_details\":{\"reasoning_tokens\":5}}}\n\n";
        GenerationEvent refusal = FakePool.failed(ProblemCode.PROBLEM_CODE_MODEL_INCOMPLETE, "", 0);
        try (FakePool pool =
                        new FakePool((request, out) -> {
                            out.onNext(refusal);
                            out.onCompleted();
                        });
                FakeService service =
                        new FakeService(x ->
                                x.stream().send(thought).sendText("12").send(usage).done(7, 1));
                InferenceClient client =
                        InferenceClient.builder()
                                .pool(pool.address())
                                .time(TestDefaults.TIME)
                                .fallback(
                                        OpenAiProvider.at(service.url())
                                                .dataUse(DataUse.NO_TRAINING)
                                                .time(TestDefaults.TIME)
                                                .offers(Offer.of("tiny"))
                                                .build())
                                .build();
                TokenStream stream = client.stream(REQUEST)) {
            assertThat(stream.reasoningTokens()).hasValue(5);
            Completion completion = stream.completion();

            assertThat(pool.requests).isNotEmpty();
            assertThat(completion.reasoning()).isEqualTo("Six times two.");
            assertThat(completion.answer()).isEqualTo("12").isEqualTo(completion.text());
        }
    }
}
