package coop.sahkar.coordinator.gateway.completion;

import static org.assertj.core.api.Assertions.assertThat;

import com.linecorp.armeria.common.AggregatedHttpResponse;
import coop.sahkar.coordinator.gateway.Caller;
import coop.sahkar.coordinator.gateway.core.GatewayTimeouts;
import coop.sahkar.coordinator.gateway.core.Problems;
import coop.sahkar.coordinator.gateway.generation.GenerationListener;
import coop.sahkar.coordinator.gateway.openai.CompletionJson;
import coop.sahkar.coordinator.gateway.openai.OpenAiFormatFixture;
import coop.sahkar.proto.v1.Finished;
import coop.sahkar.proto.v1.GenerationEvent;
import coop.sahkar.proto.v1.ReasoningBudget;
import coop.sahkar.proto.v1.Started;
import coop.sahkar.testing.ManualTime;
import java.time.Duration;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class BufferedCompletionTest {
    @ParameterizedTest
    @CsvSource({"44, true, 500, 0", "44, false, 200, 0", "60, false, 200, 4"})
    void aSlowResponseStartsWithWhitespace(int seconds, boolean fails, int status, int newlines) {
        try (ManualTime time = new ManualTime(ManualTime.START, 1)) {
            BufferedCompletion completion =
                    new BufferedCompletion(
                            OpenAiFormatFixture.of(
                                    new CompletionJson(true, "chatcmpl-1", 1, "m", true, false),
                                    1,
                                    null),
                            GatewayTimeouts.DEFAULT,
                            new CompletionHeaders(
                                    null, "messages", ReasoningBudget.getDefaultInstance()),
                            time);
            GenerationListener listener = completion.addChoiceListener();
            listener.onEvent(
                    GenerationEvent.newBuilder().setStarted(Started.getDefaultInstance()).build());
            for (int second = 1; second <= seconds; second++) {
                time.advance(Duration.ofSeconds(1));
                listener.onWaiting(second * 1_000L, "");
            }
            listener.onEvent(
                    fails
                            ? Problems.failedEvent(Problems.gatewayFailed(), "")
                            : GenerationEvent.newBuilder()
                                    .setFinished(Finished.getDefaultInstance())
                                    .build());

            AggregatedHttpResponse response = Caller.result(completion.response().aggregate());
            assertThat(response.status().code()).isEqualTo(status);
            assertThat(response.contentUtf8())
                    .startsWith("\n".repeat(newlines) + "{")
                    .contains(fails ? "\"error\"" : "\"choices\"");
        }
    }
}
