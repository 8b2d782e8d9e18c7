package coop.sahkar.deploy.lab.simulate;

import static org.assertj.core.api.Assertions.assertThatCode;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import coop.sahkar.coordinator.state.CommandId;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.coordinator.state.command.Command.PostUsage;
import coop.sahkar.coordinator.state.command.LoggedCommand;
import coop.sahkar.coordinator.state.rules.Outcome;
import coop.sahkar.coordinator.state.rules.Transition;
import coop.sahkar.coordinator.usage.UsageEvent;
import coop.sahkar.governance.ledger.ActivityHistory;
import coop.sahkar.governance.ledger.UsageBatch;
import coop.sahkar.governance.ledger.Work;
import java.util.List;
import java.util.TreeMap;
import org.junit.jupiter.api.Test;

/** Verifies that each ledger check can fail. */
class LedgerCheckerTest {
    private final LedgerChecker checker = new LedgerChecker();
    private PoolState state = PoolState.EMPTY;

    @Test
    void usagePostedOnceIsAccepted() {
        checker.onUsage("c", 1, usage(10));
        post(1, 10);
        assertThatCode(() -> checker.checkFullyPosted("c", 1)).doesNotThrowAnyException();
    }

    @Test
    void usagePostedTwiceIsDetected() {
        checker.onUsage("c", 1, usage(10));
        post(1, 10);
        assertThatThrownBy(() -> post(2, 10)).hasMessageContaining("only");
    }

    @Test
    void usageNeverPostedIsDetected() {
        checker.onUsage("c", 1, usage(10));
        assertThatThrownBy(() -> checker.checkFullyPosted("c", 1))
                .hasMessageContaining("is in the ledger");
    }

    private void post(long sequence, long tokens) {
        TreeMap<String, Work> payers = new TreeMap<>();
        payers.put("a", Work.of(0, tokens, 4));
        UsageBatch batch =
                new UsageBatch(
                        "c",
                        1,
                        sequence,
                        5,
                        payers,
                        new TreeMap<>(),
                        payers.get("a"),
                        ActivityHistory.EMPTY,
                        new TreeMap<>());
        PostUsage command = new PostUsage(batch);
        LoggedCommand logged = new LoggedCommand(new CommandId(0, sequence), command);
        Outcome outcome = Transition.apply(state, logged);
        checker.onApplied(state, command, outcome);
        state = outcome.state();
    }

    private static UsageEvent usage(long tokens) {
        return new UsageEvent("a", "m@d", 4, 1, List.of(), 0, tokens);
    }
}
