package coop.sahkar.coordinator.state.rules;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.coordinator.FakeLog;
import coop.sahkar.coordinator.state.CoordinatorRecord;
import coop.sahkar.coordinator.state.FeatureLevel;
import coop.sahkar.coordinator.state.command.Command;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** Older coordinators cannot read the prefix cache's later settings. */
class PrefixCacheLifetimeTest {
    private final FakeLog log = new FakeLog();

    private boolean accepts(int millis) {
        Command.Setting setting =
                new Command.Setting("pool.resting_session_millis", Integer.toString(millis));
        return log.propose(new Command.ChangePolicy(List.of(setting), List.of())).isEmpty();
    }

    @Test
    void aLongerLifetimeWaitsUntilEveryCoordinatorIsUpgraded() {
        var coordinator = new CoordinatorRecord("c1", "c1:1", FeatureLevel.SHARING, "k1");
        assertThat(log.propose(new Command.AnnounceCoordinator(coordinator))).isEmpty();
        assertThat(log.propose(new Command.RaiseLevel(FeatureLevel.RECORD))).isEmpty();
        assertThat(accepts(600_000)).isTrue();
        assertThat(accepts(600_001)).isFalse();

        assertThat(log.propose(new Command.RaiseLevel(FeatureLevel.SHARING))).isEmpty();

        assertThat(accepts(600_001)).isTrue();
    }

    @ParameterizedTest
    @CsvSource({"pool.cache_on_disk, off, on", "ledger.cached_prompt_percent, 100, 2"})
    void anUpgradedPoolKeepsItsValueUntilThePolicyChanges(String name, String old, String value) {
        var coordinator = new CoordinatorRecord("c1", "c1:1", FeatureLevel.CACHE_SETTINGS, "k1");
        var change = new Command.ChangePolicy(List.of(new Command.Setting(name, value)), List.of());
        assertThat(log.propose(new Command.AnnounceCoordinator(coordinator))).isEmpty();
        assertThat(log.propose(new Command.RaiseLevel(FeatureLevel.MEMBER_RIGHTS))).isEmpty();
        assertThat(log.propose(change)).isPresent();

        assertThat(log.propose(new Command.RaiseLevel(FeatureLevel.CACHE_SETTINGS))).isEmpty();

        assertThat(log.state().settings().all()).containsEntry(name, old);
        assertThat(log.propose(change)).isEmpty();
        assertThat(log.state().settings().all()).containsEntry(name, value);
    }
}
