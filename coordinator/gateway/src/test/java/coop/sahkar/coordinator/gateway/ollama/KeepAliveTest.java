package coop.sahkar.coordinator.gateway.ollama;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import coop.sahkar.coordinator.gateway.core.RequestBody;
import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.Map;
import java.util.OptionalLong;
import org.junit.jupiter.api.Test;

class KeepAliveTest {
    private static OptionalLong parse(String json) {
        return KeepAlive.millis(
                RequestBody.parse(
                        ("{\"keep_alive\":" + json + "}").getBytes(StandardCharsets.UTF_8)));
    }

    @Test
    void takesSecondsAndDurations() {
        Map.of(
                        "0",
                        0,
                        "90",
                        90_000,
                        "\"90\"",
                        90_000,
                        "\"0h0m0s\"",
                        0,
                        "\"1h30m\"",
                        5_400_000,
                        "\" 1.5m\"",
                        90_000,
                        "\"250ms\"",
                        250)
                .forEach((json, millis) -> assertThat(parse(json)).as(json).hasValue(millis));
        assertThat(List.of("-1", "\"-1m\"", "null", "\"\""))
                .allSatisfy(json -> assertThat(parse(json)).isEmpty());
    }

    @Test
    void refusesAnythingElse() {
        assertThat(List.of("\"soon\"", "\"5 minutes\"", "true", "[1]", "\"1d\""))
                .allSatisfy(json ->
                        assertThatThrownBy(() -> parse(json)).hasMessageContaining("keep_alive"));
    }
}
