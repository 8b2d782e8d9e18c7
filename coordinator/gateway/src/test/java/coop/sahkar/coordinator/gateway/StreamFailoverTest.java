package coop.sahkar.coordinator.gateway;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import coop.sahkar.proto.v1.ModelDefaultsStatus;
import coop.sahkar.proto.v1.RunRequest;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.security.GeneralSecurityException;
import java.security.KeyPairGenerator;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import tools.jackson.databind.JsonNode;

/** An HTTP stream whose coordinator is lost resumes on another coordinator. */
class StreamFailoverTest {
    private static final String BODY = GatewayFixture.chat(",\"stream\":true");

    /** The estimate for "What is a worker?", which has 17 bytes. */
    private static final long PROMPT_TOKENS = 13;

    private final GatewayFixture fixture = new GatewayFixture();
    private final Gateway other = Gateway.start(fixture.pool, GatewayFixture.OPTIONS);
    private final Caller otherCaller = new Caller(other.url());
    private final ScriptedHead head = fixture.head("a", StreamFailoverTest::stallAfterTwoTokens);

    @BeforeEach
    void createSigningKey() throws GeneralSecurityException {
        fixture.pool.signer = KeyPairGenerator.getInstance("Ed25519").generateKeyPair();
    }

    @AfterEach
    void close() {
        otherCaller.close();
        other.close();
        fixture.close();
    }

    @Test
    void resumedStreamKeepsItsIdAndIsChargedOnce() throws Exception {
        List<String> seen = readUntilStall();
        fixture.gateway.close();
        head.setScript(ScriptedHead.replying("A ", "worker ", "works."));

        Caller.Reply rest = resume(BODY, seen.getLast());

        assertThat(rest.status()).isEqualTo(200);
        assertThat(rest.body())
                .doesNotContain("A ", "worker ", "role")
                .contains("works.")
                .endsWith("data: [DONE]\n\n");
        assertThat(completionId(rest.body())).isEqualTo(completionId(String.join("\n", seen)));
        assertThat(head.requests).hasSize(2);
        assertThat(head.requests.getLast().getRequest().getSampling().getSeed())
                .isEqualTo(head.requests.getFirst().getRequest().getSampling().getSeed());
        await().untilAsserted(() -> assertThat(fixture.pool.usage.completionTokens()).isEqualTo(3));
        assertThat(fixture.pool.usage.promptTokens()).isEqualTo(PROMPT_TOKENS);
    }

    @Test
    void resumedStreamKeepsTheDefaultsThatItBeganWith() throws Exception {
        setDefault("top_k", "3");
        List<String> seen = readUntilStall();
        setDefault("temperature", "2");
        head.setScript(ScriptedHead.replying("A ", "worker ", "works."));

        assertThat(resume(BODY, seen.getLast()).body()).contains("works.");

        assertThat(head.requests).hasSize(2);
        assertThat(head.requests.getLast().getRequest().getSampling())
                .isEqualTo(head.requests.getFirst().getRequest().getSampling())
                .matches(sampling -> sampling.getTopK() == 3);
    }

    private void setDefault(String name, String value) {
        fixture.pool.defaults =
                _ -> ModelDefaultsStatus.newBuilder().putValues(name, value).build();
    }

    @Test
    void clientMayResumeFromAnyEventRepeatedly() throws Exception {
        List<String> seen = readUntilStall();
        head.setScript(ScriptedHead.replying("A ", "worker ", "works."));
        String first = resume(BODY, ids(seen).getFirst()).body();
        assertThat(first).contains("A ", "worker ", "works.").doesNotContain("role");
        String third = ids(first.lines().toList()).get(1);

        head.setScript(ScriptedHead.replying("A ", "worker ", "works."));
        String resumeToken = third.substring(third.indexOf('.', third.indexOf('.') + 1));
        assertThat(resume(BODY, "0123456789abcdef.3" + resumeToken).body())
                .doesNotContain("A ", "worker ")
                .contains("works.");
    }

