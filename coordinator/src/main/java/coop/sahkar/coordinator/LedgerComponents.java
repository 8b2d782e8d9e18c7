package coop.sahkar.coordinator;

import coop.sahkar.coordinator.control.LedgerService;
import coop.sahkar.coordinator.raft.RatisLog;
import coop.sahkar.coordinator.usage.LedgerUsageService;
import coop.sahkar.coordinator.usage.UsageBuffer;
import coop.sahkar.coordinator.usage.UsageLoop;
import coop.sahkar.proto.time.Time;
import java.util.function.LongSupplier;

/**
 * The ledger components of a coordinator.
 *
 * @param recorder records the gateway's usage
 * @param loop posts that usage to the replicated log
 * @param service serves ledger queries
 */
record LedgerComponents(LedgerUsageService recorder, UsageLoop loop, LedgerService service) {
    /**
     * Creates the components.
     *
     * @param runId a random id chosen at each start
     */
    static LedgerComponents of(
            String coordinatorId, RatisLog log, long runId, LongSupplier unixMillis, Time time) {
        UsageBuffer usage = new UsageBuffer(coordinatorId, runId);
        return new LedgerComponents(
                new LedgerUsageService(log, usage),
                new UsageLoop(coordinatorId, log, usage, unixMillis, time),
                new LedgerService(log));
    }
}
