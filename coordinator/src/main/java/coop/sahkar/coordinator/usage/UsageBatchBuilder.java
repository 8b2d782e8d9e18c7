package coop.sahkar.coordinator.usage;

import coop.sahkar.governance.ledger.ActivityHistory;
import coop.sahkar.governance.ledger.UsageBatch;
import coop.sahkar.governance.ledger.Work;
import coop.sahkar.proto.RouteStage;
import java.util.Map;
import java.util.SortedMap;
import java.util.TreeMap;
import org.jspecify.annotations.Nullable;

/**
 * Accumulates the sums of one batch. Charges and credits balance after every event. Owned by {@link
 * UsageBuffer}.
 */
final class UsageBatchBuilder {
    private final SortedMap<String, Work> payers = new TreeMap<>();
    private final SortedMap<String, Work> workers = new TreeMap<>();
    private Work unproven = Work.NONE;
    private ActivityHistory activity = ActivityHistory.EMPTY;

    /** True if the event can be added without exceeding a batch limit. */
    boolean canAdd(UsageEvent usage) {
        int newEntries = 1 + usage.stages().size();
        Work maxWork = Work.of(usage.promptTokens(), usage.completionTokens(), usage.blockCount());
        boolean inRange = fits(payers.get(usage.account()), maxWork) && fits(unproven, maxWork);
        for (RouteStage stage : usage.stages()) {
            inRange &= fits(workers.get(stage.workerId()), maxWork);
        }
        return inRange && payers.size() + workers.size() + newEntries <= UsageBatch.MAX_ENTRIES;
    }

    private static boolean fits(@Nullable Work sum, Work increment) {
        return sum == null
                || (sum.promptTokenBlocks() <= Work.MAX_TOKEN_BLOCKS - increment.promptTokenBlocks()
                        && sum.completionTokenBlocks()
                                <= Work.MAX_TOKEN_BLOCKS - increment.completionTokenBlocks());
    }

    void add(ActivityHistory recent) {
        activity = activity.plus(recent);
    }

    void add(UsageEvent usage) {
        add(payers, usage.account(), usage, usage.blockCount());
        for (RouteStage stage : usage.stages()) {
            add(workers, stage.workerId(), usage, stage.span().length());
        }
        if (usage.stages().isEmpty()) {
            unproven =
                    unproven.plus(
                            Work.of(
                                    usage.promptTokens(),
                                    usage.completionTokens(),
                                    usage.blockCount()));
        }
    }

    private static void add(Map<String, Work> sums, String name, UsageEvent usage, int blocks) {
        sums.merge(
                name, Work.of(usage.promptTokens(), usage.completionTokens(), blocks), Work::plus);
    }

    UsageBatch build(String coordinator, long run, long sequence, long atMillis) {
        return new UsageBatch(
                coordinator, run, sequence, atMillis, payers, workers, unproven, activity);
    }
}
