package coop.sahkar.coordinator.state;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.coordinator.state.MachineHistory.Day;
import org.junit.jupiter.api.Test;

class MachineHistoryTest {
    private static final long MINUTE = 60_000;
    private static final long DAY = 24 * 60 * MINUTE;
    private static final long MIDNIGHT = 20_000 * DAY;

    @Test
    void timeIsSplitAtMidnightAndAnOutageOfThePoolIsNotCounted() {
        long end = MIDNIGHT + 98 * MINUTE;
        MachineHistory history =
                MachineHistory.startingAt(MIDNIGHT - 2 * MINUTE)
                        .countUntil(MIDNIGHT + 3 * MINUTE, true)
                        .countUntil(end - 5 * MINUTE, true)
                        .countUntil(end, true);

        assertThat(history.lastDays(end))
                .hasSize(MachineHistory.DAYS)
                .endsWith(new Day(19_999, 0, 2 * MINUTE), new Day(20_000, 0, 8 * MINUTE));
        assertThat(history.availability(end + 4 * MINUTE, true)).isEqualTo(0.1);
        assertThat(history.availability(end + 100 * MINUTE, false)).isEqualTo(0.05);
    }

    @Test
    void aWrongClockErasesAtMostOneDay() {
        MachineHistory history = MachineHistory.startingAt(MIDNIGHT);
        for (int day = 0; day < 100; day++) {
            history =
                    history.plusTokens(
                            day == 90 ? 7 : 1, MIDNIGHT + (day == 90 ? 9_000 : day) * DAY);
        }

        assertThat(history.days()).hasSize(MachineHistory.DAYS);
        assertThat(history.lastDays(MIDNIGHT + 99 * DAY).stream().mapToLong(Day::tokens).sum())
                .isEqualTo(29);
    }
}
