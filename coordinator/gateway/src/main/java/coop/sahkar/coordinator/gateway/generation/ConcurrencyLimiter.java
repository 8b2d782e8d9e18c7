package coop.sahkar.coordinator.gateway.generation;

import com.google.common.collect.ConcurrentHashMultiset;
import com.google.common.collect.Multiset;
import coop.sahkar.coordinator.GatewayPool;
import coop.sahkar.coordinator.accounts.Caller;
import coop.sahkar.coordinator.gateway.core.GatewayLimits;
import coop.sahkar.coordinator.gateway.core.InvalidRequestException;
import coop.sahkar.coordinator.gateway.core.LimitProblems;
import coop.sahkar.coordinator.gateway.core.Problems;
import coop.sahkar.coordinator.gateway.generation.AdmissionQueue.Flow;
import coop.sahkar.coordinator.gateway.generation.AdmissionQueue.Waiter;
import coop.sahkar.coordinator.limits.AccountLimiter;
import coop.sahkar.coordinator.limits.Budget;
import coop.sahkar.coordinator.limits.Limit;
import coop.sahkar.coordinator.limits.LimitDecision;
import coop.sahkar.coordinator.limits.QuotaRequest;
import coop.sahkar.coordinator.limits.Settlement;
import coop.sahkar.coordinator.limits.Workload;
import coop.sahkar.governance.Tier;
import coop.sahkar.proto.Problem;
import io.grpc.SynchronizationContext;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeSet;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Consumer;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Queues the runs that exceed their account's concurrency limit. Each account has its own bounded
 * queue, so its backlog takes no place in the {@link AdmissionController}'s, which comes next.
 * There is no timeout, because a run waits only for runs of its own account. Those are notified,
 * and may give way.
 *
 * <p>A generation needs one of its tier's slots, which the {@link AccountLimiter} counts for the
 * whole pool. Slots are requested when one is released here, and also periodically, because other
 * coordinators release slots too. They are leases, so those of a lost coordinator soon expire.
 * Embeddings have a separate queue and a fixed number of slots, which each coordinator counts. A
 * third queue holds the requests that {@linkplain #awaitQuota wait for a limit per minute}.
 *
 * <p>Thread-safe: all state is confined to {@code syncContext}, in which the callbacks also run.
 */
public final class ConcurrencyLimiter {
    private static final long RENEW_MILLIS = QuotaRequest.SLOT_LEASE_MILLIS / 3;
    private static final LimitDecision UNCOUNTED_GRANT =
            new LimitDecision.Granted(Budget.NONE, Budget.NONE);
    private static final Logger LOG = LoggerFactory.getLogger(ConcurrencyLimiter.class);

    private final GatewayPool pool;
    private final ScheduledExecutorService timer;
    private final SynchronizationContext syncContext =
            new SynchronizationContext(
                    (_, error) -> LOG.error("internal error in an account's queue", error));
    private final Map<Owner, Backlog> backlogs = new LinkedHashMap<>();
    private final AtomicInteger queued = new AtomicInteger();

    /** The account of each request that waits for a limit per minute; thread-safe. */
    private final Multiset<String> awaitingQuota = ConcurrentHashMultiset.create();

    private int queuedOfMembers;
    private boolean pollScheduled;
    private boolean closed;

    /** What a queue waits for. */
    private enum Resource {
        GENERATION_SLOT,
        EMBEDDING_SLOT,
        MINUTE_QUOTA
    }

    private record Owner(String account, Resource resource) {}

    /**
     * A run's callbacks.
     *
     * @param onDecided receives the grant; for a quota, also the refusal by a daily limit
     * @param onOthersWaiting runs periodically while the run has a slot for which others wait
     */
    record Holder(
            Consumer<LimitDecision> onDecided,
            Consumer<Problem> onRefused,
            Runnable onOthersWaiting) {}

    /** One account's claims to one resource at this coordinator. */
    private static final class Backlog {
        private final AdmissionQueue<Slot> queue = new AdmissionQueue<>(_ -> 1);

        /** The queue's slots in arrival order. */
        private final Set<Slot> waiting = new LinkedHashSet<>();

        private final Set<Slot> held = new LinkedHashSet<>();

        /** The workloads that were refused a slot in the current pass over the queue. */
        private final Set<String> fullLanes = new TreeSet<>();

        private boolean inPass;
        private boolean needsPass;
    }

    /** A run's claim to a slot, first queued and then held. */
    final class Slot {
        private final Owner owner;
        private final Caller caller;
        private final Tier tier;
        private final QuotaRequest quota;
        private final Holder holder;

        /** Whether its response has begun, so that a full queue must not reject it. */
        private final boolean resumes;

        private CompletableFuture<?> renewal = CompletableFuture.completedFuture(null);
        private long renewedMillis;
        private volatile int queuePosition;

        private Slot(Caller caller, Workload workload, Holder holder, boolean resumes) {
            this(
                    caller,
                    workload == Workload.EMBEDDING
                            ? Resource.EMBEDDING_SLOT
                            : Resource.GENERATION_SLOT,
                    QuotaRequest.forSlot(UUID.randomUUID().toString(), caller.account(), workload),
                    holder,
                    resumes);
        }

        private Slot(
                Caller caller,
                Resource resource,
                QuotaRequest quota,
                Holder holder,
                boolean resumes) {
            this.owner = new Owner(caller.account(), resource);
            this.caller = caller;
            this.tier = caller.tier();
            this.quota = quota;
            this.holder = holder;
            this.resumes = resumes;
        }

        /** Returns the 1-based position of a generation at the last poll; 0 if not queued. */
        int queuePosition() {
            return queuePosition;
        }

        /** Leaves the queue, or frees the slot. */
        void release() {
            if (isLimited()) {
                syncContext.execute(() -> onReleased(this));
            }
        }

        /** Frees the slot, and asks for another one after the runs that wait now. */
        Slot requeue(Holder resumed) {
            release();
            return acquire(new Slot(caller, quota.workload(), resumed, true));
        }

        private boolean isLimited() {
            return owner.resource() != Resource.GENERATION_SLOT
                    || (tier.concurrentSessions() > 0 && quota.workload() != Workload.FLEX);
        }
    }

    ConcurrencyLimiter(GatewayPool pool, ScheduledExecutorService timer) {
        this.pool = pool;
        this.timer = timer;
    }

    /**
     * Asks for a slot, which is granted or refused immediately or later. The caller must release
     * the result when its run ends.
     */
    Slot acquire(Caller caller, Workload workload, Holder holder) {
        return acquire(new Slot(caller, workload, holder, false));
    }

    private Slot acquire(Slot slot) {
        if (slot.isLimited()) {
            syncContext.execute(() -> enqueue(slot, Flow.of(slot.caller, slot.quota.workload())));
        } else {
            slot.holder.onDecided().accept(UNCOUNTED_GRANT);
        }
        return slot;
    }

    /**
     * Acquires a request's quota once the limits per minute allow it, after the account's earlier
     * requests. The result fails with an {@link InvalidRequestException} if the queue is full.
     * Cancel it to leave the queue.
     */
    public CompletableFuture<LimitDecision> awaitQuota(Caller caller, QuotaRequest quota) {
        CompletableFuture<LimitDecision> result = new CompletableFuture<>();
        Holder holder =
                new Holder(
                        decision -> {
                            if (!result.complete(decision)
                                    && decision instanceof LimitDecision.Granted) {
                                giveBack(quota);
                            }
                        },
                        problem ->
                                result.completeExceptionally(new InvalidRequestException(problem)),
                        () -> {});
        awaitingQuota.add(caller.account());
        Slot slot = acquire(new Slot(caller, Resource.MINUTE_QUOTA, quota, holder, false));
        var _ =
                result.whenComplete((_, _) -> {
                    awaitingQuota.remove(caller.account());
                    slot.release();
                });
        return result;
    }

    /** True if requests of the account wait for a limit per minute, so that a new one must too. */
    public boolean isAwaitingQuota(String account) {
        return awaitingQuota.contains(account);
    }

    int queuedCount() {
        return queued.get();
    }

    /** Rejects all queued runs, and all later ones. */
    void close() {
        syncContext.execute(() -> {
            closed = true;
            for (Backlog backlog : backlogs.values()) {
                List.copyOf(backlog.waiting)
                        .forEach(slot -> refuse(backlog, slot, Problems.coordinatorStopping()));
            }
        });
    }

    private void enqueue(Slot slot, Flow flow) {
        if (closed) {
            slot.holder.onRefused().accept(Problems.coordinatorStopping());
            return;
        }
        Backlog backlog = backlogs.computeIfAbsent(slot.owner, _ -> new Backlog());
        backlog.queue.add(new Waiter<>(slot, flow, flow.workload().name(), now()));
        backlog.waiting.add(slot);
        queued.incrementAndGet();
        queuedOfMembers += slot.caller.isVouched() ? 1 : 0;
        startPass(backlog);
        schedulePoll();
    }

    private void onReleased(Slot slot) {
        Backlog backlog = backlogs.get(slot.owner);
        if (backlog == null) {
            return;
        }
        if (backlog.held.remove(slot)) {
            settle(slot);
            startPass(backlog);
        } else {
            dequeue(backlog, slot);
        }
    }

    /** Requests slots in queue order, one at a time, until each workload has been refused. */
    private void startPass(Backlog backlog) {
        backlog.needsPass = backlog.inPass;
        if (!backlog.inPass) {
            backlog.inPass = true;
            backlog.fullLanes.clear();
            requestNext(backlog);
        }
    }

    private void requestNext(Backlog backlog) {
        Waiter<Slot> next = backlog.queue.next(backlog.fullLanes).orElse(null);
        if (next == null) {
            backlog.inPass = false;
            if (backlog.needsPass) {
                startPass(backlog);
            }
            return;
        }
        var _ =
                request(backlog, next.item())
                        .thenAccept(decision ->
                                syncContext.execute(() -> {
                                    onDecision(backlog, next, decision);
                                    requestNext(backlog);
                                }));
    }

    private CompletableFuture<LimitDecision> request(Backlog backlog, Slot slot) {
        if (slot.owner.resource() != Resource.EMBEDDING_SLOT) {
            return limiter().acquire(slot.quota);
        }
        return CompletableFuture.completedFuture(
                backlog.held.size() < GatewayLimits.MAX_RUNNING_EMBEDDINGS
                        ? UNCOUNTED_GRANT
                        : new LimitDecision.Refused(
                                Limit.CONCURRENT_SESSIONS, 0, Budget.NONE, Budget.NONE));
    }

    private void onDecision(Backlog backlog, Waiter<Slot> waiter, LimitDecision decision) {
        Slot slot = waiter.item();
        switch (decision) {
            case LimitDecision.Granted _ when !backlog.waiting.contains(slot) -> settle(slot);
            case LimitDecision.Granted _ -> decide(backlog, waiter, decision);
            case LimitDecision.Refused _ when !backlog.waiting.contains(slot) -> {}
            case LimitDecision.Refused refused
                    when refused.limit().isDaily()
                            && slot.owner.resource() == Resource.MINUTE_QUOTA ->
                    decide(backlog, waiter, decision);
            case LimitDecision.Refused refused when refused.limit() == Limit.TOKENS_PER_DAY ->
                    refuse(backlog, slot, LimitProblems.rateLimited(pool, slot.caller, refused));
            case LimitDecision.Refused _ -> {
                backlog.fullLanes.add(waiter.lane());
                refuseOverflow(backlog, slot);
            }
        }
    }

    /** Ends a wait. A quota is not held here, since the request's permit settles it. */
    private void decide(Backlog backlog, Waiter<Slot> waiter, LimitDecision decision) {
        Slot slot = waiter.item();
        backlog.queue.markServed(waiter, now());
        dequeue(backlog, slot);
        if (slot.owner.resource() != Resource.MINUTE_QUOTA) {
            backlog.held.add(slot);
            slot.renewedMillis = now();
        }
        slot.holder.onDecided().accept(decision);
    }

    /**
     * Rejects the newest runs of the blocked run's workload, as far as they exceed the bounds.
     * Guests' runs do not count against a member's.
     */
    private void refuseOverflow(Backlog backlog, Slot blocked) {
        boolean embeddings = blocked.quota.workload() == Workload.EMBEDDING;
        int maxWaiting =
                embeddings ? GatewayLimits.MAX_WAITING_EMBEDDINGS : pool.maxWaitingGenerations();
        List<Slot> lane =
                backlog.waiting.stream()
                        .filter(slot ->
                                !slot.resumes && slot.quota.workload() == blocked.quota.workload())
                        .toList();
        int overflow =
                Math.max(
                        lane.size() - maxWaiting,
                        (blocked.caller.isVouched() ? queuedOfMembers : queued.get())
                                - GatewayLimits.MAX_WAITING_IN_ACCOUNT_QUEUES);
        for (Slot slot : lane.reversed().subList(0, Math.clamp(overflow, 0, lane.size()))) {
            String limit =
                    switch (slot.owner.resource()) {
                        case EMBEDDING_SLOT ->
                                GatewayLimits.MAX_RUNNING_EMBEDDINGS + " concurrent embeddings";
                        case GENERATION_SLOT ->
                                "%d concurrent requests for tier '%s'"
                                        .formatted(
                                                slot.tier.concurrentSessions(), slot.tier.name());
                        case MINUTE_QUOTA ->
                                "requests or tokens per minute for tier '%s'"
                                        .formatted(slot.tier.name());
                    };
            int retryMillis = backlog.queue.retryAfterMillis(now());
            refuse(
                    backlog,
                    slot,
                    LimitProblems.accountQueueFull(pool, slot.caller, limit, retryMillis));
        }
    }

    private void refuse(Backlog backlog, Slot slot, Problem problem) {
        dequeue(backlog, slot);
        slot.holder.onRefused().accept(problem);
    }

    private void dequeue(Backlog backlog, Slot slot) {
        if (backlog.waiting.remove(slot)) {
            backlog.queue.removeIf(waiter -> waiter.item().equals(slot));
            queued.decrementAndGet();
            queuedOfMembers -= slot.caller.isVouched() ? 1 : 0;
            slot.queuePosition = 0;
        }
    }

    /** Waits for a renewal in flight, which would otherwise take the slot again. */
    private void settle(Slot slot) {
        if (slot.owner.resource() != Resource.EMBEDDING_SLOT) {
            var _ = slot.renewal.thenRun(() -> giveBack(slot.quota));
        }
    }

    private void giveBack(QuotaRequest quota) {
        limiter().settle(new Settlement(quota.id(), quota.account(), false, 0));
    }

    private void schedulePoll() {
        if (!pollScheduled && !closed && !backlogs.isEmpty()) {
            pollScheduled = true;
            syncContext.schedule(
                    this::poll, AdmissionController.POLL_MILLIS, TimeUnit.MILLISECONDS, timer);
        }
    }

    private void poll() {
        pollScheduled = false;
        backlogs.values().removeIf(b -> !b.inPass && b.waiting.isEmpty() && b.held.isEmpty());
        backlogs.forEach((owner, backlog) -> {
            if (owner.resource() == Resource.MINUTE_QUOTA) {
                startPass(backlog);
            } else if (owner.resource() == Resource.GENERATION_SLOT) {
                backlog.held.forEach(this::renewIfDue);
                for (Slot slot : backlog.waiting) {
                    slot.queuePosition = backlog.queue.position(w -> w.item().equals(slot));
                }
                if (!backlog.waiting.isEmpty()) {
                    backlog.held.forEach(slot -> slot.holder.onOthersWaiting().run());
                }
                startPass(backlog);
            }
        });
        schedulePoll();
    }

    /**
     * A renewal also tells a new leader about the slot. The run continues even if it is refused.
     */
    private void renewIfDue(Slot slot) {
        if (slot.renewal.isDone() && now() - slot.renewedMillis >= RENEW_MILLIS) {
            slot.renewedMillis = now();
            slot.renewal = limiter().acquire(slot.quota);
        }
    }

    private AccountLimiter limiter() {
        return pool.accessControl().allowances();
    }

    private long now() {
        return pool.time().monotonicMillis();
    }
}
