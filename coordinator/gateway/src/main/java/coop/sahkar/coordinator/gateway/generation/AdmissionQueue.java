package coop.sahkar.coordinator.gateway.generation;

import com.google.common.collect.HashMultiset;
import com.google.common.collect.Multiset;
import coop.sahkar.coordinator.accounts.Caller;
import coop.sahkar.coordinator.limits.Workload;
import coop.sahkar.governance.ApiKey;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.Deque;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.function.Predicate;
import java.util.function.ToIntFunction;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * A weighted fair queue of requests waiting for capacity. Pure; guarded by its owner's lock.
 *
 * <p>Accounts are served by stride scheduling. An account that arrives or has just been served gets
 * a pass one stride after the pass served last, however many requests it has; the stride is
 * inversely proportional to its weight. Ties go to the account that has waited longer. No account
 * starves, because passes only grow.
 *
 * <p>Guests and visitors take turns among themselves in the same way, but together they get the
 * turns of one account: the one that is next among them. So more accounts gain nothing against
 * members.
 *
 * <p>An account's {@linkplain Flow flows} share its turns by self-clocked fair queuing: a request's
 * finish tag is one cost above that of its flow's previous request, or of the request served last,
 * and the lowest tag goes first. So a chat overtakes the account's batch, but cannot starve it.
 *
 * <p>An account may {@linkplain #markServedEarly take its next turn early}, and then waits that
 * much longer for the following one. So going first shortens a wait, and never raises a share.
 *
 * <p>If a lane has no capacity for the next request, later requests for that lane wait too, so that
 * small requests cannot starve a large one, unless the caller admits them out of order. Other lanes
 * are unaffected.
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
    private final Schedule<T> members = new Schedule<>();
    private final Schedule<T> guests = new Schedule<>();

    /** The lane of each queued request. */
    private final Multiset<String> lanes = HashMultiset.create();

    private final Deque<Long> servedMillis = new ArrayDeque<>();

    /** The members' pass at the guests' last turn, or when they began to wait. */
    private long guestsStart;

    /** Orders the guests' turn among members with the same pass. */
    private long guestsArrival;

    private long arrivals;

    /**
     * The requests of one account that are served in arrival order.
     *
     * @param keyId the id of their API key; empty without one
     * @param guest true for a guest or a visitor
     */
    record Flow(String account, String keyId, Workload workload, boolean guest) {
        static Flow of(Caller caller, Workload workload) {
            return new Flow(
                    caller.account(),
                    caller.key().map(ApiKey::id).orElse(""),
                    workload,
                    !caller.isVouched());
        }

        /** The inverse of the flow's share of its account's turns. */
        int cost() {
            return switch (workload) {
                case INTERACTIVE -> 1;
                case BATCH, FLEX -> 2;
                case EMBEDDING -> 4;
            };
        }
    }

    /**
     * A queued request.
     *
     * @param lane identifies the workers that can serve it: its model and its {@code served_by}
     *     list
     * @param sinceMillis when it started waiting
     */
    record Waiter<T>(T item, Flow flow, String lane, long sinceMillis) {}

    private record Tagged<T>(Waiter<T> waiter, long finishTag) {}

    /** Accounts in the order of their passes. */
    private static final class Schedule<T> {
        private final TreeSet<AccountQueue<T>> byPass =
                new TreeSet<>(
                        Comparator.comparingLong((AccountQueue<T> queue) -> queue.pass)
                                .thenComparingLong(queue -> queue.arrival));
        private long servedPass;

        /** By account, the pass of a turn that it took early and that is not due yet. */
        private final SortedMap<String, Long> earlyPasses = new TreeMap<>();
    }

    /** One account's requests and its pass, which orders the accounts. */
    private static final class AccountQueue<T> {
        private final String account;
        private final Schedule<T> schedule;

        /** In the order of their tags. */
        private final List<Tagged<T>> requests = new ArrayList<>();

        private long servedTag;
        private long stride;
        private long pass;
        private long arrival;

        AccountQueue(String account, Schedule<T> schedule) {
            this.schedule = schedule;
            this.account = account;
        }

        void add(Waiter<T> waiter) {
            long start = servedTag;
            for (Tagged<T> queued : requests) {
                if (queued.waiter().flow().equals(waiter.flow())) {
                    start = Math.max(start, queued.finishTag());
                }
            }
            long tag = start + waiter.flow().cost();
            int index = requests.size();
            while (index > 0 && requests.get(index - 1).finishTag() > tag) {
                index--;
            }
            requests.add(index, new Tagged<>(waiter, tag));
        }

        void addFirst(Waiter<T> waiter) {
            long tag = requests.isEmpty() ? servedTag : requests.getFirst().finishTag();
            requests.addFirst(new Tagged<>(waiter, Math.min(tag, servedTag)));
        }

        /** Returns false if the request is not queued. */
        boolean markServed(Waiter<T> waiter) {
            for (int i = 0; i < requests.size(); i++) {
                if (requests.get(i).waiter().equals(waiter)) {
                    servedTag = Math.max(servedTag, requests.remove(i).finishTag());
                    return true;
                }
            }
            return false;
        }

        Stream<Waiter<T>> waiters() {
            return requests.stream().map(Tagged::waiter);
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

    /** Queues a request after the others of its flow. */
    void add(Waiter<T> waiter) {
        queueFor(waiter.flow()).add(waiter);
        lanes.add(waiter.lane());
    }

    /**
     * Queues a request before the others of its account, because its last admission was in vain.
     */
    void addFirst(Waiter<T> waiter) {
        queueFor(waiter.flow()).addFirst(waiter);
        lanes.add(waiter.lane());
    }

    private AccountQueue<T> queueFor(Flow flow) {
        AccountQueue<T> queue = byAccount.get(flow.account());
        if (queue == null) {
            if (flow.guest() && guests.byPass.isEmpty()) {
                scheduleGuests();
            }
            queue = new AccountQueue<>(flow.account(), flow.guest() ? guests : members);
            schedule(queue);
        }
        return queue;
    }

    private void schedule(AccountQueue<T> queue) {
        queue.stride = MAX_STRIDE / Math.max(1, weights.applyAsInt(queue.account));
        queue.pass =
                queue.schedule.earlyPasses.getOrDefault(queue.account, queue.schedule.servedPass)
                        + queue.stride;
        queue.arrival = arrivals++;
        byAccount.put(queue.account, queue);
        queue.schedule.byPass.add(queue);
    }

    private void scheduleGuests() {
        guestsStart = members.servedPass;
        guestsArrival = arrivals++;
    }

    private void remove(AccountQueue<T> queue) {
        byAccount.remove(queue.account);
        queue.schedule.byPass.remove(queue);
    }

    /** Returns an account's first matching request, unless it has taken its next turn already. */
    Optional<Waiter<T>> nextEarly(String account, Predicate<Waiter<T>> wanted) {
        return Optional.ofNullable(byAccount.get(account))
                .filter(queue -> !queue.schedule.earlyPasses.containsKey(account))
                .flatMap(queue -> queue.waiters().filter(wanted).findFirst());
    }

    /** Returns the accounts in the order of service, with all guests at the guests' next turn. */
    private List<AccountQueue<T>> inOrder() {
        List<AccountQueue<T>> order = new ArrayList<>(members.byPass);
        if (!guests.byPass.isEmpty()) {
            long pass = guestsStart + guests.byPass.getFirst().stride;
            long ahead =
                    order.stream()
                            .takeWhile(member ->
                                    member.pass < pass
                                            || (member.pass == pass
                                                    && member.arrival < guestsArrival))
                            .count();
            order.addAll((int) ahead, guests.byPass);
        }
        return order;
    }

    /**
     * True if the queue, or the account's share of it, exceeds its limit. The only request of a
     * workload may exceed the share, so that a batch cannot shut out the account's chat. Guests'
     * requests do not count against a member's.
     */
    boolean isOverLimit(Flow flow, int maxSize) {
        return isOverLimit(flow, maxSize, Math.ceilDiv(maxSize, SHARES));
    }

    /** The same, with another limit for the requests of one account. */
    boolean isOverLimit(Flow flow, int maxSize, int share) {
        AccountQueue<T> own = byAccount.get(flow.account());
        int counted =
                flow.guest()
                        ? size()
                        : members.byPass.stream().mapToInt(queue -> queue.requests.size()).sum();
        return counted > maxSize
                || (own != null
                        && own.requests.size() > share
                        && own.waiters().filter(w -> w.flow().workload() == flow.workload()).count()
                                > 1);
    }

    /**
     * Returns the next request to admit, without removing it.
     *
     * @param fullLanes the lanes to skip because they have no capacity
     */
    Optional<Waiter<T>> next(Set<String> fullLanes) {
        return fullLanes.containsAll(lanes.elementSet())
                ? Optional.empty()
                : find(lane -> !fullLanes.contains(lane), 1).stream().findFirst();
    }

    /** Returns the requests of a lane, by account in queue order. */
    List<Waiter<T>> inLane(String lane) {
        return find(lane::equals, lanes.count(lane));
    }

    /** Returns the first {@code count} requests of some lanes. */
    private List<Waiter<T>> find(Predicate<String> lanesWanted, int count) {
        List<Waiter<T>> found = new ArrayList<>(count);
        for (AccountQueue<T> queue : inOrder()) {
            for (Tagged<T> queued : queue.requests) {
                if (found.size() == count) {
                    return found;
                }
                if (lanesWanted.test(queued.waiter().lane())) {
                    found.add(queued.waiter());
                }
            }
        }
        return found;
    }

    /** Removes an admitted request and advances its account's pass. */
    void markServed(Waiter<T> waiter, long nowMillis) {
        markServed(waiter, false, nowMillis);
    }

    /** Like {@link #markServed}, for a request from {@link #nextEarly}. */
    void markServedEarly(Waiter<T> waiter, long nowMillis) {
        markServed(waiter, true, nowMillis);
    }

    private void markServed(Waiter<T> waiter, boolean early, long nowMillis) {
        @Nullable AccountQueue<T> queue = byAccount.get(waiter.flow().account());
        if (queue == null || !queue.markServed(waiter)) {
            throw new IllegalStateException("the served request is not in the queue");
        }
        lanes.remove(waiter.lane());
        if (early) {
            queue.schedule.earlyPasses.put(queue.account, queue.pass);
        } else {
            queue.schedule.servedPass = Math.max(queue.schedule.servedPass, queue.pass);
        }
        if (queue.schedule == guests) {
            members.servedPass = Math.max(members.servedPass, guestsStart + queue.stride);
            scheduleGuests();
        }
        for (Schedule<T> schedule : List.of(members, guests)) {
            schedule.earlyPasses.values().removeIf(pass -> pass <= schedule.servedPass);
        }
        remove(queue);
        if (!queue.requests.isEmpty()) {
            schedule(queue);
        }
        servedMillis.addLast(nowMillis);
        if (servedMillis.size() > RATE_WINDOW) {
            servedMillis.removeFirst();
        }
    }

    /** Removes and returns the matching requests, in queue order within each account. */
    List<Waiter<T>> removeIf(Predicate<Waiter<T>> filter) {
        List<Waiter<T>> removed = new ArrayList<>();
        for (AccountQueue<T> queue : inOrder()) {
            queue.requests.removeIf(
                    queued -> filter.test(queued.waiter()) && removed.add(queued.waiter()));
            if (queue.requests.isEmpty()) {
                remove(queue);
            }
        }
        removed.forEach(waiter -> lanes.remove(waiter.lane()));
        return removed;
    }

    boolean hasWaiters(String lane) {
        return lanes.contains(lane);
    }

    /** True if a request waits in a lane whose name has this prefix. */
    boolean hasWaitersUnder(String prefix) {
        return lanes.elementSet().stream().anyMatch(lane -> lane.startsWith(prefix));
    }

    int size() {
        return lanes.size();
    }

    /**
     * Estimates the 1-based position, assuming equal weights and no new arrivals; 0 if not queued.
     */
    int position(Predicate<Waiter<T>> wanted) {
        for (AccountQueue<T> own : inOrder()) {
            int rounds = 0;
            for (Tagged<T> queued : own.requests) {
                if (wanted.test(queued.waiter())) {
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
        int guestTurns = own.schedule == guests ? size() : rounds + 1;
        boolean earlier = true;
        for (AccountQueue<T> queue : inOrder()) {
            int requests = Math.min(queue.requests.size(), earlier ? rounds + 1 : rounds);
            if (queue == own) {
                earlier = false;
            } else if (queue.schedule == guests) {
                int turns =
                        Math.min(
                                requests,
                                earlier || own.schedule == guests ? guestTurns : guestTurns - 1);
                ahead += turns;
                guestTurns -= turns;
            } else {
                ahead += requests;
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
        return (int)
                Math.clamp((size() + 1) * millisPerRequest, MIN_RETRY_MILLIS, MAX_RETRY_MILLIS);
    }
}
