package coop.sahkar.deploy.lab.simulate;

import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.coordinator.state.command.Command;
import coop.sahkar.coordinator.state.command.Command.PostUsage;
import coop.sahkar.coordinator.state.rules.Outcome;
import coop.sahkar.coordinator.usage.UsageEvent;
import coop.sahkar.governance.ledger.UsageBatch;
import coop.sahkar.governance.ledger.Work;
import java.util.SortedMap;
import java.util.TreeMap;

/**
 * Checks the ledger against the usage that each run of each coordinator counted. Only counted usage
 * may be posted, never twice, and a live coordinator must eventually post all of it.
 */
final class LedgerChecker {
    private final SortedMap<String, Work> counted = new TreeMap<>();
    private final SortedMap<String, Work> posted = new TreeMap<>();

    /** Records usage that a coordinator counted. */
    void onUsage(String coordinator, long run, UsageEvent use) {
        Work work = Work.of(use.promptTokens(), use.completionTokens(), use.blockCount());
        counted.merge(runKey(coordinator, run), work, Work::plus);
    }

    /** Checks the ledger after a committed command was applied. */
    void onApplied(PoolState before, Command command, Outcome outcome) {
        if (!(command instanceof PostUsage(UsageBatch batch))) {
            return;
        }
        PoolState after = outcome.state();
        if (after.ledger().sumMicros() != 0) {
            throw new InvariantViolation("the ledger adds up to " + after.ledger().sumMicros());
        }
        if (after.ledger().lastBatches().equals(before.ledger().lastBatches())) {
            return;
        }
        String name = runKey(batch.coordinator(), batch.run());
        Work batchTotal = batch.payers().values().stream().reduce(Work.NONE, Work::plus);
        Work postedTotal = posted.merge(name, batchTotal, Work::plus);
        Work countedTotal = counted.getOrDefault(name, Work.NONE);
        if (postedTotal.promptTokenBlocks() > countedTotal.promptTokenBlocks()
                || postedTotal.completionTokenBlocks() > countedTotal.completionTokenBlocks()) {
            throw new InvariantViolation(
                    "%s posted %s, but only counted %s".formatted(name, postedTotal, countedTotal));
        }
    }

    /** Checks that a live coordinator has posted everything it counted. */
    void checkFullyPosted(String coordinator, long run) {
        String name = runKey(coordinator, run);
        Work expected = counted.getOrDefault(name, Work.NONE);
        Work actual = posted.getOrDefault(name, Work.NONE);
        if (!actual.equals(expected)) {
            throw new InvariantViolation(
                    "%s counted %s, and %s is in the ledger".formatted(name, expected, actual));
        }
    }

    private static String runKey(String coordinator, long run) {
        return coordinator + " in run " + Long.toHexString(run);
    }
}
