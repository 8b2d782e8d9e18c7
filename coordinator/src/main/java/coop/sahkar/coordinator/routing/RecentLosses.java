package coop.sahkar.coordinator.routing;

import coop.sahkar.proto.RouteStage;
import coop.sahkar.proto.Ticket;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.function.Predicate;

/**
 * Remembers which workers heads recently lost, and their neighbors in the route, so that new routes
 * avoid a link that stays broken. This is a penalty, not a ban: the report may blame the wrong
 * worker, and the worker is still used if there is no alternative. A pair is remembered for a
 * minute, and twice as long after each further loss. A worker that returns at another address
 * counts as new, because it has restarted and its links are new.
 *
 * <p>Soft state of one coordinator; losing it costs a generation one repair pause. Time is passed
 * in, in milliseconds of a monotonic clock. Thread-safe.
 */
public final class RecentLosses {
    /**
     * The penalty for a link that was just lost: more than any detour, less than a link known to be
     * down.
     */
    static final long LINK_PENALTY_MICROS = 1_000_000;

    /** The penalty on all links to a worker that was just lost. */
    static final long WORKER_PENALTY_MICROS = 100_000;

    /** How long a first loss is remembered. */
    static final long INITIAL_TTL_MILLIS = 60_000;

    /** After this time, half of the decaying part of a penalty is gone. */
    private static final int HALVING_SECONDS = 60;

    /** The maximum number of times the retention period doubles. */
    static final int MAX_DOUBLINGS = 4;

    /**
     * Reports within this time count as one loss, because heads repeat them while waiting for a
     * route.
     */
    static final long SAME_LOSS_MILLIS = 15_000;

    /** The limit on link and worker entries; the oldest is evicted first. */
    static final int MAX_ENTRIES = 4096;

    /** An unordered pair of neighbors, or one worker paired with itself. */
    private record Pair(String one, String other) {
        static Pair of(String a, String b) {
            return a.compareTo(b) <= 0 ? new Pair(a, b) : new Pair(b, a);
        }
    }

    private static String nodeKey(RouteStage stage) {
        return stage.workerId() + " " + stage.endpoint();
    }

    private static String nodeKey(StageOffer offer) {
        return offer.workerId() + " " + offer.endpoint();
    }

    private record Loss(long atMillis, int doublings) {
        boolean isActive(long nowMillis) {
            return nowMillis - atMillis < INITIAL_TTL_MILLIS << doublings;
        }

        Loss repeated(long nowMillis) {
            boolean same = nowMillis - atMillis < SAME_LOSS_MILLIS;
            boolean recent = nowMillis - atMillis < (2 * INITIAL_TTL_MILLIS) << doublings;
            int doubled = Math.min(doublings + 1, MAX_DOUBLINGS);
            return new Loss(nowMillis, same ? doublings : recent ? doubled : 0);
        }
    }

    private final Map<Pair, Loss> oldestFirst = new LinkedHashMap<>();
    private volatile boolean empty = true;

    /**
     * Records that a session lost a worker of its route. A guest on the route can fake or cause the
     * loss, so only guests and their links are penalized then.
     */
    public void recordLoss(
            Ticket route, String workerId, Predicate<String> isGuest, long nowMillis) {
        List<RouteStage> stages = route.stages();
        boolean credible =
                isGuest.test(workerId)
                        || stages.stream().map(RouteStage::workerId).noneMatch(isGuest);
        for (int i = 0; i < stages.size(); i++) {
            if (stages.get(i).workerId().equals(workerId)) {
                String lost = nodeKey(stages.get(i));
                if (credible) {
                    put(Pair.of(lost, lost), nowMillis);
                }
                for (int offset : List.of(stages.size() - 1, 1)) {
                    RouteStage neighbor = stages.get((i + offset) % stages.size());
                    if (credible || isGuest.test(neighbor.workerId())) {
                        put(Pair.of(nodeKey(neighbor), lost), nowMillis);
                    }
                }
                return;
            }
        }
    }

    private synchronized void put(Pair pair, long nowMillis) {
        Loss previous = oldestFirst.remove(pair);
        oldestFirst.put(
                pair, previous == null ? new Loss(nowMillis, 0) : previous.repeated(nowMillis));
        if (oldestFirst.size() > MAX_ENTRIES) {
            oldestFirst.remove(oldestFirst.keySet().iterator().next());
        }
        empty = false;
    }

    /** Returns the extra cost of the link from one worker to another, in microseconds. */
    long penaltyMicros(StageOffer from, StageOffer to, long nowMillis) {
        if (empty) {
            return 0;
        }
        String target = nodeKey(to);
        Pair link = Pair.of(nodeKey(from), target);
        synchronized (this) {
            return penalty(link, LINK_PENALTY_MICROS, nowMillis)
                    + penalty(Pair.of(target, target), WORKER_PENALTY_MICROS, nowMillis);
        }
    }

    /**
     * Returns a penalty that decays to half with age: if every link has failed once, the latest
     * failure is the most likely to persist.
     */
    private long penalty(Pair pair, long maxMicros, long nowMillis) {
        Loss loss = oldestFirst.get(pair);
        if (loss == null || !loss.isActive(nowMillis)) {
            return 0;
        }
        long seconds = Math.max(0, nowMillis - loss.atMillis()) / 1_000;
        return maxMicros / 2 + maxMicros / 2 * HALVING_SECONDS / (HALVING_SECONDS + seconds);
    }

    /** Returns the given link costs with the penalties added. */
    LinkCosts withPenalties(LinkCosts measured, long nowMillis) {
        return (from, to) -> measured.micros(from, to) + penaltyMicros(from, to, nowMillis);
    }
}
