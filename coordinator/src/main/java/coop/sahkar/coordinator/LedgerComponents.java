package coop.sahkar.coordinator;

import coop.sahkar.coordinator.control.LedgerService;
import coop.sahkar.coordinator.dashboard.Dashboard;
import coop.sahkar.coordinator.liveness.Liveness;
import coop.sahkar.coordinator.state.command.ReplicatedLog;
import coop.sahkar.coordinator.usage.LedgerUsageService;
import coop.sahkar.coordinator.usage.SparePay;
import coop.sahkar.coordinator.usage.UsageBuffer;
import coop.sahkar.coordinator.usage.UsageLoop;
import coop.sahkar.proto.time.Time;
import java.security.SecureRandom;
import java.util.function.LongSupplier;

/**
 * The ledger components of a coordinator.
 *
 * @param recorder records the gateway's usage
 * @param loop posts that usage to the replicated log
 * @param service serves ledger queries
 * @param dashboard counts the activity that the loop posts with the usage
 */
record LedgerComponents(
        LedgerUsageService recorder, UsageLoop loop, LedgerService service, Dashboard dashboard) {

    static LedgerComponents of(
            String coordinatorId,
            ReplicatedLog log,
            Liveness liveness,
            SecureRandom random,
            LongSupplier unixMillis,
            Time time) {
        UsageBuffer usage =
                new UsageBuffer(
                        coordinatorId,
                        random.nextLong(),
                        model -> SparePay.readyShards(log.state(), liveness, model));
        Dashboard dashboard = new Dashboard(log, random);
        return new LedgerComponents(
                new LedgerUsageService(log, usage),
                new UsageLoop(
                        coordinatorId, log, usage, dashboard::drainActivity, unixMillis, time),
                new LedgerService(log, unixMillis),
                dashboard);
    }
}
