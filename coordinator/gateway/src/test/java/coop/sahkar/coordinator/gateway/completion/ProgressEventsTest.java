package coop.sahkar.coordinator.gateway.completion;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import coop.sahkar.coordinator.gateway.Caller;
import coop.sahkar.coordinator.gateway.GatewayFixture;
import coop.sahkar.coordinator.gateway.ScriptedHead;
import coop.sahkar.coordinator.gateway.generation.AdmissionController;
import coop.sahkar.proto.Problem;
import java.net.http.HttpRequest;
import java.time.Duration;
import java.util.List;
import org.junit.jupiter.api.Test;

/** The progress events that a client can request alongside a streamed completion. */
class ProgressEventsTest {
    private static final String STREAM = GatewayFixture.chat(",\"stream\":true");

    @Test
    void reportsTheQueuePositionAndThenTheRoute() {
        try (GatewayFixture fixture = new GatewayFixture()) {
            fixture.head("a", ScriptedHead.replying("fine"));
            fixture.pool.maxWaiting = 2;
            fixture.pool.refusal =
                    new Problem(Problem.Kind.OVERLOADED, "Every chain is full.", "", 1_000);
            fixture.pool.waitMillis = Integer.MAX_VALUE;
            Caller.Streaming stream = fixture.caller.stream(request(fixture, true));
            await().until(() -> fixture.gateway.waiting() == 1);
            // The headers go out after 0.3 s, the first progress event a second later.
            fixture.advanceUntil(1_300, () -> stream.count("sahkar.progress") > 0);
            fixture.pool.refusal = null;
            fixture.time.advance(Duration.ofMillis(AdmissionController.POLL_MILLIS));
            List<String> lines = stream.allLines();
            assertThat(lines)
                    .anySatisfy(frame ->
                            assertThat(frame)
                                    .contains(
                                            "\"state\":\"waiting\",\"place\":1,\"queue\":\"pool\""))
                    .anySatisfy(frame ->
                            assertThat(frame)
                                    .contains("\"state\":\"answering\"", "\"blocks\":[0,6]"))
                    .anySatisfy(frame -> assertThat(frame).contains("fine"));
            assertThat(fixture.caller.send(request(fixture, false)).frames())
                    .as("without requesting progress events")
                    .noneMatch(frame -> frame.contains("sahkar.progress"));
        }
    }

    private static HttpRequest request(GatewayFixture fixture, boolean wanted) {
        return fixture.caller
                .request("/v1/chat/completions")
                .header("content-type", "application/json")
                .header("x-sahkar-progress", Boolean.toString(wanted))
                .POST(HttpRequest.BodyPublishers.ofString(STREAM))
                .build();
    }
}
