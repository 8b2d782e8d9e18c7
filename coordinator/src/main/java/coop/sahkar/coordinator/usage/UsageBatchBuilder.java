package coop.sahkar.coordinator.usage;

import coop.sahkar.governance.ledger.AccountName;
import coop.sahkar.governance.ledger.ActivityHistory;
import coop.sahkar.governance.ledger.UsageBatch;
import coop.sahkar.governance.ledger.Work;
import coop.sahkar.proto.RouteStage;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;

/**
 * Accumulates the sums of one batch. Charges and credits balance after every event. Owned by {@link
 * UsageBuffer}.
 */
final class UsageBatchBuilder {
    private final SortedMap<String, Work> payers = new TreeMap<>();
    private final SortedMap<String, Work> workers = new TreeMap<>();
    private final SortedMap<String, Long> completionTokens = new TreeMap<>();

    /** By model id, the work that each of its layers has done. */
    private final SortedMap<String, Work> perLayer = new TreeMap<>();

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
        if (usage.completionTokens() > 0) {
            usage.stages().stream()
                    .map(RouteStage::workerId)
                    .distinct()
                    .forEach(id -> completionTokens.merge(id, usage.completionTokens(), Long::sum));
        }
        if (usage.stages().isEmpty()) {
            unproven =
                    unproven.plus(
                            Work.of(
                                    usage.promptTokens(),
                                    usage.completionTokens(),
                                    usage.blockCount()));
        } else {
            add(perLayer, usage.modelId(), usage, 1);
        }
    }

    /**
     * Pays the ready workers that have no work in this batch, as far as the batch has room.
     *
     * @param ready returns a model's ready shards
     * @param turn advances with each batch
     */
    void paySpares(Function<String, List<SparePay.ReadyShard>> ready, long turn) {
        Set<String> busy = Set.copyOf(workers.keySet());
        perLayer.forEach((modelId, work) -> {
            List<SparePay.ReadyShard> spares =
                    ready.apply(modelId).stream()
                            .filter(shard -> !busy.contains(shard.workerId()))
                            .toList();
            SparePay.of(spares, work, turn).forEach(this::paySpare);
        });
    }

    private void paySpare(String workerId, Work pay) {
        if (payers.size() + workers.size() + 2 <= UsageBatch.MAX_ENTRIES
                && fits(payers.get(AccountName.COMMONS), pay)) {
            payers.merge(AccountName.COMMONS, pay, Work::plus);
            workers.merge(workerId, pay, Work::plus);
        }
    }

    private static void add(Map<String, Work> sums, String name, UsageEvent usage, int blocks) {
        sums.merge(
                name, Work.of(usage.promptTokens(), usage.completionTokens(), blocks), Work::plus);
    }

    UsageBatch build(String coordinator, long run, long sequence, long atMillis) {
        return new UsageBatch(
                coordinator,
                run,
                sequence,
                atMillis,
                payers,
                workers,
                unproven,
                activity,
                completionTokens);
    }
}
