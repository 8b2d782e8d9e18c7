package coop.sahkar.coordinator.gateway.generation;

import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.Deque;
import java.util.Iterator;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.function.Predicate;
import java.util.function.ToIntFunction;
import org.jspecify.annotations.Nullable;

/**
 * A weighted fair queue of requests waiting for capacity. Pure; guarded by its owner's lock.
 *
 * <p>Accounts are served by stride scheduling. An account that arrives or has just been served gets
 * a pass one stride after the pass served last, however many requests it has; the stride is
 * inversely proportional to its weight. Ties go to the account that has waited longer. No account
 * starves, because passes only grow. Within an account, the oldest request goes first.
 *
 * <p>If a lane has no capacity for the next request, later requests for that lane wait too, so that
 * small requests cannot starve a large one. Other lanes are unaffected.
 *
 * @param <T> the queued item
 */
final class AdmissionQueue<T> {
    /** No account may fill more than half of the queue. */
    private static final int SHARES = 2;

    /** The number of recent admissions used to estimate the service rate. */
    private static final int RATE_WINDOW = 16;

    private static final long MIN_RETRY_MILLIS = 1_000;
    private static final long MAX_RETRY_MILLIS = 60_000;

    /** The stride of an account with weight 1. */
    private static final long MAX_STRIDE = 1L << 20;

    private final ToIntFunction<String> weights;
    private final SortedMap<String, AccountQueue<T>> byAccount = new TreeMap<>();
    private final TreeSet<AccountQueue<T>> byPass =
            new TreeSet<>(
                    Comparator.comparingLong((AccountQueue<T> queue) -> queue.pass)
                            .thenComparingLong(queue -> queue.arrival));
    private final Deque<Long> servedMillis = new ArrayDeque<>();
    private long globalPass;
    private long arrivals;
    private int size;

    /**
     * A queued request.
     *
     * @param account the account used for fair queuing
     * @param lane identifies the workers that can serve it: its model and its {@code served_by}
     *     list
     * @param sinceMillis when it started waiting
     */
    record Waiter<T>(T item, String account, String lane, long sinceMillis) {}

    /** One account's requests and its pass, which orders the accounts. */
    private static final class AccountQueue<T> {
        private final String account;
        private final Deque<Waiter<T>> waiters = new ArrayDeque<>();
        private final long pass;
        private final long arrival;

        AccountQueue(String account, long pass, long arrival) {
            this.account = account;
            this.pass = pass;
            this.arrival = arrival;
        }
    }

    /**
     * Creates an empty queue.
     *
     * @param weights returns an account's relative share; at least 1
     */
    AdmissionQueue(ToIntFunction<String> weights) {
        this.weights = weights;
    }

    /** Queues a request after the others of its account. */
    void add(Waiter<T> waiter) {
        queueFor(waiter.account()).waiters.addLast(waiter);
        size++;
    }

    /**
     * Queues a request before the others of its account, because its last admission was in vain.
     */
    void addFirst(Waiter<T> waiter) {
        queueFor(waiter.account()).waiters.addFirst(waiter);
        size++;
    }

    private AccountQueue<T> queueFor(String account) {
        AccountQueue<T> queue = byAccount.get(account);
        if (queue == null) {
            long stride = MAX_STRIDE / Math.max(1, weights.applyAsInt(account));
            queue = new AccountQueue<>(account, globalPass + stride, arrivals++);
            byAccount.put(account, queue);
            byPass.add(queue);
        }
        return queue;
    }

    private void remove(AccountQueue<T> queue) {
        byAccount.remove(queue.account);
        byPass.remove(queue);
    }

    /** True if the queue, or the account's share of it, exceeds its limit. */
    boolean isOverLimit(String account, int maxSize) {
        int share = (maxSize + SHARES - 1) / SHARES;
        AccountQueue<T> own = byAccount.get(account);
        return size > maxSize || (own != null && own.waiters.size() > share);
    }

    /**
     * Returns the next request to admit, without removing it.
     *
     * @param fullLanes the lanes to skip because they have no capacity
     */
    Optional<Waiter<T>> next(Set<String> fullLanes) {
        for (AccountQueue<T> queue : byPass) {
            for (Waiter<T> waiter : queue.waiters) {
                if (!fullLanes.contains(waiter.lane())) {
                    return Optional.of(waiter);
                }
            }
        }
        return Optional.empty();
    }

    /** Removes an admitted request and advances its account's pass. */
    void markServed(Waiter<T> waiter, long nowMillis) {
        @Nullable AccountQueue<T> queue = byAccount.get(waiter.account());
        if (queue == null || !queue.waiters.remove(waiter)) {
            throw new IllegalStateException("the served request is not in the queue");
        }
        size--;
        globalPass = Math.max(globalPass, queue.pass);
        remove(queue);
        if (!queue.waiters.isEmpty()) {
            queueFor(queue.account).waiters.addAll(queue.waiters);
        }
        servedMillis.addLast(nowMillis);
        if (servedMillis.size() > RATE_WINDOW) {
            servedMillis.removeFirst();
        }
    }

    /** Removes and returns the matching requests, oldest first within each account. */
    List<Waiter<T>> removeIf(Predicate<Waiter<T>> filter) {
        List<Waiter<T>> removed = new ArrayList<>();
        for (Iterator<AccountQueue<T>> queues = byPass.iterator(); queues.hasNext(); ) {
            AccountQueue<T> queue = queues.next();
            queue.waiters.stream().filter(filter).forEach(removed::add);
            queue.waiters.removeIf(filter);
            if (queue.waiters.isEmpty()) {
                queues.remove();
                byAccount.remove(queue.account);
            }
        }
        size -= removed.size();
        return removed;
    }

    boolean hasWaiters(String lane) {
        return byPass.stream()
                .flatMap(queue -> queue.waiters.stream())
                .anyMatch(waiter -> waiter.lane().equals(lane));
    }

    int size() {
        return size;
    }

    /**
     * Estimates the 1-based position, assuming equal weights and no new arrivals; 0 if not queued.
     */
    int position(Predicate<Waiter<T>> wanted) {
        for (AccountQueue<T> own : byPass) {
            int rounds = 0;
            for (Waiter<T> waiter : own.waiters) {
                if (wanted.test(waiter)) {
                    return countAhead(own, rounds) + rounds + 1;
                }
                rounds++;
            }
        }
        return 0;
    }

    /**
     * Counts other accounts' requests that precede one with {@code rounds} requests of its own
     * account before it.
     */
    private int countAhead(AccountQueue<T> own, int rounds) {
        int ahead = 0;
        boolean earlier = true;
        for (AccountQueue<T> queue : byPass) {
            if (queue == own) {
                earlier = false;
            } else {
                ahead += Math.min(queue.waiters.size(), earlier ? rounds + 1 : rounds);
            }
        }
        return ahead;
    }

    /** Estimates how long the queue takes to drain at the recent rate, as a retry delay. */
    int retryAfterMillis(long nowMillis) {
        if (servedMillis.isEmpty()) {
            return (int) MIN_RETRY_MILLIS;
        }
        long millisPerRequest = (nowMillis - servedMillis.getFirst()) / servedMillis.size();
        return (int) Math.clamp((size + 1) * millisPerRequest, MIN_RETRY_MILLIS, MAX_RETRY_MILLIS);
    }
}
