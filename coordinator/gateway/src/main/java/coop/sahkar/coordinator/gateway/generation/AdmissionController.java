package coop.sahkar.coordinator.gateway.generation;

import com.google.common.collect.HashMultiset;
import com.google.common.collect.Multiset;
import coop.sahkar.coordinator.GatewayPool;
import coop.sahkar.coordinator.accounts.ServedBy;
import coop.sahkar.coordinator.gateway.core.GatewayLimits;
import coop.sahkar.coordinator.gateway.core.Problems;
import coop.sahkar.coordinator.gateway.generation.AdmissionQueue.Flow;
import coop.sahkar.coordinator.gateway.generation.AdmissionQueue.Waiter;
import coop.sahkar.coordinator.routing.RouteQuery;
import coop.sahkar.coordinator.routing.RouteResult;
import coop.sahkar.coordinator.routing.RouteSelector;
import coop.sahkar.coordinator.state.WorkerStandings;
import coop.sahkar.governance.AccessPolicy;
import coop.sahkar.proto.Limits;
import coop.sahkar.proto.Problem;
import coop.sahkar.proto.Ticket;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeSet;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.function.LongSupplier;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * Admits a generation when a route has capacity for it. Other requests wait in a fair queue of
 * limited length. They time out only while the queue does not move and their model is not loading.
 *
 * <p>Capacity is checked when a generation ends, and also periodically, because workers and other
 * coordinators free capacity too. Generations that hold what others wait for are notified, and give
 * way at the end of their time slice. Thread-safe; callbacks never run under the lock.
 *
 * <p>Idle-only (flex) work has a second instance, so that it takes none of the places of other
 * requests. It admits nothing for a model for which those wait, and its requests never time out.
 */
public final class AdmissionController {
    /** The interval between capacity checks while requests are waiting. */
    public static final int POLL_MILLIS = 200;

    /** A request may overtake one that waits for at least this many times its KV cells. */
    private static final int OVERTAKING_SIZE_RATIO = 4;

    /**
     * In a pool that is open to strangers, one in this many generations is reserved for members.
     */
    private static final int RESERVED_FOR_MEMBERS_DIVISOR = 4;

    /** The {@code served_by} lists that name no account. */
    private static final List<List<String>> ANY_ACCOUNT =
            List.of(List.of(), List.of(ServedBy.MEMBERS), List.of(ServedBy.ANYONE));

    private final GatewayPool pool;
    private final ScheduledExecutorService timer;
    private final LongSupplier clockMillis;
    private final AdmissionQueue<Entry> queue;
    private final Map<Applicant, Entry> admitted = new LinkedHashMap<>();
    private final Multiset<String> admittedAccounts = HashMultiset.create();

    /** When each lane last admitted a request while others waited. */
    private final Map<String, Long> movedMillis = new LinkedHashMap<>();

    /** The controller that goes first if this one is for flex work; otherwise null. */
    private final @Nullable AdmissionController standard;

    private long idleSinceMillis;
    private int admittedGuests;
    private boolean pollScheduled;
    private boolean closed;

    /** A request that asks for admission. */
    public interface Applicant {
        /** Receives a route, or the reason why there is none. Called at most once per enqueue. */
        void onRouted(RouteResult result);

        /** True if its client can send it to another provider at once. */
        default boolean hasFallback() {
            return false;
        }

        /** Called periodically while requests wait for capacity that this applicant holds. */
        default void onOthersWaiting() {}

        /**
         * When a response without a token limit last got a token; otherwise {@code Long.MIN_VALUE}.
         * The queue counts as moving while such a response nears the end of its time slice.
         */
        default long lastProgressMillis() {
            return Long.MIN_VALUE;
        }
    }

