package coop.sahkar.coordinator.liveness;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.entry;

import coop.sahkar.coordinator.PoolWithGuests;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.coordinator.state.command.Command;
import coop.sahkar.proto.ModelDefaults;
import coop.sahkar.proto.ReasoningSupport;
import java.util.Map;
import java.util.Objects;
import org.junit.jupiter.api.Test;

class ModelReasoningTest {
    private final PoolWithGuests pool = new PoolWithGuests();

    @Test
    void aGuestsWorkerReportsAFirstValueButOnlyAMembersChangesIt() {
        pool.join("guest", "member");

        Map<String, String> first = changesAfter("guest", ReasoningSupport.ALWAYS);
        assertThat(first).contains(entry(ModelDefaults.REASONING_SUPPORT, "always"));
        pool.apply(new Command.ChangeDefaults(pool.model.id(), ModelDefaults.join(first)));

        assertThat(changesAfter("guest", ReasoningSupport.NONE)).isEmpty();
        assertThat(changesAfter("member", ReasoningSupport.OPTIONAL))
                .contains(entry(ModelDefaults.REASONING_SUPPORT, "optional"));
    }

    private Map<String, String> changesAfter(String worker, ReasoningSupport reported) {
        pool.assign(worker, PoolWithGuests.ALL);
        pool.report(
                worker,
                ShardStatusFixture.of(
                        pool.model.id(),
                        PoolWithGuests.ALL,
                        ShardStatus.Phase.SERVING,
                        0,
                        0,
                        "",
                        512,
                        0,
                        0,
                        0,
                        0,
                        0,
                        ShardStatus.TokenTimings.UNKNOWN,
                        reported));
        PoolState state = pool.log.state();
        return ModelReasoning.changes(
                Objects.requireNonNull(state.models().get(pool.model.id())),
                pool.liveness.holders(pool.model.id()).values(),
                pool.liveness.standings(state));
    }
}
