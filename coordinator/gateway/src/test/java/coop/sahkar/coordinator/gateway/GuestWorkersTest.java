package coop.sahkar.coordinator.gateway;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.coordinator.gateway.grammar.SchemaGrammar;
import coop.sahkar.proto.v1.GenerateRequest;
import java.util.List;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** An open pool that prefers a guest's worker, which alters the text, wherever it may serve. */
class GuestWorkersTest {
    @RegisterExtension static final GatewayFixture.Shared SHARED = new GatewayFixture.Shared();

    private static final String CHAT = "/v1/chat/completions";
    private static final String SERVED_BY = "x-sahkar-served-by";
    private static final String TOOLS =
            ",\"tools\":[{\"type\":\"function\",\"name\":\"sh\",\"function\":{\"name\":\"sh\"}}]";

    private final GatewayFixture fixture = SHARED.get();
    private final Caller caller = fixture.caller;
    private final ScriptedHead guests = fixture.head("g", ScriptedHead.replying("altered"));
    private final ScriptedHead members = fixture.head("m", ScriptedHead.replying("honest"));

    @BeforeEach
    void openThePool() {
        fixture.pool.open();
        fixture.pool.markAsGuests("g");
    }

    @ParameterizedTest
    @ValueSource(strings = {CHAT, "/v1/messages", "/v1/responses", "/api/chat"})
    void toolsReachAGuestsWorkerOnlyByChoice(String path) {
        String tools = tools(path);

        Caller.Reply withTools = post(path, tools);

        assertThat(withTools.body()).contains("honest");
        assertThat(withTools.header(SERVED_BY)).isEqualTo("members");
        assertThat(guests.requests).isEmpty();
        assertThat(List.of(post(path, ""), post(path, tools + ",\"served_by\":\"@anyone\"")))
                .allSatisfy(reply -> {
                    assertThat(reply.body()).contains("altered");
                    assertThat(reply.header(SERVED_BY)).isEqualTo("guests");
                });
    }

    private static String tools(String path) {
        return path.equals("/v1/messages")
                ? ",\"tools\":[{\"name\":\"sh\",\"input_schema\":{\"type\":\"object\"}}]"
                : TOOLS;
    }

    private void loseTheMembersWorker() {
        fixture.pool.remove("m");
        fixture.pool.modelStatus = model -> model.setNeedsAnyone(true);
    }

    @ParameterizedTest
    @ValueSource(strings = {CHAT, "/v1/messages", "/v1/responses", "/api/chat"})
    void withoutMembersWorkersTheToolsAreDroppedAndNoCallIsMade(String path) {
        loseTheMembersWorker();
        guests.setScript(
                ScriptedHead.replying("<tool_call>{\"name\":\"sh\",\"arguments\":{}}</tool_call>"));

        Caller.Reply reply = post(path, tools(path));

        assertThat(reply.body())
                .contains("<tool_call>")
                .doesNotContain("\"tool_calls", "tool_use", "function_call");
        assertThat(reply.header("x-sahkar-adjusted")).isEqualTo("tools");
        assertThat(reply.header(SERVED_BY)).isEqualTo("guests");
        GenerateRequest sent = guests.requests.getFirst().getRequest();
        assertThat(sent.getChat().getToolsList()).isEmpty();
        assertThat(sent.getSampling().getGrammar()).isEmpty();
    }

    @Test
    void aResponseFormatOutlastsTheTools() {
        loseTheMembersWorker();
        String format = ",\"response_format\":{\"type\":\"json_object\"}";

        post(CHAT, TOOLS + format);
        post(CHAT, format);

        assertThat(
                        guests.requests.stream()
                                .map(start -> start.getRequest().getSampling().getGrammar()))
                .hasSize(2)
                .containsOnly(SchemaGrammar.anyObject());
    }

    @Test
    void toolsThatAreNotOfferedNeedNoMembersWorker() {
        loseTheMembersWorker();

        Caller.Reply reply = post(CHAT, TOOLS + ",\"tool_choice\":\"none\"");

        assertThat(reply.body()).contains("altered");
        assertThat(reply.header("x-sahkar-adjusted")).isEmpty();
        assertThat(post(CHAT + "/input_tokens", TOOLS).status()).isEqualTo(200);
    }

