package coop.sahkar.coordinator.state.rules;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.coordinator.FakeLog;
import coop.sahkar.coordinator.state.CoordinatorRecord;
import coop.sahkar.coordinator.state.FeatureLevel;
import coop.sahkar.coordinator.state.command.Command;
import coop.sahkar.governance.Policy;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

/** What happens to a pool's settings when it reaches {@link FeatureLevel#SAFE_DEFAULTS}. */
class SafeDefaultsTest {
    private final FakeLog log = new FakeLog();

    @Test
    void responsesAreUnlimitedOnlyOnceEveryCoordinatorIsUpgraded() {
        assertThat(Policy.DEFAULT.defaultMaxTokens()).isZero();
        raise(FeatureLevel.DONORS);
        assertThat(log.propose(change("pool.default_answer_tokens=0"))).isPresent();
        assertThat(log.propose(change("pool.default_answer_tokens=0 pool.default_answer_tokens=5")))
                .isPresent();

        raise(FeatureLevel.SAFE_DEFAULTS);

        apply(change("pool.default_answer_tokens=5"));
        apply(change("pool.default_answer_tokens=0"));
        assertThat(log.state().policy().defaultMaxTokens()).isZero();
    }

    private void raise(int level) {
        apply(new Command.AnnounceCoordinator(new CoordinatorRecord("c1", "c1:1", level, "k1")));
        apply(new Command.RaiseLevel(level));
    }

    private void apply(Command command) {
        assertThat(log.propose(command)).isEmpty();
    }

    private static Command change(String settings) {
        return new Command.ChangePolicy(
                Stream.of(settings.split(" "))
                        .map(setting -> setting.split("=", 2))
                        .map(parts -> new Command.Setting(parts[0], parts[1]))
                        .toList(),
                List.of());
    }
}
