package coop.sahkar.coordinator;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.governance.Policy;
import coop.sahkar.testing.TestDefaults;
import java.nio.file.Path;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** What a pool begins with, and what an older one keeps. */
class NewPoolTest {
    @TempDir private Path data = Path.of("");

    @Test
    void aNewPoolHasTodaysPolicyAndAnOlderOneItsOwn() {
        assertThat(PoolState.EMPTY.policy())
                .as("the initial policy of every log")
                .isEqualTo(Policy.INITIAL);
        assertThat(policy(CoordinatorOptions.single("c1", data))).isEqualTo(Policy.DEFAULT);
        CoordinatorOptions told = CoordinatorOptions.single("c1", data).withPolicy(Policy.INITIAL);
        assertThat(policy(told)).isEqualTo(Policy.INITIAL);
        assertThat(policy(CoordinatorOptions.single("c1", data))).isEqualTo(Policy.INITIAL);
    }

    private static Policy policy(CoordinatorOptions options) {
        try (Coordinator coordinator = Coordinator.start(options, TestDefaults.TIME)) {
            return coordinator.pool().state().policy();
        }
    }
}