    /**
     * A queued or admitted request.
     *
     * @param sinceMillis when it began to wait, or was admitted
     * @param preempted whether it is a response that waits to continue
     * @param lane requests that wait for a few accounts' workers must not block the rest of the
     *     model's requests, nor guests' those of members, nor requests that an external engine
     *     cannot serve those that it can
     */
    private record Entry(
            Applicant applicant,
            Flow flow,
            RouteQuery request,
            long sinceMillis,
            boolean preempted,
            String lane) {

        Entry(
                Applicant applicant,
                Flow flow,
                RouteQuery request,
                long sinceMillis,
                boolean preempted) {
            this(
                    applicant,
                    flow,
                    request,
                    sinceMillis,
                    preempted,
                    laneOf(request, flow.guest(), request.servedBy()));
        }

        Entry(Applicant applicant, Flow flow, RouteQuery request, long sinceMillis) {
            this(applicant, flow, request, sinceMillis, false);
        }

        int kvCells() {
            int maxPositions = request.positions() > 0 ? request.positions() : Limits.MAX_POSITIONS;
            return request.kv().reservation(request.kv().expectedTokens(), maxPositions);
        }

        Waiter<Entry> waiter() {
            return new Waiter<>(this, flow, lane(), sinceMillis);
        }

        private static String laneOf(RouteQuery request, boolean guest, List<String> servedBy) {
            return lanePrefix(request.model())
                    + servedBy
                    + request.engines().weights()
                    + new TreeSet<>(request.engines().declined())
                    + (guest ? " guests" : "");
        }

        /**
         * The lanes that wait with this request. They include the guests' if it is a member's, or
         * their small requests would take all capacity that becomes free.
         */
        List<String> blockedLanes() {
            return flow.guest() || !ANY_ACCOUNT.contains(request.servedBy())
                    ? List.of(lane())
                    : Stream.concat(
                                    Stream.of(lane()),
                                    ANY_ACCOUNT.stream().map(list -> laneOf(request, true, list)))
                            .toList();
        }
    }

    private record Reply(Applicant applicant, RouteResult result) {}

    AdmissionController(
            GatewayPool pool, ScheduledExecutorService timer, LongSupplier clockMillis) {
        this(pool, timer, clockMillis, null);
    }

    private AdmissionController(
            GatewayPool pool,
            ScheduledExecutorService timer,
            LongSupplier clockMillis,
            @Nullable AdmissionController standard) {
        this.standard = standard;
        this.idleSinceMillis = clockMillis.getAsLong() - GatewayLimits.FLEX_LOAD_DELAY_MILLIS;
        this.pool = pool;
        this.timer = timer;
        this.clockMillis = clockMillis;
        this.queue = new AdmissionQueue<>(account -> pool.usage().schedulingWeight(account));
    }

    /** Creates the controller for flex work, which gives way to this one's requests. */
    AdmissionController newFlexController() {
        return new AdmissionController(pool, timer, clockMillis, this);
    }

    private synchronized boolean hasWaiters(String model) {
        return queue.hasWaitersUnder(lanePrefix(model));
    }

    private static String lanePrefix(String model) {
        return model + " ";
    }

    private synchronized boolean isIdleFor(long millis) {
        return admitted.isEmpty()
                && queue.size() == 0
                && clockMillis.getAsLong() - idleSinceMillis >= millis;
    }

    /** Selects a route. If the estimated size exceeds the context, retries without a size. */
    public static RouteResult selectRoute(RouteSelector routes, RouteQuery request) {
        RouteResult result = routes.select(request);
        // The estimate counts bytes, so the request may still fit. The head counts tokens and
        // decides.
        return isTooLong(result) && request.positions() > 0
                ? routes.select(request.withPositions(0))
                : result;
    }

    private static boolean isTooLong(RouteResult result) {
        return result instanceof RouteResult.NoRoute(var problem, var _)
                && problem.kind() == Problem.Kind.CONTEXT_LENGTH_EXCEEDED;
    }

    /**
     * Asks for admission; the applicant is notified immediately or later. It must call {@link
     * #release} when done.
     */
    void enqueue(Applicant applicant, Flow flow, RouteQuery request) {
        List<Reply> replies = new ArrayList<>();
        synchronized (this) {
            Entry entry = new Entry(applicant, flow, request, clockMillis.getAsLong());
            boolean othersWaiting = queue.hasWaiters(entry.lane());
            queue.add(entry.waiter());
            Map<String, Problem> full = othersWaiting ? Map.of() : admitWaiting(replies);
            if (!admitted.containsKey(applicant) && (closed || isOverLimit(flow))) {
                queue.removeIf(waiter -> waiter.item().applicant().equals(applicant));
                replies.add(new Reply(applicant, reject(full.get(entry.lane()))));
            }
            schedulePoll();
        }
        sendReplies(replies);
    }

    private boolean isOverLimit(Flow flow) {
        int maxWaiting = pool.maxWaitingGenerations();
        return (standard == null || maxWaiting == 0)
                ? queue.isOverLimit(flow, maxWaiting)
                : queue.isOverLimit(flow, GatewayLimits.MAX_WAITING_FLEX, maxWaiting);
    }

