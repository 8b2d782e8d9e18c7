package coop.sahkar.coordinator.gateway.completion;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.coordinator.gateway.Caller;
import coop.sahkar.coordinator.gateway.core.GatewayTimeouts;
import coop.sahkar.coordinator.gateway.core.Problems;
import coop.sahkar.coordinator.gateway.generation.GenerationListener;
import coop.sahkar.coordinator.gateway.openai.CompletionJson;
import coop.sahkar.coordinator.gateway.openai.OpenAiFormatFixture;
import coop.sahkar.proto.v1.ReasoningBudget;
import coop.sahkar.testing.ManualTime;
import java.time.Duration;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** When a stream without a head sends its headers and keep-alives. */
class StreamedCompletionTest {
    @ParameterizedTest
    @CsvSource({"4999, 0, 500, false", "5000, 4999, 200, false", "5000, 5000, 200, true"})
    void headersAndPingsAreSentWhenDue(
            long waitedMillis, long silentMillis, int status, boolean pinged) {
        try (ManualTime time = new ManualTime()) {
            ApiFormat format =
                    OpenAiFormatFixture.of(
                            new CompletionJson(true, "chatcmpl-1", 1, "m", true, false), 1, null);
            StreamedCompletion completion =
                    new StreamedCompletion(
                            format,
                            1,
                            GatewayTimeouts.DEFAULT,
                            new CompletionHeaders(
                                    null, "messages", ReasoningBudget.getDefaultInstance()),
                            time);
            GenerationListener listener = completion.choiceListener(0);
            listener.onWaiting(waitedMillis, "");
            time.advance(Duration.ofMillis(silentMillis));
            listener.onWaiting(waitedMillis + silentMillis, "");
            listener.onEvent(Problems.failedEvent(Problems.gatewayFailed(), ""));
            var response = Caller.result(completion.response().aggregate());
            assertThat(response.status().code()).isEqualTo(status);
            assertThat(response.contentUtf8().contains(": ping")).isEqualTo(pinged);
        }
    }
}