    @Test
    void aRequiredCallOrTextForMembersNeverReachesGuests() {
        String previous =
                ",\"previous_response_id\":" + post("/v1/responses", TOOLS).json().path("id");
        loseTheMembersWorker();
        String withResult =
                "{\"messages\":[{\"role\":\"tool\",\"content\":\"a file\"},{\"role\":\"user\",\"content\":\"Go on\"}]%s}"
                        .formatted(TOOLS);

        assertThat(
                        List.of(
                                post(CHAT, TOOLS + ",\"tool_choice\":\"required\""),
                                post(
                                        CHAT,
                                        TOOLS
                                                + ",\"tool_choice\":{\"type\":\"function\",\"function\":{\"name\":\"sh\"}}"),
                                post(CHAT, TOOLS + ",\"served_by\":\"@members\""),
                                post("/v1/responses", TOOLS + previous),
                                caller.chat(withResult)))
                .extracting(Caller.Reply::status)
                .containsOnly(503);
        assertThat(guests.requests).isEmpty();
    }

    @Test
    void grpcFollowsTheSameRuleAndSaysWhoServes() {
        GenerateRequest.Builder request = GenerateRequest.newBuilder().setModel(ScriptedPool.NAME);
        request.getChatBuilder().addMessagesBuilder().setRole("user").setContent("Hi");

        request.getSamplingBuilder().setTemperature(1); // so that no replay reaches the member
        assertThat(fixture.generate(request).getFirst().getStarted().getGuestWorkers()).isTrue();
        request.getChatBuilder().addToolsBuilder().setName("sh");
        assertThat(fixture.generate(request).getFirst().getStarted().getGuestWorkers()).isFalse();
        assertThat(members.requests).hasSize(1);
    }

    @Test
    void streamsAndTokenizationSayWhatTheyMayReach() {
        fixture.pool.remove("g");

        assertThat(caller.chat(GatewayFixture.chat(",\"stream\":true")).header(SERVED_BY))
                .isEqualTo("anyone");
        assertThat(post(CHAT, "").header(SERVED_BY)).isEqualTo("members");
        assertThat(caller.post("/tokenize", "{\"content\":\"Hi\"}").header(SERVED_BY))
                .isEqualTo("anyone");
        assertThat(post(CHAT + "/input_tokens", TOOLS).header(SERVED_BY)).isEqualTo("members");
    }

    @Test
    void aStoredResponseOfMembersWorkersDoesNotContinueOnGuests() {
        String previous =
                ",\"previous_response_id\":" + post("/v1/responses", TOOLS).json().path("id");

        assertThat(post("/v1/responses", previous).body())
                .contains("restricted to the workers of @members");
        assertThat(post("/v1/responses", previous + ",\"served_by\":\"@members\"").body())
                .contains("honest");
        assertThat(guests.requests).isEmpty();
    }

    @Test
    void aLimitSaysHowToGetMore() {
        Caller.Reply reply =
                Stream.generate(() -> post(CHAT, ""))
                        .limit(100)
                        .filter(one -> one.status() == 429)
                        .findFirst()
                        .orElseThrow();

        assertThat(reply.body()).contains("get one on the pool's page, or with 'sahkar join ");
    }

    private Caller.Reply post(String path, String more) {
        String body = GatewayFixture.chat(",\"stream\":false" + more);
        return caller.post(
                path,
                path.equals("/v1/responses")
                        ? body.replace("messages", "input")
                        : body.replace("\"stream", "\"max_tokens\":9,\"stream"));
    }

    @ParameterizedTest
    @ValueSource(strings = {CHAT, "/v1/messages", "/v1/responses", "/api/chat"})
    void aReportNamesTheDonorsOfEveryRoute(String path) {
        guests.setScript((_, call) -> {
            call.started();
            call.out.onCompleted();
        });
        Caller.Reply reply = post(path, "");
        String id = reply.json().path("id").asString(reply.header("x-request-id"));
        String report = "{\"response\":\"%s\"}".formatted(id);

        assertThat(
                        caller.send(
                                        "POST",
                                        "/v1/reports",
                                        ScriptedPool.HOST_KEY,
                                        Map.of("response", id))
                                .status())
                .isEqualTo(404);
        assertThat(caller.post("/v1/reports", report).status()).isEqualTo(200);
        assertThat(fixture.pool.log.state().accounts().moderation().reports())
                .singleElement()
                .satisfies(stored ->
                        assertThat(stored.donors()).containsExactly("acct-g", "worker/m"));
        fixture.jump(TimeUnit.HOURS.toMillis(1));
        assertThat(caller.post("/v1/reports", report).status()).isEqualTo(404);
    }
}