    /**
     * Requeues an admitted request whose workers turned out to be full, ahead of the others of its
     * account.
     *
     * @return false if it has timed out or queuing is disabled; the applicant is not notified then
     */
    synchronized boolean requeue(Applicant applicant, RouteQuery request) {
        Entry previous = admitted.get(applicant);
        long now = clockMillis.getAsLong();
        if (previous == null
                || closed
                || pool.maxWaitingGenerations() == 0
                || hasTimedOut(previous, now)) {
            return false;
        }
        Entry entry = new Entry(applicant, previous.flow(), request, previous.sinceMillis());
        admit(entry);
        queue.addFirst(entry.waiter());
        schedulePoll();
        return true;
    }

    /** Queues a preempted generation ahead of the others of its account. It never times out. */
    void awaitCapacity(Applicant applicant, RouteQuery request) {
        synchronized (this) {
            Entry previous = admitted.get(applicant);
            if (previous != null && !closed) {
                Entry entry =
                        new Entry(
                                applicant, previous.flow(), request, clockMillis.getAsLong(), true);
                admit(entry);
                queue.addFirst(entry.waiter());
                schedulePoll();
                return;
            }
        }
        applicant.onRouted(new RouteResult.NoRoute(Problems.coordinatorStopping()));
    }

    /** Queues a generation that has given up its place, behind the others. It never times out. */
    void enqueuePaused(Applicant applicant, Flow flow, RouteQuery request) {
        synchronized (this) {
            if (!closed) {
                queue.add(
                        new Entry(applicant, flow, request, clockMillis.getAsLong(), true)
                                .waiter());
                schedulePoll();
                return;
            }
        }
        applicant.onRouted(new RouteResult.NoRoute(Problems.coordinatorStopping()));
    }

    /** The number of an account's admitted generations. */
    synchronized int runningCount(String account) {
        return admittedAccounts.count(account);
    }

    /** Admits, without queuing, a generation that another coordinator had admitted. */
    synchronized void admitResumed(Applicant applicant, Flow flow, RouteQuery request) {
        admit(new Entry(applicant, flow, request, clockMillis.getAsLong()));
    }

    private void admit(Entry entry) {
        if (admitted.put(entry.applicant(), entry) == null) {
            admittedAccounts.add(entry.flow().account());
            admittedGuests += entry.flow().guest() ? 1 : 0;
        }
    }

    /** Removes an applicant that has finished or given up, and admits waiting ones. */
    void release(Applicant applicant) {
        List<Reply> replies = new ArrayList<>();
        synchronized (this) {
            queue.removeIf(waiter -> waiter.item().applicant().equals(applicant));
            Entry released = admitted.remove(applicant);
            if (released != null) {
                idleSinceMillis = clockMillis.getAsLong();
                admittedAccounts.remove(released.flow().account());
                admittedGuests -= released.flow().guest() ? 1 : 0;
                admitWaiting(replies);
            }
        }
        sendReplies(replies);
    }

    /** The number of admitted generations, excluding queued ones. */
    public synchronized int admittedCount() {
        return admitted.size();
    }

    public synchronized int queuedCount() {
        return queue.size();
    }

    /** Returns the approximate 1-based queue position; 0 if the applicant is not queued. */
    public synchronized int queuePosition(Applicant applicant) {
        return queue.position(waiter -> waiter.item().applicant().equals(applicant));
    }

    /** Stops admitting and rejects all queued requests. */
    void close() {
        List<Reply> replies = new ArrayList<>();
        synchronized (this) {
            closed = true;
            for (Waiter<Entry> waiter : queue.removeIf(_ -> true)) {
                replies.add(
                        new Reply(
                                waiter.item().applicant(),
                                new RouteResult.NoRoute(Problems.coordinatorStopping())));
            }
        }
        sendReplies(replies);
    }

    /**
     * Admits requests in queue order until capacity runs out.
     *
     * @return the lanes without capacity, each with the reason
     */
    private Map<String, Problem> admitWaiting(List<Reply> replies) {
        Map<String, Problem> full = new LinkedHashMap<>();
        Set<String> skipped = new TreeSet<>();
        Optional<Waiter<Entry>> next = queue.next(skipped);
        while (next.isPresent()) {
            Entry entry = next.get().item();
            Problem rejection = tryAdmit(next.get(), true, replies);
            if (rejection != null) {
                full.put(entry.lane(), rejection);
                skipped.addAll(
                        rejection.kind() == Problem.Kind.OVERLOADED
                                ? entry.blockedLanes()
                                : List.of(entry.lane()));
                admitSmaller(entry, replies);
            }
            next = queue.next(skipped);
        }
        return full;
    }

