package coop.sahkar.coordinator;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.governance.Policy;
import coop.sahkar.testing.TestDefaults;
import java.nio.file.Path;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Tests the policy of a new pool and of an existing one. */
class NewPoolTest {
    @TempDir private Path data = Path.of("");

    @Test
    void newPoolGetsTheDefaultPolicyAndAnExistingOneKeepsItsOwn() {
        assertThat(PoolState.EMPTY.policy())
                .as("the initial policy of every log")
                .isEqualTo(Policy.INITIAL);
        assertThat(policy(CoordinatorOptions.single("c1", data))).isEqualTo(Policy.DEFAULT);
        CoordinatorOptions explicit =
                CoordinatorOptions.single("c1", data).withPolicy(Policy.INITIAL);
        assertThat(policy(explicit)).isEqualTo(Policy.INITIAL);
        assertThat(policy(CoordinatorOptions.single("c1", data))).isEqualTo(Policy.INITIAL);
    }

    private static Policy policy(CoordinatorOptions options) {
        try (Coordinator coordinator = Coordinator.start(options, TestDefaults.TIME)) {
            return coordinator.pool().state().policy();
        }
    }
}
