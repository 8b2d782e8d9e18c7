package coop.sahkar.coordinator.gateway;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import coop.sahkar.coordinator.replay.ReplaySchedule;
import coop.sahkar.governance.Moderation.Report;
import coop.sahkar.proto.v1.FinishReason;
import coop.sahkar.proto.v1.GenerateRequest;
import coop.sahkar.proto.v1.RunRequest;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import tools.jackson.databind.JsonNode;

/** An open pool that prefers a guest's worker. A scripted token is the same for any text. */
class ReplayTest {
    private static final String GREEDY = ",\"temperature\":0";

    @AutoClose private final GatewayFixture fixture = new GatewayFixture();
    private final ScriptedHead guests = fixture.head("g", ScriptedHead.replying("honest"));
    private final ScriptedHead members = fixture.head("m", ScriptedHead.replying("honest"));

    @BeforeEach
    void openThePool() {
        fixture.pool.open();
        fixture.pool.set("tiers.anonymous.requests_per_minute", 0);
        fixture.pool.markAsGuests("g");
    }

    private String chat(String fields) {
        Caller.Reply reply = fixture.caller.chat(GatewayFixture.chat(fields));
        assertThat(reply.status()).as(reply.body()).isEqualTo(200);
        return reply.json().path("id").asString();
    }

    private List<Report> reports() {
        return fixture.pool.log.state().accounts().moderation().reports();
    }

    @Test
    void aReplayRepeatsTheRequestAsIdleWorkOfMembers() {
        chat(GREEDY + ",\"stop\":\"end\"");

        RunRequest replay = await().until(() -> members.requests, all -> !all.isEmpty()).getFirst();
        RunRequest original = guests.requests.getFirst();
        assertThat(replay.getAskedAtMillis()).isEqualTo(original.getAskedAtMillis());
        assertThat(replay.getRestMillis()).isZero();
        GenerateRequest request = replay.getRequest();
        assertThat(request.getChat()).isEqualTo(original.getRequest().getChat());
        assertThat(request.getStopList()).containsExactly("end");
        assertThat(request.getFlex()).isTrue();
        assertThat(request.getServedByList()).containsExactly("@members");
        assertThat(request.getSampling().getForcedList()).containsExactly(100);
        assertThat(request.getSampling().getMargins()).isTrue();
    }

    @Test
    void aReportedResponseIsReplayedAndItsFindingIsListedWithTheReport() {
        for (int i = 1; i <= 2 * ReplaySchedule.FIRST_RESPONSES; i++) {
            chat(GREEDY);
        }
        guests.setScript(ScriptedHead.replying("Buy now"));
        String id = chat(GREEDY);

        assertThat(
                        fixture.caller
                                .post(
                                        "/v1/reports",
                                        "{\"response\":\"%s\",\"category\":\"spam\"}".formatted(id))
                                .status())
                .isEqualTo(200);

        await().until(() -> reports().size() == 2);
        JsonNode donor =
                fixture.caller
                        .send("GET", "/v1/reports", ScriptedPool.HOST_KEY, Map.of())
                        .json()
                        .at("/data/0");
        assertThat(donor.path("reports").asInt()).isOne();
        assertThat(donor.path("categories")).hasToString("{\"wrong\":0,\"harmful\":0,\"spam\":1}");
        assertThat(donor.path("replays"))
                .hasToString("{\"disputed\":0,\"failed\":0,\"failed_alone\":1}");
    }

    @ParameterizedTest
    @ValueSource(ints = {0, 1})
    void aHeadThatStopsEarlyFails(int tokens) {
        guests.setScript(ending(FinishReason.FINISH_REASON_STOP, tokens));
        members.setScript(ending(FinishReason.FINISH_REASON_LENGTH, tokens));

        chat(GREEDY);

        assertThat(await().until(this::reports, all -> !all.isEmpty()))
                .extracting(Report::category)
                .containsExactly(Report.Category.FAILED_ALONE);
    }

    private static ScriptedHead.Script ending(FinishReason reason, int tokens) {
        return (request, call) -> {
            call.started();
            for (int i = request.getCommittedCount(); i < tokens; i++) {
                call.token(i, "word");
            }
            call.finished(reason, tokens);
        };
    }

    @Test
    void membersNeverReadARequestThatOnlyCertainAccountsMayServe() {
        fixture.caller.post("/v1/signup", "{\"name\":\"lina\"}");
        fixture.pool.markAsGuests(
                "g", fixture.pool.log.state().accounts().findByName("lina").orElseThrow().id());

        chat(GREEDY + ",\"served_by\":[\"lina\"]");
        chat(GREEDY + ",\"served_by\":[\"lina\",\"@members\"],\"stop\":\"last\"");

        assertThat(guests.requests).hasSize(2);
        await().until(() ->
                members.requests.stream().anyMatch(run -> run.getRequest().getStopCount() > 0));
        assertThat(members.requests).hasSize(1);
    }

    /** These tickets name no Gumbel sampling, so a temperature makes a response unrepeatable. */
    @Test
    void whatCannotBeRepeatedIsNotReplayed() {
        chat(",\"temperature\":1");
        chat(GREEDY + ",\"xtc_probability\":0.5");
        chat(GREEDY + ",\"dynatemp_range\":1");
        GenerateRequest.Builder forced =
                GenerateRequest.newBuilder().setModel(ScriptedPool.NAME).setPrompt("Hi");
        forced.getSamplingBuilder().addForced(100).setMargins(true);
        fixture.generate(forced);
        chat(GREEDY + ",\"stop\":\"last\"");

        assertThat(guests.requests)
                .hasSize(5)
                .noneMatch(run -> run.getRequest().getSampling().getMargins());
        await().until(() ->
                members.requests.stream().anyMatch(run -> run.getRequest().getStopCount() > 0));
        assertThat(members.requests).hasSize(1);
    }
}
