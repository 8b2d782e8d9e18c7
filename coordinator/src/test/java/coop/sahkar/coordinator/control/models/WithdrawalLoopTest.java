package coop.sahkar.coordinator.control.models;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.coordinator.Fixtures;
import coop.sahkar.coordinator.state.CommandId;
import coop.sahkar.coordinator.state.ModelManifest;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.coordinator.state.command.Command;
import coop.sahkar.coordinator.state.command.Command.PublishModel;
import coop.sahkar.coordinator.state.command.Command.ScheduleWithdrawal;
import coop.sahkar.coordinator.state.command.LoggedCommand;
import coop.sahkar.coordinator.state.rules.Outcome;
import coop.sahkar.coordinator.state.rules.Transition;
import java.util.List;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class WithdrawalLoopTest {
    private static final ModelManifest TINY = Fixtures.model("tiny", 4);
    private static final long WEEK = 7L * 24 * 60 * 60 * 1_000;

    private PoolState state = PoolState.EMPTY;

    /**
     * Columns: withdrawal scheduled, generations running, ms after the deadline, expected to be
     * due.
     */
    @ParameterizedTest
    @CsvSource({
        "true, false, -1, false",
        "true, false, 0, true",
        "true, true, 0, false",
        "true, true, 599999, false",
        "true, true, 600000, true",
        "false, false, 600000, false"
    })
    void modelIsWithdrawnOnceItsGenerationsHaveEnded(
            boolean scheduled, boolean generating, long millisAfterDeadline, boolean due) {
        apply(new PublishModel(TINY, List.of("http://h/f"), 0, 1));
        apply(new ScheduleWithdrawal(TINY.id(), 0, scheduled ? WEEK : 0));
        assertThat(WithdrawalLoop.dueModels(state, _ -> generating, WEEK + millisAfterDeadline))
                .isEqualTo(due ? List.of(TINY.id()) : List.of());
    }

    private void apply(Command command) {
        CommandId id = new CommandId(1, state.recent().size());
        Outcome outcome = Transition.apply(state, new LoggedCommand(id, command));
        assertThat(outcome.refusal()).isNull();
        state = outcome.state();
    }
}
