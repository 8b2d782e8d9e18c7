package coop.sahkar.coordinator.dashboard;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.coordinator.FakeLog;
import coop.sahkar.coordinator.Fixtures;
import coop.sahkar.coordinator.liveness.LeaseTable;
import coop.sahkar.coordinator.liveness.Liveness;
import coop.sahkar.coordinator.routing.RepairLog;
import coop.sahkar.coordinator.state.CommandId;
import coop.sahkar.coordinator.state.CoordinatorRecord;
import coop.sahkar.coordinator.state.DashboardState;
import coop.sahkar.coordinator.state.Encoded;
import coop.sahkar.coordinator.state.Exclusion;
import coop.sahkar.coordinator.state.FeatureLevel;
import coop.sahkar.coordinator.state.MachineHistory;
import coop.sahkar.coordinator.state.PoolEvent;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.coordinator.state.command.Command;
import coop.sahkar.coordinator.state.command.LoggedCommand;
import coop.sahkar.coordinator.state.rules.Transition;
import coop.sahkar.coordinator.usage.UsageBuffer;
import coop.sahkar.coordinator.usage.UsageLoop;
import coop.sahkar.governance.ledger.ActivityHistory.Bucket;
import coop.sahkar.governance.ledger.UsageBatch;
import coop.sahkar.governance.ledger.Work;
import coop.sahkar.proto.SessionId;
import coop.sahkar.testing.ManualTime;
import java.security.SecureRandom;
import java.time.Duration;
import java.util.List;
import java.util.Objects;
import java.util.TreeMap;
import java.util.stream.IntStream;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

class DashboardTest {
    private static final Bucket REQUEST = new Bucket(1, 20, 0);

    private final ManualTime time = new ManualTime();
    private final FakeLog log = new FakeLog();
    private final Dashboard dashboard = new Dashboard(log, new SecureRandom());
    private final LeaseTable leases = new LeaseTable(0);
    private final RepairLog repairs = new RepairLog(() -> 0);
    private final PoolEventLoop loop = newLoop(leases);

    @BeforeEach
    void serve() {
        dashboard.setServing(true);
    }

    @Test
    void recordsJoinsDeparturesAndExclusions() {
        log.raiseFeatureLevel();
        long stream = attach("a");
        long first = tick();
        leases.onLeaving("a", stream);
        attach("b");
        long second = tick();
        assertThat(dashboard.state().worker("a").sinceMillis()).isEqualTo(first);
        leases.onStreamClosed("a", stream, 1);
        assertThat(log.propose(new Command.ExcludeWorker(new Exclusion("b", "wrong", 1))))
                .isEmpty();
        long third = tick();
        assertThat(log.state().dashboard().events())
                .containsExactly(
                        event(third, PoolEvent.Type.EXCLUDED, "b"),
                        event(third, PoolEvent.Type.LEFT, "a"),
                        event(second, PoolEvent.Type.LEAVING, "a"),
                        event(second, PoolEvent.Type.JOINED, "b"),
                        event(first, PoolEvent.Type.JOINED, "a"));
        assertThat(dashboard.state().worker("a").sinceMillis()).isEqualTo(third);
    }

    @Test
    void aWorkersTimeIsCountedEveryFiveMinutesAndWhenItLeaves() {
        log.raiseFeatureLevel();
        long stream = attach("a");
        long joined = tick();
        time.advance(Duration.ofMinutes(4));
        loop.tick();
        assertThat(onlineMillis("a")).isZero();

        time.advance(Duration.ofMinutes(1));
        loop.tick();
        assertThat(onlineMillis("a")).isEqualTo(MachineHistory.COUNT_INTERVAL_MILLIS);
        leases.onLeaving("a", stream);
        leases.onStreamClosed("a", stream, 1);
        long left = tick();
        time.advance(Duration.ofMinutes(6));
        PoolState idle = log.state();
        loop.tick();

        assertThat(onlineMillis("a")).isEqualTo(left - joined);
        assertThat(log.state()).isSameAs(idle);
    }

    private long onlineMillis(String workerId) {
        return Objects.requireNonNull(log.state().dashboard().histories().get(workerId))
                .days()
                .stream()
                .mapToLong(MachineHistory.Day::onlineMillis)
                .sum();
    }

    @Test
    void aMassJoinIsOneEventAndOldEventsAndWorkersAreDropped() {
        log.raiseFeatureLevel();
        IntStream.range(0, 100).forEach(i -> attach("w" + i));
        long at = tick();
        assertThat(dashboard.state().events())
                .containsExactly(new PoolEvent(at, PoolEvent.Type.JOINED, List.of(), 100));
        log.propose(new Command.ForgetWorker("w0"));
        for (int i = 0; i < DashboardState.MAX_EVENTS; i++) {
            attach("late" + i);
            tick();
        }
        assertThat(dashboard.state().events())
                .hasSize(DashboardState.MAX_EVENTS)
                .allMatch(event -> event.count() == 1);
        assertThat(dashboard.state().workers()).containsKey("w1").doesNotContainKey("w0");
    }

