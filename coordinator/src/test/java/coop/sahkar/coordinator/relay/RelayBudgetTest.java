package coop.sahkar.coordinator.relay;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.coordinator.relay.RelayBudget.Kind;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

class RelayBudgetTest {
    private Instant now = Instant.parse("2030-04-16T00:00:00Z");
    private final RelayBudget budget = start();

    @Test
    void downloadsLeaveHalfOfTheRemainingDaysBudgetToTokens() {
        budget.add(Kind.DOWNLOADS, 749);
        assertThat(refused()).isEmpty();
        budget.add(Kind.DOWNLOADS, 1);
        assertThat(refused()).containsExactly(Kind.DOWNLOADS);
        now = now.plus(Duration.ofDays(1));
        assertThat(refused()).isEmpty();
    }

    @Test
    void tokensThatNeedTheWholeBudgetGetIt() {
        budget.add(Kind.TOKENS, 500);
        assertThat(refused()).containsExactly(Kind.DOWNLOADS);
        budget.add(Kind.TOKENS, 500);
        assertThat(refused()).containsExactly(Kind.TOKENS, Kind.DOWNLOADS);
        budget.setMonthlyBytes(0);
        assertThat(refused()).isEmpty();
    }

    @Test
    void countsOutlastARestartButNotTheMonth() {
        budget.add(Kind.TOKENS, 1_000);
        Map<String, Long> saved = budget.export();
        RelayBudget restarted = start();
        restarted.restore(saved);
        assertThat(restarted.used(Kind.TOKENS)).isEqualTo(1_000);

        now = Instant.parse("2030-05-01T00:00:00Z");
        restarted.restore(saved);
        assertThat(restarted.used(Kind.TOKENS)).isZero();
        assertThat(refused()).isEmpty();
    }

    private RelayBudget start() {
        RelayBudget started = new RelayBudget(() -> now.toEpochMilli());
        started.setMonthlyBytes(1_000);
        return started;
    }

    private List<Kind> refused() {
        return Stream.of(Kind.values()).filter(kind -> budget.refusal(kind).isPresent()).toList();
    }
}
