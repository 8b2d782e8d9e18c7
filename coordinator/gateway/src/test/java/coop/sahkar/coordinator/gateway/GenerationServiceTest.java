package coop.sahkar.coordinator.gateway;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import coop.sahkar.coordinator.gateway.generation.AdmissionController;
import coop.sahkar.proto.v1.Chat;
import coop.sahkar.proto.v1.ChatMessage;
import coop.sahkar.proto.v1.ChatTool;
import coop.sahkar.proto.v1.GenerateRequest;
import coop.sahkar.proto.v1.GenerationEvent;
import coop.sahkar.proto.v1.GenerationGrpc;
import coop.sahkar.proto.v1.ProblemCode;
import coop.sahkar.proto.v1.SamplingMessage;
import coop.sahkar.testing.TestDefaults;
import io.grpc.Context;
import io.grpc.ManagedChannel;
import io.grpc.StatusRuntimeException;
import io.grpc.netty.shaded.io.grpc.netty.NettyChannelBuilder;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Iterator;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** Generation.Generate on the gateway's port. */
class GenerationServiceTest {
    @RegisterExtension static final GatewayFixture.Shared SERVER = new GatewayFixture.Shared();

    private final GatewayFixture fixture = SERVER.get();
    private final ManagedChannel channel =
            NettyChannelBuilder.forAddress("127.0.0.1", fixture.gateway.port())
                    .usePlaintext()
                    .build();
    private final GenerationGrpc.GenerationBlockingStub stub =
            GenerationGrpc.newBlockingStub(channel);

    @AfterEach
    void close() {
        channel.shutdownNow();
    }

    private static GenerateRequest request() {
        return GenerateRequest.newBuilder()
                .setModel(ScriptedPool.NAME)
                .setChat(
                        Chat.newBuilder()
                                .addMessages(
                                        ChatMessage.newBuilder().setRole("user").setContent("x")))
                .build();
    }

    private static List<GenerationEvent> all(Iterator<GenerationEvent> events) {
        List<GenerationEvent> all = new ArrayList<>();
        events.forEachRemaining(all::add);
        return all;
    }

    /** How a call ended: its failed event, or its status when that came first. */
    private static String end(Iterator<GenerationEvent> events) {
        try {
            return all(events).getLast().getFailed().getProblem().getCode().name();
        } catch (StatusRuntimeException ended) {
            return ended.getStatus().getCode().name();
        }
    }

    @Test
    void eventsComeInOrder() {
        ScriptedHead head = fixture.head("a", ScriptedHead.replying("one ", "two"));
        List<GenerationEvent> events = all(stub.generate(request()));
        assertThat(events.stream().map(GenerationEvent::getEventCase))
                .containsExactly(
                        GenerationEvent.EventCase.STARTED,
                        GenerationEvent.EventCase.PREFILLED,
                        GenerationEvent.EventCase.DELTA,
                        GenerationEvent.EventCase.DELTA,
                        GenerationEvent.EventCase.FINISHED);
        GenerateRequest seen = head.requests.getFirst().getRequest();
        assertThat(seen.getRequestId()).startsWith("req-");
        SamplingMessage sampling = seen.getSampling();
        assertThat(sampling.getTopP()).isEqualTo(1);
        assertThat(sampling.getTemperature()).isZero();
        assertThat(sampling.getSeed()).isNotZero();
    }

    @Test
    void onlyAClientThatAsksForHeartbeatsGetsThemBeforeTheStart() {
        fixture.head("a", ScriptedHead.replying("one"));
        fixture.pool.maxWaiting = 8;
        fixture.pool.freeKvCells = 0;
        fixture.pool.waitMillis = Integer.MAX_VALUE;
        Iterator<GenerationEvent> released = stub.generate(request());
        await().until(() -> fixture.gateway.waiting() == 1);
        Iterator<GenerationEvent> asking =
                stub.generate(request().toBuilder().setHeartbeats(true).build());
        CompletableFuture<GenerationEvent> first = CompletableFuture.supplyAsync(asking::next);
        await().until(() -> fixture.gateway.waiting() == 2);
        fixture.advanceUntil(GatewayFixture.TIMEOUTS.pingMillis(), first::isDone);
        assertThat(first.join().getPrefilled().hasHeartbeat()).isTrue();

        fixture.pool.freeKvCells = Integer.MAX_VALUE;
        fixture.jump(AdmissionController.POLL_MILLIS);
        assertThat(all(released).getFirst().hasStarted()).isTrue();
        assertThat(all(asking).getLast().hasFinished()).isTrue();
    }

