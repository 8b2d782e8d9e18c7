package coop.sahkar.coordinator.replay;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.coordinator.replay.ReplaySchedule.Size;
import coop.sahkar.governance.Moderation.Report.Category;
import java.util.List;
import java.util.Optional;
import java.util.Random;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;

class ReplayScheduleTest {
    private static final Size CHAT = new Size("m", 200, 0, 300);
    private final ReplaySchedule schedule = new ReplaySchedule(new Random(1));

    /** Serves a response, which passes if it is replayed. */
    private boolean serve(String donor, Size size) {
        schedule.onServed(size);
        boolean selected = schedule.select(List.of(donor), size);
        if (selected) {
            schedule.onVerdict(new ReplayVerdict(Optional.empty(), List.of(donor)));
        }
        return selected;
    }

    private long replays(int responses, String donor) {
        return IntStream.range(0, responses).filter(_ -> serve(donor, CHAT)).count();
    }

    private void fail(String... donors) {
        schedule.onVerdict(new ReplayVerdict(Optional.of(Category.FAILED), List.of(donors)));
    }

    @Test
    void theFirstResponsesAreReplayedAndAgainAfterAFailure() {
        assertThat(replays(20, "a")).isEqualTo(20);
        assertThat(replays(10_000, "a")).isBetween(150L, 250L);

        fail("a");
        assertThat(replays(20, "a")).isEqualTo(20);
    }

    @Test
    void nineteenInTwentyLateCheatsMeetAReplayWithin149ResponsesEvenWithoutABudget() {
        replays(ReplaySchedule.FIRST_RESPONSES, "a");
        schedule.reserve(new Size("m", Integer.MAX_VALUE, 0, 0));

        long met = IntStream.range(0, 2_000).filter(_ -> replays(149, "a") > 0).count();

        assertThat(met).isBetween(1_870L, 1_930L);
    }

    @Test
    void newAccountsAndReportsOfCachedChatsStayWithinThreePercent() {
        Random random = new Random(2);
        double served = 0;
        double replayed = 0;
        for (int i = 0; i < 100_000; i++) {
            Size size = random.nextBoolean() ? CHAT : new Size("m", 100_000, 0.99, 100);
            served += size.servedRows();
            replayed +=
                    serve("guest-" + i, size) || schedule.selectReported(size)
                            ? size.replayRows()
                            : 0;
        }

        assertThat(replayed / served).isBetween(0.02, 0.03);
    }

    @Test
    void suspectsHaveABudgetWhenOthersHaveNone() {
        while (schedule.selectReported(CHAT)) {
            assertThat(schedule.suspect(List.of("a"), CHAT)).isEmpty();
        }
        fail("a", "b");
        fail("b");

        assertThat(schedule.suspect(List.of("a", "b", "c"), CHAT)).contains("b");
        assertThat(replays(3, "b")).isEqualTo(3);
        assertThat(schedule.suspect(List.of("a", "b", "c"), CHAT)).contains("a");
        assertThat(schedule.suspect(List.of("b"), CHAT)).isEmpty();
    }
}
