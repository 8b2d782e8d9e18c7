package coop.sahkar.governance.ledger;

import java.util.Collection;
import java.util.Collections;
import java.util.SortedMap;
import java.util.TreeMap;

/**
 * The usage that one coordinator counted since its previous batch. Coordinator, run and sequence
 * identify it permanently, so resending it is idempotent.
 *
 * @param coordinator the coordinator's id
 * @param run a random id chosen at each start of the coordinator
 * @param sequence increases with each batch of a coordinator, across restarts
 * @param atMillis the coordinator's Unix time
 * @param payers the work done for each account
 * @param workers the work done by each worker, by id
 * @param unproven work that cannot be attributed to a worker; the commons receives its credits
 * @param activity what the batch adds to the pool's totals
 * @param completionTokens by the id of one of {@code workers}, the tokens that passed through it
 */
public record UsageBatch(
        String coordinator,
        long run,
        long sequence,
        long atMillis,
        SortedMap<String, Work> payers,
        SortedMap<String, Work> workers,
        Work unproven,
        ActivityHistory activity,
        SortedMap<String, Long> completionTokens) {
    /** The limit on payers plus workers in one batch. */
    public static final int MAX_ENTRIES = 4096;

    /** Does not validate: the ledger checks batches when it applies them from the log. */
    public UsageBatch {
        payers = Collections.unmodifiableSortedMap(new TreeMap<>(payers));
        workers = Collections.unmodifiableSortedMap(new TreeMap<>(workers));
        completionTokens = Collections.unmodifiableSortedMap(new TreeMap<>(completionTokens));
    }

    public UsageBatch withSequence(long otherSequence) {
        return new UsageBatch(
                coordinator,
                run,
                otherSequence,
                atMillis,
                payers,
                workers,
                unproven,
                activity,
                completionTokens);
    }

    /** Whether it only reports activity that costs nothing, such as failed or queued requests. */
    boolean hasOnlyActivity() {
        return payers.isEmpty() && !activity.isEmpty();
    }

    /** Whether the work performed equals the work charged. */
    boolean isBalanced() {
        return sumPrompt(payers.values())
                        == sumPrompt(workers.values()) + unproven.promptTokenBlocks()
                && sumCompletion(payers.values())
                        == sumCompletion(workers.values()) + unproven.completionTokenBlocks();
    }

    /** No overflow: {@link #MAX_ENTRIES} times {@link Work#MAX_TOKEN_BLOCKS} fits. */
    private static long sumPrompt(Collection<Work> parts) {
        return parts.stream().mapToLong(Work::promptTokenBlocks).sum();
    }

    private static long sumCompletion(Collection<Work> parts) {
        return parts.stream().mapToLong(Work::completionTokenBlocks).sum();
    }
}