    @Test
    void aBadRequestIsAnEventThatNamesTheField() {
        GenerateRequest bad =
                request().toBuilder()
                        .setSampling(SamplingMessage.newBuilder().setTemperature(Float.NaN))
                        .build();
        List<GenerationEvent> events = all(stub.generate(bad));
        assertThat(events).hasSize(1);
        assertThat(events.getFirst().getFailed().getProblem().getField()).isEqualTo("temperature");
        assertThat(events.getFirst().getFailed().getProblem().getCode())
                .isEqualTo(ProblemCode.PROBLEM_CODE_INVALID_REQUEST);
    }

    @Test
    void aRequestWithoutInputOrModelIsRefused() {
        List<GenerationEvent> empty = all(stub.generate(GenerateRequest.getDefaultInstance()));
        assertThat(empty.getFirst().getFailed().getProblem().getField()).isEqualTo("messages");

        List<GenerationEvent> input =
                all(stub.generate(request().toBuilder().clearModel().build()));
        assertThat(input.getFirst().getFailed().getProblem().getField()).isEqualTo("model");
    }

    /** The same grammar as over HTTP, from the same schemas. */
    @Test
    void responseFormatAndToolsYieldTheSameGrammarAsOverHttp() {
        ScriptedHead head = fixture.head("a", ScriptedHead.replying("{}"));
        String schema = "{\"type\":\"object\",\"properties\":{\"a\":{\"type\":\"integer\"}}}";
        String tools =
                ",\"tools\":[{\"type\":\"function\",\"function\":{\"name\":\"look\",\"description\":\"d\",\"parameters\":%s}}]"
                        .formatted(schema);
        String format =
                ",\"response_format\":{\"type\":\"json_schema\",\"json_schema\":{\"schema\":%s}}"
                        .formatted(schema);
        String object = ",\"response_format\":{\"type\":\"json_object\"}";
        ChatTool tool =
                ChatTool.newBuilder()
                        .setName("look")
                        .setDescription("d")
                        .setParameters(schema)
                        .build();
        GenerateRequest withTools =
                request().toBuilder()
                        .setChat(request().getChat().toBuilder().addTools(tool))
                        .build();
        for (String more : List.of(format, object, tools, tools + format)) {
            assertThat(fixture.caller.chat(GatewayFixture.chat(more)).status()).isEqualTo(200);
        }
        all(stub.generate(request().toBuilder().setJsonSchema(schema).build()));
        all(stub.generate(request().toBuilder().setJsonObject(true).build()));
        all(stub.generate(withTools));
        all(stub.generate(withTools.toBuilder().setJsonSchema(schema).build()));

        List<String> grammars =
                head.requests.stream()
                        .map(run -> run.getRequest().getSampling().getGrammar())
                        .toList();
        assertThat(grammars.subList(4, 8)).isEqualTo(grammars.subList(0, 4)).doesNotContain("");
        assertThat(head.requests.getLast().getRequest().getChat().getTools(0)).isEqualTo(tool);
    }

    @ParameterizedTest
    @CsvSource(
            delimiter = '|',
            value = {
                "json_schema | nothing | {}  | look",
                "json_schema.pattern | {\"type\":\"string\",\"pattern\":\"(?=a)\"} | {} | look",
                "tools[0].name | {} | {} | lo ok",
                "tools[0].parameters | {} | [] | look",
            })
    void invalidSchemaOrToolIsRejectedByField(
            String field, String schema, String parameters, String name) {
        ChatTool tool = ChatTool.newBuilder().setName(name).setParameters(parameters).build();
        GenerateRequest bad =
                request().toBuilder()
                        .setChat(request().getChat().toBuilder().addTools(tool))
                        .setJsonSchema(schema)
                        .build();
        List<GenerationEvent> events = all(stub.generate(bad));
        assertThat(events.getFirst().getFailed().getProblem().getField()).isEqualTo(field);
    }