    /**
     * Lets small requests overtake a large one, such as a chat a paused agent. That ends with the
     * last generation that was running before the large one began to wait, so it cannot starve.
     */
    private void admitSmaller(Entry blocked, List<Reply> replies) {
        boolean waitsForOlder =
                admitted.values().stream()
                        .anyMatch(other ->
                                !other.preempted()
                                        && other.lane().equals(blocked.lane())
                                        && other.sinceMillis() < blocked.sinceMillis());
        if (waitsForOlder) {
            for (Waiter<Entry> waiter : queue.inLane(blocked.lane())) {
                boolean small =
                        waiter.item().kvCells() <= blocked.kvCells() / OVERTAKING_SIZE_RATIO;
                if (small && tryAdmit(waiter, false, replies) != null) {
                    return;
                }
            }
        }
    }

    /**
     * Admits a request, or one that goes before it; otherwise returns why it has to wait.
     *
     * @param inTurn false if it overtakes others, and so gives way to no donor
     */
    private @Nullable Problem tryAdmit(Waiter<Entry> waiter, boolean inTurn, List<Reply> replies) {
        Entry entry = waiter.item();
        if (standard != null && standard.hasWaiters(entry.request().model())) {
            return Problem.of(
                    Problem.Kind.OVERLOADED,
                    "Other requests are waiting for this model; try again soon.");
        }
        Problem full = admitted.containsKey(entry.applicant()) ? null : checkRunning(entry.flow());
        if (full != null) {
            return full;
        }
        RouteResult result = selectRoute(pool.routes(), entry.request());
        long now = clockMillis.getAsLong();
        if (result instanceof RouteResult.NoRoute(var problem, var outlook)) {
            if (outlook.isWorthWaiting(entry.applicant().hasFallback())
                    && now - entry.sinceMillis() < GatewayLimits.MAX_LOAD_WAIT_MILLIS) {
                if (standard == null || standard.isIdleFor(GatewayLimits.FLEX_LOAD_DELAY_MILLIS)) {
                    pool.demand().onWaiting(entry.request().model());
                }
                movedMillis.put(entry.lane(), now);
                return problem;
            }
            if (shouldWait(entry, problem)) {
                return problem;
            }
        }
        if (inTurn
                && result instanceof RouteResult.Found(var route)
                && !admitted.containsKey(entry.applicant())) {
            Optional<Waiter<Entry>> donor = waitingDonor(entry, route.ticket().ticket());
            if (donor.isPresent()) {
                pool.routes().release(route.ticket().ticket());
                if (admitDonor(donor.get(), now, replies)) {
                    return null;
                }
                result = selectRoute(pool.routes(), entry.request());
                if (result instanceof RouteResult.NoRoute(var problem, var _)
                        && shouldWait(entry, problem)) {
                    return problem;
                }
            }
        }
        queue.markServed(waiter, now);
        onAdmitted(entry, result, now, replies);
        return null;
    }

    /**
     * Returns the request of a donor whose machine is on another request's route, and who may go
     * first. A guest never goes before a member.
     */
    private Optional<Waiter<Entry>> waitingDonor(Entry entry, Ticket route) {
        if (queue.size() == 1) {
            return Optional.empty();
        }
        List<String> donors = donorsOf(route);
        return donors.stream()
                .filter(_ -> !donors.contains(entry.flow().account()))
                .flatMap(account ->
                        queue
                                .nextEarly(
                                        account,
                                        own ->
                                                own.item()
                                                                .request()
                                                                .model()
                                                                .equals(entry.request().model())
                                                        && (entry.flow().guest()
                                                                || !own.flow().guest()))
                                .stream())
                .findFirst();
    }

    private List<String> donorsOf(Ticket route) {
        WorkerStandings standings = pool.standings();
        return route.stages().stream()
                .flatMap(stage -> standings.owner(stage.workerId()).stream())
                .toList();
    }

    /** Admits a request before its turn, if it gets a route through one of its donor's machines. */
    private boolean admitDonor(Waiter<Entry> waiter, long now, List<Reply> replies) {
        Entry entry = waiter.item();
        if (!(selectRoute(pool.routes(), entry.request()) instanceof RouteResult.Found found)) {
            return false;
        }
        Ticket route = found.route().ticket().ticket();
        if (!donorsOf(route).contains(entry.flow().account())) {
            pool.routes().release(route);
            return false;
        }
        queue.markServedEarly(waiter, now);
        onAdmitted(entry, found, now, replies);
        return true;
    }

    private void onAdmitted(Entry entry, RouteResult result, long now, List<Reply> replies) {
        // A requeued request is no progress: its workers may turn out to be full again.
        if (entry.preempted() || !admitted.containsKey(entry.applicant())) {
            admit(new Entry(entry.applicant(), entry.flow(), entry.request(), now));
            if (queue.hasWaiters(entry.lane())) {
                movedMillis.put(entry.lane(), now);
            }
        }
        replies.add(new Reply(entry.applicant(), result));
    }

