package coop.sahkar.deploy.e2e;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.DynamicTest.dynamicTest;

import coop.sahkar.deploy.cli.InProcessCli;
import coop.sahkar.proto.Limits;
import coop.sahkar.proto.v1.GenerateRequest;
import coop.sahkar.proto.v1.GenerationEvent;
import coop.sahkar.proto.v1.GenerationGrpc;
import coop.sahkar.proto.v1.Started;
import coop.sahkar.proto.v1.TokenChances;
import coop.sahkar.testing.SystemStage;
import coop.sahkar.worker.agent.WorkerNode;
import java.util.ArrayList;
import java.util.Iterator;
import java.util.List;
import java.util.function.Consumer;
import java.util.stream.Stream;
import org.junit.jupiter.api.DynamicTest;
import org.junit.jupiter.api.TestFactory;

/** Reasoning budgets in a pool of scripted models; {@code reasoning-budgets.json} has the cases. */
@SystemStage
class ReasoningBudgetIT extends WithPool {
    private static final String WITHIN_BUDGET = "<think>Six fields, tw";
    private static final String ANSWER = "</think>You need 12 sacks.";

    @Override
    void populate(InProcessPool empty) throws Exception {
        ScriptedModels.populate(empty, ScriptedModels.STAGES + 1);
    }

    @TestFactory
    Stream<DynamicTest> aBudgetEndsTheReasoningAndTheModelAnswers() throws Exception {
        ScriptedModels models = new ScriptedModels(pool(), "reasoning-budgets.json");
        return Stream.concat(
                models.write(),
                Stream.of(
                        dynamicTest(
                                "through gRPC",
                                () ->
                                        models.serve(
                                                "qwen3",
                                                () -> {
                                                    aForcedTokenHasTheModelsLogprob();
                                                    anAssistantPrefillCounts();
                                                    aPlainPromptNamesItsTags();
                                                    theTerminalChatHasABudget();
                                                    theTailIsKilledAtTheLimit();
                                                }))));
    }

    private static GenerateRequest.Builder chat(int budget) {
        GenerateRequest.Builder request =
                GenerateRequest.newBuilder().setModel("qwen3-limit").setMaxTokens(2000);
        request.getChatBuilder().addMessagesBuilder().setRole("user").setContent("How many?");
        request.getReasoningBudgetBuilder().setTokens(budget);
        return request;
    }

    private String generate(GenerateRequest.Builder request, Consumer<GenerationEvent> observer) {
        Iterator<GenerationEvent> events =
                GenerationGrpc.newBlockingStub(pool().channel()).generate(request.build());
        StringBuilder text = new StringBuilder();
        events.forEachRemaining(event -> {
            assertThat(event.hasFailed()).as("%s", event).isFalse();
            assertThat(!event.hasStarted() || event.getStarted().getReasoningBudgetApplied())
                    .isTrue();
            text.append(event.getDelta().getText());
            observer.accept(event);
        });
        return text.toString();
    }

    private void aForcedTokenHasTheModelsLogprob() {
        GenerateRequest.Builder request = chat(3);
        request.getSamplingBuilder().setChances(2);
        List<TokenChances> logprobs = new ArrayList<>();
        assertThat(generate(request, event -> logprobs.addAll(event.getDelta().getChancesList())))
                .isEqualTo(WITHIN_BUDGET + ANSWER);
        TokenChances endTag = logprobs.get(1 + 3);
        assertThat(endTag.getChances(0).getLogProbability())
                .isLessThan(endTag.getChances(1).getLogProbability());
    }

    private void anAssistantPrefillCounts() {
        GenerateRequest.Builder request = chat(3);
        request.getChatBuilder()
                .setContinuesLast(true)
                .addMessagesBuilder()
                .setRole("assistant")
                .setContent("<think>Let me count the fields first.");
        assertThat(generate(request, _ -> {})).isEqualTo(ANSWER);
    }

    private void aPlainPromptNamesItsTags() {
        GenerateRequest.Builder request = chat(3).setPrompt("How many?");
        request.getReasoningBudgetBuilder().setStartTag("<think>").addEndTags("</think>");
        assertThat(generate(request, _ -> {})).isEqualTo(WITHIN_BUDGET + ANSWER);
    }

    private void theTerminalChatHasABudget() {
        InProcessCli.Run chat =
                pool().asOperator(
                                "chat", "--model=qwen3-limit", "--reasoning-budget=3", "How many?");
        assertThat(chat.out()).isEqualToIgnoringNewLines("You need 12 sacks.");
        assertThat(chat.err()).isEqualToIgnoringNewLines("Six fields, tw");
        assertThat(pool().fails("chat", "--model=qwen3-limit", "--reasoning-budget=lots", "Hi"))
                .contains("'lots' is not a reasoning budget");
    }

    /** A long message keeps the tail forcing tokens while it is killed. */
    private void theTailIsKilledAtTheLimit() {
        String message = "~".repeat(Limits.MAX_REASONING_BUDGET_TEXT_CHARS);
        GenerateRequest.Builder request = chat(3).setWithoutDrafts(true);
        request.getReasoningBudgetBuilder().setMessage(message);
        List<WorkerNode> tail = new ArrayList<>();
        String text =
                generate(
                        request,
                        event -> {
                            if (event.hasStarted() && tail.isEmpty()) {
                                tail.add(tailOf(event.getStarted()));
                            } else if (event.getDelta().getText().contains("~")
                                    && pool().workers().remove(tail.getFirst())) {
                                tail.getFirst().abortDrain();
                                tail.getFirst().close();
                            }
                        });
        assertThat(text).isEqualTo(WITHIN_BUDGET + message + ANSWER);
    }

    private WorkerNode tailOf(Started started) {
        String id = started.getRouteList().getLast().getWorkerId();
        return pool().workers().stream()
                .filter(worker -> worker.self().workerId().equals(id))
                .findFirst()
                .orElseThrow();
    }
}
