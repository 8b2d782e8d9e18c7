package coop.sahkar.coordinator.replay;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.coordinator.replay.ReplaySchedule.Charge;
import coop.sahkar.coordinator.replay.ReplaySchedule.Size;
import coop.sahkar.governance.Moderation.Report.Category;
import java.util.List;
import java.util.Optional;
import java.util.Random;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class ReplayScheduleTest {
    private static final Size CHAT = new Size("m", 200, 0, 300);
    private static final Size AGENT = new Size("m", 100_000, 0.99, 100);

    private final ReplaySchedule schedule = new ReplaySchedule(new Random(1));

    /** Serves a response, which passes if it is replayed. */
    private boolean serve(String donor, Size size) {
        boolean selected = schedule.select(List.of(donor), size).isPresent();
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
        assertThat(schedule.reserve("new", new Size("m", Integer.MAX_VALUE, 0, 0))).isPresent();

        long met = IntStream.range(0, 2_000).filter(_ -> replays(149, "a") > 0).count();

        assertThat(met).isBetween(1_870L, 1_930L);
    }

    @Test
    void shortResponsesAreSampledAsOftenAsLongOnes() {
        replays(ReplaySchedule.FIRST_RESPONSES, "a");
        Size word = new Size("m", 10, 0, 1);

        assertThat(IntStream.range(0, 10_000).filter(_ -> serve("a", word)).count())
                .isBetween(150L, 250L);
    }

    @Test
    void newAccountsAndReportsOfCachedChatsStayWithinThreePercent() {
        Random random = new Random(2);
        double served = 0;
        double replayed = 0;
        for (int i = 0; i < 1_000_000; i++) {
            Size size = random.nextBoolean() ? CHAT : AGENT;
            served += size.servedRows();
            replayed +=
                    serve("guest-" + i, size) || schedule.selectReported(size).isPresent()
                            ? size.replayRows()
                            : 0;
        }

        assertThat(replayed / served).isBetween(0.02, 0.03);
    }

    @Test
    void theMostSuspectDonorIsReplayedUntilItHasPassedThreeTimes() {
        assertThat(schedule.suspect(List.of("a"))).isEmpty();
        fail("a", "b");
        fail("b");
        assertThat(schedule.suspect(List.of("a", "b", "c"))).contains("b");

        assertThat(replays(3, "b")).isEqualTo(3);
        assertThat(schedule.suspect(List.of("a", "b", "c"))).contains("a");
        assertThat(schedule.suspect(List.of("b"))).isEmpty();
    }

    @ParameterizedTest
    @ValueSource(ints = {200, 10_000, 100_000, 1_000_000})
    void aNewPoolCanConvictACheatWhateverThePromptsLength(int promptTokens) {
        for (int i = 0; i < 3; i++) {
            assertThat(schedule.select(List.of("a"), new Size("m", promptTokens, 0, 100)))
                    .isPresent();
            failAlone("a");
        }
    }

    @Test
    void aLongReportedChatDelaysOnlyOtherReports() {
        Charge reported = schedule.selectReported(AGENT).orElseThrow();

        assertThat(schedule.selectReported(CHAT)).isEmpty();
        assertThat(replays(20, "a")).isEqualTo(20);
        reported.refund();
        assertThat(schedule.selectReported(CHAT)).isPresent();
    }

    @Test
    void aLongSampledResponseDelaysNoOtherReplay() {
        for (int i = 0; i < ReplaySchedule.FIRST_RESPONSES; i++) {
            schedule.onVerdict(new ReplayVerdict(Optional.empty(), List.of("a")));
        }
        Size uncached = new Size("m", 100_000, 0, 100);
        assertThat(IntStream.range(0, 1_000).anyMatch(_ -> serve("a", uncached))).isTrue();

        assertThat(schedule.selectReported(CHAT)).isPresent();
        assertThat(replays(20, "b")).isEqualTo(20);
    }

    @Test
    void sharedFailuresLeaveABudgetForALoneOne() {
        fail("a", "b");
        failAlone("c");
        assertThat(IntStream.range(0, 3).filter(_ -> schedule.reserve("a", AGENT).isPresent()))
                .hasSize(2);

        assertThat(schedule.suspect(List.of("a", "c"))).contains("c");
        assertThat(schedule.reserve("c", AGENT)).isPresent();
    }

    private void failAlone(String donor) {
        schedule.onVerdict(new ReplayVerdict(Optional.of(Category.FAILED_ALONE), List.of(donor)));
    }
}