    @Test
    void anIdlePoolAndARestartOfItsCoordinatorWriteNothing() {
        log.raiseFeatureLevel();
        long stream = attach("a");
        tick();
        PoolState before = log.state();
        tick();
        dashboard.count(Bucket.NONE, 0);
        postUsage();
        dashboard.setServing(false);
        leases.onStreamClosed("a", stream, 1);
        tick();
        dashboard.setServing(true);
        newLoop(new LeaseTable(0)).tick();
        assertThat(log.state()).isSameAs(before);
    }

    @Test
    void afterASlowStartAWorkerHasAMinuteToReconnect() {
        log.raiseFeatureLevel();
        attach("a");
        tick();
        PoolEventLoop restarted = newLoop(new LeaseTable(-log.state().policy().leaseMillis()));
        IntStream.range(0, PoolEventLoop.RECONNECT_TICKS).forEach(_ -> restarted.tick());
        assertThat(dashboard.state().worker("a").lastEvent()).isEqualTo(PoolEvent.Type.JOINED);
        restarted.tick();
        assertThat(dashboard.state().worker("a").lastEvent()).isEqualTo(PoolEvent.Type.LEFT);
    }

    @Test
    void aFollowerRecordsEachOfItsRepairsOnceAndNoWorkerStates() {
        log.raiseFeatureLevel();
        log.leader = "c2";
        attach("a");
        attach("b");
        repair("a", false);
        repair("b", true);
        long at = tick();
        tick();
        assertThat(dashboard.state().events())
                .containsExactly(
                        event(at, PoolEvent.Type.REPAIRED, "b"),
                        event(at, PoolEvent.Type.BROKEN_OFF, "a"));
    }

    @Test
    void noRepairIsRecordedWhenNoWorkerIsLeft() {
        repair("a", true);
        tick();
        assertThat(dashboard.state().events()).isEmpty();
    }

    @Test
    void aResentBatchCountsOnceAndActivityAloneAddsNoPosting() {
        log.raiseFeatureLevel();
        dashboard.count(REQUEST, 0);
        UsageBatch batch =
                new UsageBatch(
                        "c2",
                        1,
                        1,
                        1,
                        new TreeMap<>(),
                        new TreeMap<>(),
                        Work.NONE,
                        dashboard.drainActivity(),
                        new TreeMap<>());
        log.propose(new Command.PostUsage(batch));
        log.propose(new Command.PostUsage(batch));
        dashboard.count(REQUEST, 0);
        postUsage();
        assertThat(dashboard.state().activity().lastHour(0)).endsWith(new Bucket(2, 40, 0));
        assertThat(log.state().ledger().journal()).isEmpty();
    }

    /** The id of the command that raises a new pool's level appears in its public record. */
    @Test
    void thePseudonymKeyDependsOnUnpublishedCommandIds() {
        assertThat(keyAfter(new CommandId(1, 2)))
                .isEqualTo(keyAfter(new CommandId(1, 2)))
                .isNotEqualTo(keyAfter(new CommandId(1, 3)))
                .isNotEqualTo(keyAfter(new CommandId(3, 2)));
    }

    private static Encoded keyAfter(CommandId announcementId) {
        Command announce =
                new Command.AnnounceCoordinator(
                        new CoordinatorRecord("c1", "", FeatureLevel.DASHBOARD, ""));
        FakeLog pool = new FakeLog();
        pool.setState(
                Transition.apply(PoolState.EMPTY, new LoggedCommand(announcementId, announce))
                        .state());
        pool.propose(new Command.RaiseLevel(FeatureLevel.DASHBOARD));
        return pool.state().dashboard().pseudonymKey();
    }

    private PoolEventLoop newLoop(LeaseTable table) {
        return new PoolEventLoop(log, dashboard, new Liveness(log, table, () -> 1), repairs, time);
    }

    /** Returns the id of the worker's stream. */
    private long attach(String id) {
        log.propose(new Command.RegisterWorker(Fixtures.worker(id, 100, 1)));
        return leases.attached(id, 1);
    }

    private void repair(String lost, boolean succeeds) {
        SessionId session = new SessionId(1, lost.hashCode());
        repairs.onStarted(session, "model", 1, List.of(lost, "unregistered"), "link closed");
        repairs.onSessionEnded(session, succeeds);
    }

    /** Returns the Unix time of the tick. */
    private long tick() {
        time.advance(Duration.ofSeconds(2));
        loop.tick();
        return time.unixMillis();
    }

    private void postUsage() {
        new UsageLoop(
                        "c1",
                        log,
                        new UsageBuffer("c1", 1, _ -> List.of()),
                        dashboard::drainActivity,
                        time::unixMillis,
                        time)
                .close();
    }

    private static PoolEvent event(long atMillis, PoolEvent.Type type, String worker) {
        return new PoolEvent(atMillis, type, List.of(worker), 1);
    }
}