    @Test
    void clientThatWaitedForAHeadMayResume() {
        head.setScript((_, _) -> {});
        List<String> seen;
        try (Caller.Streaming stream = fixture.caller.stream(resumable(BODY))) {
            await().until(() -> head.calls.size() == 1);
            fixture.advanceUntil(
                    GatewayFixture.TIMEOUTS.headersMillis() + GatewayFixture.TIMEOUTS.pingMillis(),
                    () -> stream.count(": ping") > 0);
            stallAfterTwoTokens(head.requests.getFirst(), head.calls.getFirst());
            seen = stream.lines();
            await().until(() -> !ids(seen).isEmpty());
        }
        head.setScript(ScriptedHead.replying("A ", "worker ", "works."));
        assertThat(resume(BODY, ids(seen).getFirst()).body()).contains("A ", "worker ", "works.");
    }

    @Test
    void divergingTextEndsWithAnError() throws Exception {
        List<String> seen = readUntilStall();
        head.setScript(ScriptedHead.replying("A ", "helper ", "works."));
        assertThat(resume(BODY, seen.getLast()).body())
                .doesNotContain("works.")
                .contains("the regenerated text differs from what was sent");
    }

    @Test
    void otherCallersAndRequestsCannotResume() throws Exception {
        String seen = readUntilStall().getLast();
        assertThat(resume(BODY.replace("worker", "waiter"), seen).status()).isEqualTo(404);
        assertThat(resume(BODY, seen.replaceFirst("\\.[^.]{40}", ".")).status()).isEqualTo(404);
        assertThat(resume(BODY, seen.substring(0, seen.lastIndexOf('.'))).status()).isEqualTo(404);
        HttpRequest stolen =
                HttpRequest.newBuilder(request(otherCaller, BODY, seen), (_, _) -> true)
                        .header("authorization", "Bearer " + ScriptedPool.HOST_KEY)
                        .build();
        assertThat(otherCaller.send(stolen).status()).isEqualTo(404);
        assertThat(head.requests).hasSize(1);
    }

    @Test
    void streamsWithSeveralChoicesOrLogprobsHaveNoResumeTokens() throws Exception {
        head.setScript(ScriptedHead.replying("A ", "worker"));
        for (String more : List.of(",\"n\":2", ",\"logprobs\":true")) {
            String body = GatewayFixture.chat(more + ",\"stream\":true");
            try (Stream<String> lines = stream(body)) {
                assertThat(lines.filter(line -> line.startsWith("id: ")))
                        .isNotEmpty()
                        .allMatch(line -> line.chars().filter(c -> c == '.').count() == 1);
            }
        }
    }

    private static void stallAfterTwoTokens(RunRequest request, ScriptedHead.Call call) {
        call.started();
        call.token(0, "A ");
        call.token(1, "worker ");
    }

    /**
     * Reads until "worker " arrives, then disconnects. Returns the lines followed by the last event
     * id.
     */
    private List<String> readUntilStall() throws Exception {
        List<String> lines = new ArrayList<>();
        try (Stream<String> stream = stream(BODY)) {
            var each = stream.iterator();
            while (lines.isEmpty() || !lines.getLast().contains("worker ")) {
                lines.add(each.next());
            }
        }
        lines.add(ids(lines).getLast());
        return lines;
    }

    private static List<String> ids(List<String> lines) {
        return lines.stream()
                .filter(line -> line.startsWith("id: "))
                .map(line -> line.substring(4))
                .toList();
    }

    private static String completionId(String events) {
        String data =
                events.lines().filter(line -> line.startsWith("data: {")).findFirst().orElse("");
        JsonNode json = Caller.JSON.readTree(data.substring(6));
        return json.get("id").stringValue() + "@" + json.get("created").longValue();
    }

    private Stream<String> stream(String body) throws Exception {
        return fixture.caller
                .http()
                .send(resumable(body), HttpResponse.BodyHandlers.ofLines())
                .body();
    }

    private HttpRequest resumable(String body) {
        return HttpRequest.newBuilder(
                        fixture.caller.postRequest("/v1/chat/completions", body), (_, _) -> true)
                .header("x-sahkar-resumable", "true")
                .build();
    }

    private Caller.Reply resume(String body, String seen) {
        return otherCaller.send(request(otherCaller, body, seen));
    }

    private static HttpRequest request(Caller caller, String body, String seen) {
        return HttpRequest.newBuilder(
                        caller.postRequest("/v1/chat/completions", body), (_, _) -> true)
                .header("last-event-id", seen)
                .build();
    }
}
