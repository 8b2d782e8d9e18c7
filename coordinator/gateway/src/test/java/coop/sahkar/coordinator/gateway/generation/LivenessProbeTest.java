package coop.sahkar.coordinator.gateway.generation;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** The result of a liveness probe for each order of events. */
class LivenessProbeTest {
    private final ArrayDeque<Runnable> afterPendingIo = new ArrayDeque<>();
    private final ArrayDeque<Runnable> afterTimeout = new ArrayDeque<>();
    private final List<Boolean> results = new ArrayList<>();
    private boolean receivedAnything;

    /**
     * Steps: "written": the I/O queued before the probe is done; "time": the timeout has elapsed;
     * "read": the input received until then has been read; "event": the head sent an event; "yes":
     * the probe got a reply; "broken": its connection failed.
     */
    @ParameterizedTest
    @CsvSource({
        "written time read, false",
        "written yes, true",
        "yes, true",
        "broken, false",
        "written broken time read, false",
        "written time yes, true",
        "written time yes read, true",
        "written event time read, true",
        "written time event read, true",
        "event written time read, true",
        "written time read yes, false",
        "written yes time read, true"
    })
    void headIsLostOnlyIfNothingArrivedAfterAllInputWasRead(String steps, boolean alive) {
        play(steps);
        assertThat(results).containsExactly(alive);
    }

    @ParameterizedTest
    @CsvSource({"''", "written", "written time", "written event", "written time event"})
    void unfinishedProbeReportsNoResult(String steps) {
        play(steps);
        assertThat(results).isEmpty();
    }

    private void play(String steps) {
        LivenessProbe probe =
                new LivenessProbe(
                        () -> receivedAnything,
                        afterPendingIo::add,
                        afterTimeout::add,
                        results::add);
        probe.start();
        for (String step : steps.isEmpty() ? List.<String>of() : List.of(steps.split(" "))) {
            switch (step) {
                case "written", "read" -> afterPendingIo.remove().run();
                case "time" -> afterTimeout.remove().run();
                case "event" -> receivedAnything = true;
                case "yes" -> probe.complete(true);
                case "broken" -> probe.complete(false);
                default -> throw new IllegalArgumentException(step);
            }
        }
    }
}
