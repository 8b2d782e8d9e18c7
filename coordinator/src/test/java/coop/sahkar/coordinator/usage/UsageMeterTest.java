package coop.sahkar.coordinator.usage;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.proto.RouteStage;
import coop.sahkar.proto.SessionId;
import coop.sahkar.proto.Span;
import coop.sahkar.proto.Ticket;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** The usage events that one generation produces. */
class UsageMeterTest {
    private final List<UsageEvent> events = new ArrayList<>();
    private final UsageMeter meter = new UsageMeter("alice", 9, events::add);

    @Test
    void thePromptCountsOnceAndEachTokenForItsRoute() {
        meter.setRoute(ticket(1, "a", "b"));
        meter.onTokens(3, 0);
        meter.setRoute(ticket(2, "a", "c"));
        meter.onTokens(4, 10);
        meter.flush();
        meter.flush();
        assertThat(events).hasSize(2);
        assertEvent(events.getFirst(), 1, "b", 9, 3);
        assertEvent(events.getLast(), 2, "c", 0, 4);
    }

    @ParameterizedTest
    @CsvSource({"2, 0.98, 3960", "2, 0, 100000", "2, 7, 2000", "0, 1, 0", "100, 0.98, 100000"})
    void theRouteThatComputedAPromptEarnsItsCountedTokens(int percent, double share, long tokens) {
        UsageMeter discounting = new UsageMeter("alice", 100_000, percent, events::add);
        discounting.setRoute(ticket(1, "a", "b"));
        discounting.onTokens(3, 0);
        discounting.setRoute(ticket(2, "a", "c"));
        discounting.onTokens(4, 10);
        discounting.finish(share);
        discounting.finish(share);

        assertThat(events.stream().mapToLong(UsageEvent::promptTokens).sum()).isEqualTo(tokens);
        assertThat(events)
                .filteredOn(event -> event.epoch() == 2)
                .singleElement()
                .satisfies(event -> assertEvent(event, 2, "c", 0, 4));
    }

    @Test
    void aGenerationThatDeliveredNothingIsFree() {
        meter.setRoute(ticket(1, "a", "b"));
        meter.setRoute(ticket(17, "c", "d"));
        meter.onTokens(0, 5000);
        meter.finish(0);
        assertThat(events).isEmpty();
    }

    @Test
    void anEmptyCompletionCostsItsPrompt() {
        meter.setRoute(ticket(1, "a", "b"));
        meter.onPromptProcessed(0);
        meter.flush();
        assertEvent(events.getFirst(), 1, "b", 9, 0);
    }

    @Test
    void aLongGenerationIsReportedEverySecond() {
        meter.setRoute(ticket(1, "a", "b"));
        for (int millis = 0; millis <= 5000; millis += 100) {
            meter.onTokens(1, millis);
        }
        assertThat(events).hasSizeBetween(4, 6);
        meter.flushIfDue(5000 + UsageMeter.MAX_BUFFER_MILLIS);
        assertThat(events.stream().mapToLong(UsageEvent::completionTokens).sum()).isEqualTo(51);
        assertThat(events.stream().mapToLong(UsageEvent::promptTokens).sum()).isEqualTo(9);
    }

    private static void assertEvent(
            UsageEvent event, int epoch, String tail, long prompt, long completion) {
        assertThat(event.account()).isEqualTo("alice");
        assertThat(event.epoch()).isEqualTo(epoch);
        assertThat(event.stages().getLast().workerId()).isEqualTo(tail);
        assertThat(event.promptTokens()).isEqualTo(prompt);
        assertThat(event.completionTokens()).isEqualTo(completion);
    }

    private static Ticket ticket(int epoch, String head, String tail) {
        return new Ticket(
                new SessionId(1, 2),
                epoch,
                "m@d",
                6,
                List.of(
                        new RouteStage(head, "h:1", new Span(0, 2)),
                        new RouteStage(tail, "h:2", new Span(2, 6))),
                "",
                100,
                1,
                1);
    }
}
