package coop.sahkar.coordinator.placement;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.coordinator.placement.ControlledPool.Machine;
import coop.sahkar.coordinator.state.AssignedShard;
import coop.sahkar.coordinator.state.Placement;
import java.util.List;
import java.util.Map;
import java.util.SortedMap;
import java.util.TreeMap;
import org.junit.jupiter.api.Test;

/** What guests' workers get, in a pool whose requests need consent to use them. */
class GuestPlacementTest {

    private final ControlledPool pool = new ControlledPool();

    @Test
    void aFasterGuestGetsASpareAndMembersKeepThePrimaryChain() {
        String model = pool.publish("m", 6, 0);
        pool.join("a", 5, 20);
        pool.join("b", 5, 20);
        pool.settle();
        Map<String, List<AssignedShard>> before = pool.placement.assignments();

        pool.joinAsGuest("guest", 1_000, 1_000);
        pool.run(10, 60);

        assertThat(primaryWorkers(model)).containsExactlyInAnyOrder("a", "b");
        assertThat(pool.placement.assignments()).containsAllEntriesOf(before).containsKey("guest");
        assertThat(pool.controller.moves()).isEmpty();
    }

    @Test
    void guestsSparesServeWhenAMemberIsLost() {
        String model = pool.publish("m", 6, 0);
        Machine member = pool.join("a", 5, 20);
        pool.join("b", 5, 20);
        pool.joinAsGuest("g1", 5, 20);
        pool.joinAsGuest("g2", 5, 20);
        pool.run(10, 60);

        member.stop();

        for (int tick = 0; tick < 20; tick++) {
            pool.tick(60);
            assertThat(pool.context(model)).isEqualTo(ControlledPool.CONTEXT);
        }
    }

    @Test
    void aModelUsesGuestsOnlyUntilMembersCanHoldIt() {
        String model = pool.publish("m", 6, 0);
        pool.join("a", 5, 20);
        pool.joinAsGuest("guest", 5, 1_000);
        pool.settle();
        assertThat(primaryWorkers(model)).containsExactlyInAnyOrder("a", "guest");
        assertThat(pool.controller.shortfalls()).isEmpty();

        pool.join("b", 5, 20);
        for (int tick = 0; tick < 10; tick++) {
            pool.tick(60);
            assertThat(pool.context(model)).as("served during the move").isPositive();
        }

        assertThat(primaryWorkers(model)).containsExactlyInAnyOrder("a", "b");
        assertThat(pool.context(model, pool.members())).isEqualTo(ControlledPool.CONTEXT);
    }

    @Test
    void aModelThatNeedsGuestsYieldsItsMemoryToOneThatMembersHold() {
        String large = pool.publish("large", 6, 0);
        pool.join("a", 5, 20);
        Machine guest = pool.joinAsGuest("guest", 5, 20);
        pool.settle();
        guest.sessions = 1;

        String small = pool.publish("small", 3, 0);
        pool.run(3, 2);

        assertThat(pool.context(small, pool.members())).isEqualTo(ControlledPool.CONTEXT);
        assertThat(pool.controller.shortfalls()).containsOnlyKeys(large);
    }

    @Test
    void aProposalMayNotReplaceTheMembersRouteWithOneThroughGuests() {
        pool.publish("m", 3, 0);
        pool.join("a", 5, 20);
        pool.joinAsGuest("guest", 5, 20);
        pool.run(10, 60);
        SortedMap<String, List<AssignedShard>> onlyGuest =
                new TreeMap<>(pool.placement.assignments());
        onlyGuest.remove("a");

        assertThat(onlyGuest).containsKey("guest");
        assertThat(ProposalCheck.violation(pool.snapshot(), new Placement(9, 8, onlyGuest)))
                .hasValueSatisfying(text -> assertThat(text).startsWith("breaks m"));
    }

    private List<String> primaryWorkers(String model) {
        return pool.controller.target().primary(model).stream().map(Replica::workerId).toList();
    }
}
