package coop.sahkar.coordinator;

import coop.sahkar.coordinator.control.LedgerService;
import coop.sahkar.coordinator.raft.RatisLog;
import coop.sahkar.coordinator.usage.LedgerUsageService;
import coop.sahkar.coordinator.usage.UsageBuffer;
import coop.sahkar.coordinator.usage.UsageLoop;
import coop.sahkar.proto.time.Time;
import java.util.function.LongSupplier;

/**
 * The parts of a coordinator that have to do with the ledger.
 *
 * @param desk where the gateway's use is counted
 * @param loop brings it to the log
 * @param service shows the books
 */
record LedgerComponents(LedgerUsageService desk, UsageLoop loop, LedgerService service) {
    /**
     * @param run drawn at each start
     */
    static LedgerComponents of(
            String coordinator, RatisLog log, long run, LongSupplier unixMillis, Time time) {
        UsageBuffer book = new UsageBuffer(coordinator, run);
        return new LedgerComponents(
                new LedgerUsageService(log, book),
                new UsageLoop(coordinator, log, book, unixMillis, time),
                new LedgerService(log));
    }
}