    @Test
    void tokensOfAPromptAreCountedByAHead() {
        fixture.head("a", ScriptedHead.replying("x"));
        GenerateRequest prompt =
                GenerateRequest.newBuilder().setModel(ScriptedPool.NAME).setPrompt("abc").build();
        assertThat(stub.countTokens(prompt).getTokens()).as("including BOS").isEqualTo(4);
        GenerateRequest unknownModel = prompt.toBuilder().setModel("nobody").build();
        assertThat(stub.countTokens(unknownModel).getProblem().getCode())
                .isEqualTo(ProblemCode.PROBLEM_CODE_MODEL_NOT_FOUND);
        GenerateRequest emptyPrompt = prompt.toBuilder().setPrompt("").build();
        assertThat(stub.countTokens(emptyPrompt).getProblem().getField()).isEqualTo("prompt");
    }

    @Test
    void aResultWhoseCallWasTrimmedGetsACall() {
        ScriptedHead head = fixture.head("a", ScriptedHead.replying("x"));
        GenerateRequest trimmed =
                request().toBuilder()
                        .setChat(
                                request().getChat().toBuilder()
                                        .addMessages(
                                                ChatMessage.newBuilder()
                                                        .setRole("tool")
                                                        .setCallId("call_1")))
                        .build();
        assertThat(all(stub.generate(trimmed)).getLast().hasFinished()).isTrue();
        List<ChatMessage> sent = head.requests.getLast().getRequest().getChat().getMessagesList();
        assertThat(sent)
                .extracting(ChatMessage::getRole)
                .containsExactly("user", "assistant", "tool");
        assertThat(sent.get(1).getCalls(0).getId()).isEqualTo("call_1");
    }

    @Test
    void cancellingTheCallCancelsTheHead() {
        ScriptedHead head = fixture.head("a", (_, call) -> call.started());
        try (Context.CancellableContext context = Context.current().withCancellation()) {
            context.run(() -> assertThat(stub.generate(request()).next().hasStarted()).isTrue());
        }
        await().until(() -> head.calls.getFirst().cancelled.getCount() == 0);
        await().until(() -> fixture.gateway.running() == 0);
    }

    @Test
    void callersDeadlineEndsTheGeneration() {
        ScriptedHead head = fixture.head("a", (_, call) -> call.started());
        Duration deadline = TestDefaults.HANG.multipliedBy(2);
        Iterator<GenerationEvent> events = stub.withDeadlineAfter(deadline).generate(request());
        assertThat(events.next().hasStarted()).isTrue();
        // The gateway's deadline differs from the client's by the real time in transit.
        fixture.time.jump(deadline.minus(TestDefaults.HANG));
        assertThat(fixture.gateway.running()).isEqualTo(1);
        fixture.time.jump(deadline);
        assertThat(end(events)).isEqualTo(ProblemCode.PROBLEM_CODE_DEADLINE_EXCEEDED.name());
        await().until(() -> head.calls.getFirst().cancelled.getCount() == 0);
    }

    @Test
    void stalledClientAppliesBackpressure() {
        String word = "x".repeat(50_000);
        ScriptedHead head =
                fixture.head(
                        "a",
                        (_, call) -> {
                            call.started();
                            Runnable flood =
                                    () -> {
                                        while (call.out.isReady() && call.sent.get() < 1_000) {
                                            call.token(call.sent.get(), word);
                                        }
                                    };
                            call.out.setOnReadyHandler(flood);
                        });
        Iterator<GenerationEvent> events = stub.generate(request());
        assertThat(events.next().hasStarted()).isTrue();
        fixture.timeOutSlowClient(head);
        assertThat(head.calls.getFirst().sent.get()).isPositive().isLessThan(200);
    }
}
