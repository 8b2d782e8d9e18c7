package coop.sahkar.coordinator.audit;

import coop.sahkar.coordinator.liveness.CheckBoard;
import coop.sahkar.coordinator.liveness.HeldShard;
import coop.sahkar.coordinator.liveness.ShardKey;
import coop.sahkar.coordinator.liveness.ShardStatus;
import coop.sahkar.coordinator.liveness.WorkerPresence;
import coop.sahkar.proto.Fingerprints;
import coop.sahkar.proto.Limits;
import coop.sahkar.proto.Span;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.SequencedSet;
import java.util.TreeMap;
import org.jspecify.annotations.Nullable;

/** The leader's record of one worker as the subject of checks, and as a witness. */
final class CheckedWorker {
    /** A trusted worker computes this many rows between two checks, so that they cost about 1 %. */
    private static final int ROWS_PER_CHECK = 100 * Fingerprints.ROWS;

    private static final int MAX_CHECKED_UNITS = 1024;

    /**
     * A shard since its last check, or since it began to serve.
     *
     * @param rows what it had computed at the last check; -1 before the first
     */
    private record Since(long millis, long rows) {}

    final String id;
    private final Map<ShardKey, Since> shards =
            new TreeMap<>(Comparator.comparing(ShardKey::modelId).thenComparing(ShardKey::span));
    private final SequencedSet<HeldShard> confirmed = new LinkedHashSet<>();
    WorkerPresence presence;
    String account = "";
    boolean stranger;
    boolean cleared;
    boolean quarantined;

    /** Whether its next check is due at once. */
    boolean suspected;

    /** Whether it has been quarantined, so that a new shard is checked at once. */
    boolean returned;

    /** In a quarantine, its consecutive passes. */
    int passes;

    /** Its consecutive checks without a pass. */
    int setbacks;

    /** The consecutive checks of its shards for which it has returned no result while connected. */
    int declined;

    String dispute = "";

    /** The layers of its last dispute or fault, which are checked first. */
    @Nullable HeldShard recheck;

    long nextCheckMillis = Long.MIN_VALUE;
    long nextTestimonyMillis = Long.MIN_VALUE;
    int wrongTestimonies;

    CheckedWorker(WorkerPresence presence) {
        this.id = presence.workerId();
        this.presence = presence;
    }

    /** True if it can take tasks now. */
    boolean isAvailable() {
        return presence.state() == WorkerPresence.State.CONNECTED;
    }

    List<ShardStatus> serving() {
        return presence.shards().stream().filter(ShardStatus::serving).toList();
    }

    /** A shard that was loaded again counts as new. */
    void observe(WorkerPresence latest, long nowMillis) {
        presence = latest;
        List<ShardKey> keys = serving().stream().map(ShardStatus::key).toList();
        shards.keySet().retainAll(keys);
        keys.forEach(key -> shards.putIfAbsent(key, new Since(nowMillis, -1)));
        dispute = isAvailable() ? dispute : "";
    }

    /**
     * Returns when a serving shard is due for a check. One that has passed waits until it is used.
     */
    long dueMillis(ShardStatus shard, AccountTrust trust, long intervalMillis) {
        Since since = Objects.requireNonNull(shards.get(shard.key()));
        if (suspected || !dispute.isEmpty()) {
            return since.millis();
        }
        if (since.rows() < 0) {
            return since.millis() + (stranger || returned ? 0 : intervalMillis);
        }
        long rows = shard.rowsComputed() - since.rows();
        if (rows == 0 && !stranger) { // a guest could understate its rows
            return Long.MAX_VALUE;
        }
        boolean littleUsed = rows == 0 || (trust.isTrusted(account) && rows < ROWS_PER_CHECK);
        return since.millis()
                + intervalMillis
                        * (littleUsed ? AccountTrust.MAX_INTERVALS : trust.intervals(account));
    }

    /** Records that a check of a serving shard has ended, with any verdict. */
    void onChecked(ShardKey key, long nowMillis) {
        serving().stream()
                .filter(shard -> shard.key().equals(key))
                .forEach(shard ->
                        shards.put(key, new Since(nowMillis, Math.max(0, shard.rowsComputed()))));
    }

    void confirm(HeldShard layers) {
        confirmed.addLast(layers);
        if (confirmed.size() > MAX_CHECKED_UNITS) {
            confirmed.removeFirst();
        }
    }

    boolean isConfirmed(HeldShard layers) {
        return confirmed.contains(layers);
    }

    void forgetConfirmations() {
        confirmed.clear();
    }

    void onQuarantined() {
        cleared = false;
        declined = 0;
        passes = 0;
        dispute = "";
        confirmed.clear();
    }

    /**
     * @param accused whether a witness of a running check disagrees with it
     */
    CheckBoard.Findings findings(boolean accused) {
        List<HeldShard> merged = new ArrayList<>();
        confirmed.stream()
                .filter(layers ->
                        shards.keySet().stream()
                                .anyMatch(shard ->
                                        shard.modelId().equals(layers.modelId())
                                                && shard.span().overlaps(layers.span())))
                .sorted(Comparator.comparing(HeldShard::modelId).thenComparing(HeldShard::span))
                .forEachOrdered(next -> {
                    boolean adjoins =
                            !merged.isEmpty()
                                    && merged.getLast().modelId().equals(next.modelId())
                                    && merged.getLast().span().end() == next.span().first();
                    merged.add(
                            adjoins
                                    ? new HeldShard(
                                            next.modelId(),
                                            new Span(
                                                    merged.removeLast().span().first(),
                                                    next.span().end()))
                                    : next);
                });
        return new CheckBoard.Findings(
                merged.stream().limit(Limits.MAX_HELD_SHARDS).toList(),
                dispute,
                cleared && isAvailable(),
                accused || !dispute.isEmpty());
    }
}