    /** Resumed generations can take guests above their share; the excess costs members nothing. */
    private @Nullable Problem checkRunning(Flow flow) {
        int maxRunning = pool.maxConcurrentGenerations();
        AccessPolicy access = pool.access();
        int maxGuests =
                access.openSignup() || access.guests().needConsent()
                        ? maxRunning - maxRunning / RESERVED_FOR_MEMBERS_DIVISOR
                        : maxRunning;
        if (admitted.size() - Math.max(0, admittedGuests - maxGuests) >= maxRunning) {
            return Problem.of(
                    Problem.Kind.OVERLOADED,
                    "%d generations are running, as many as this coordinator allows; try again soon."
                            .formatted(maxRunning));
        }
        return flow.guest() && admittedGuests >= maxGuests
                ? Problem.of(
                        Problem.Kind.OVERLOADED,
                        "%d generations of guests and visitors are running, as many as this coordinator allows; try again soon."
                                .formatted(maxGuests))
                : null;
    }

    /**
     * True if waiting is likely to help: the workers are full, or this coordinator has just
     * started.
     */
    private boolean shouldWait(Entry entry, Problem problem) {
        return switch (problem.kind()) {
            case OVERLOADED -> true;
            case MODEL_INCOMPLETE -> pool.isAwaitingWorkers(entry.request().model());
            default -> false;
        };
    }

    private RouteResult reject(@Nullable Problem cause) {
        if (closed) {
            return new RouteResult.NoRoute(Problems.coordinatorStopping());
        }
        int retryMillis = queue.retryAfterMillis(clockMillis.getAsLong());
        return cause == null
                ? new RouteResult.NoRoute(Problems.queueFull(retryMillis))
                : new RouteResult.NoRoute(Problems.withMinRetryDelay(cause, retryMillis));
    }

    private boolean hasTimedOut(Entry entry, long nowMillis) {
        long moved = movedMillis.getOrDefault(entry.lane(), Long.MIN_VALUE);
        return standard == null
                && !entry.preempted()
                && nowMillis - Math.max(entry.sinceMillis(), moved) >= pool.maxWaitMillis();
    }

    private void schedulePoll() {
        if (queue.size() > 0 && !pollScheduled && !closed) {
            pollScheduled = true;
            try {
                var _ = timer.schedule(this::poll, POLL_MILLIS, TimeUnit.MILLISECONDS);
            } catch (RejectedExecutionException closing) {
                pollScheduled = false; // closing: the runner rejects queued requests
            }
        }
    }

    /** Returns the running generations that hold the capacity for which a lane waits. */
    private List<Applicant> holdersFor(Entry waiting) {
        boolean anyModel =
                !admitted.containsKey(waiting.applicant()) && checkRunning(waiting.flow()) != null;
        return admitted.values().stream()
                .filter(other -> !other.preempted())
                .filter(other ->
                        anyModel || other.request().model().equals(waiting.request().model()))
                .map(Entry::applicant)
                .toList();
    }

    private void poll() {
        List<Reply> replies = new ArrayList<>();
        Set<Applicant> holders = new LinkedHashSet<>();
        synchronized (this) {
            pollScheduled = false;
            admitWaiting(replies)
                    .forEach((lane, problem) -> {
                        if (problem.kind() == Problem.Kind.OVERLOADED) {
                            queue.inLane(lane).stream()
                                    .limit(1)
                                    .flatMap(first -> holdersFor(first.item()).stream())
                                    .forEach(holder -> {
                                        holders.add(holder);
                                        movedMillis.merge(
                                                lane, holder.lastProgressMillis(), Math::max);
                                    });
                        }
                    });
            long now = clockMillis.getAsLong();
            movedMillis.values().removeIf(moved -> moved <= now - pool.maxWaitMillis());
            for (Waiter<Entry> waiter : queue.removeIf(w -> hasTimedOut(w.item(), now))) {
                replies.add(
                        new Reply(
                                waiter.item().applicant(),
                                new RouteResult.NoRoute(
                                        Problems.queueTimeout(
                                                pool.maxWaitMillis(),
                                                queue.retryAfterMillis(now)))));
            }
            schedulePoll();
        }
        sendReplies(replies);
        holders.forEach(Applicant::onOthersWaiting);
    }

    private static void sendReplies(List<Reply> replies) {
        replies.forEach(reply -> reply.applicant().onRouted(reply.result()));
    }
}
