package coop.sahkar.coordinator.gateway.generation;

import coop.sahkar.coordinator.GatewayPool;
import coop.sahkar.coordinator.accounts.Caller;
import coop.sahkar.coordinator.gateway.core.Problems;
import coop.sahkar.coordinator.gateway.core.RequestRules;
import coop.sahkar.coordinator.gateway.generation.AdmissionQueue.Flow;
import coop.sahkar.coordinator.gateway.generation.GenerationStateMachine.Action;
import coop.sahkar.coordinator.gateway.generation.GenerationStateMachine.Call;
import coop.sahkar.coordinator.gateway.generation.GenerationStateMachine.ClientAction;
import coop.sahkar.coordinator.gateway.generation.GenerationStateMachine.Event;
import coop.sahkar.coordinator.gateway.generation.GenerationStateMachine.HeadAction;
import coop.sahkar.coordinator.gateway.generation.GenerationStateMachine.Report;
import coop.sahkar.coordinator.gateway.generation.GenerationStateMachine.ResumePlan;
import coop.sahkar.coordinator.gateway.generation.GenerationStateMachine.RoutingAction;
import coop.sahkar.coordinator.gateway.prefix.PrefixReuse;
import coop.sahkar.coordinator.limits.Workload;
import coop.sahkar.coordinator.liveness.ShardStatus;
import coop.sahkar.coordinator.replay.ReplaySchedule;
import coop.sahkar.coordinator.replay.SuspectRouter;
import coop.sahkar.coordinator.routing.RepairQuery;
import coop.sahkar.coordinator.routing.RouteQuery;
import coop.sahkar.coordinator.routing.RouteResult;
import coop.sahkar.proto.KvTerms;
import coop.sahkar.proto.Problem;
import coop.sahkar.proto.RouteStage;
import coop.sahkar.proto.SealedTicket;
import coop.sahkar.proto.SessionId;
import coop.sahkar.proto.Ticket;
import coop.sahkar.proto.Wire;
import coop.sahkar.proto.v1.GenerateRequest;
import coop.sahkar.proto.v1.GenerationEvent;
import coop.sahkar.proto.v1.ResumePoint;
import coop.sahkar.proto.v1.RunRequest;
import io.grpc.Deadline;
import io.grpc.Status;
import io.grpc.SynchronizationContext;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Drives a {@link GenerationStateMachine} in the server: turns callbacks into its events, and
 * performs its actions with gRPC calls, timers and the coordinator's services.
 *
 * <p>All work is serialized in {@code syncContext}; timers, heads and the client only submit events
 * to it.
 */
public final class GenerationRun implements AdmissionController.Applicant {
    private static final Logger LOG = LoggerFactory.getLogger(GenerationRun.class);

    private static final long NEVER = Long.MIN_VALUE;

    private final GenerationRunner runner;
    private final GatewayPool pool;
    private final AdmissionController admission;
    private final GenerateRequest request;
    private final Caller caller;
    private final Workload workload;
    private final @Nullable Deadline deadline;
    private final GenerationListener listener;
    private final GenerationStateMachine machine;
    private final GenerationMeter meter;
    private final SynchronizationContext syncContext =
            new SynchronizationContext((_, error) -> onInternalError(error));

    /** The Unix time of the original request, which another coordinator may have received. */
    private final long requestedAtMillis;

    /** At most two: the calls to the current head and to its predecessor. */
    private final Map<Call, HeadCall> calls = new HashMap<>();

    private SynchronizationContext.@Nullable ScheduledHandle ticker;
    private volatile ConcurrencyLimiter.@Nullable Slot slot;
    private @Nullable PrefixReuse prefixReuse;
    private @Nullable SealedTicket signedTicket;
    private boolean guestsTookPart;

    /** Null unless this is a replay, or its response might get one. */
    private final @Nullable ResponseRecorder recorder;

    /** The query of the first route, until that is selected. */
    private @Nullable RouteQuery firstQuery;

    /** What the replay schedule has reserved because the route isolates a suspect. */
    private ReplaySchedule.@Nullable Charge reserved;

    private String reportKey = "";
    private int deliveredTokens;

    /** Whether the generation was paused or cut off, so that no head has measured all of it. */
    private boolean interrupted;

    private long firstRouteMillis = NEVER;
    private long firstTokenMillis = NEVER;
    private volatile long lastTokenMillis = NEVER;

    GenerationRun(
            GenerationRunner runner,
            GenerateRequest request,
            Caller caller,
            Workload workload,
            @Nullable Deadline deadline,
            long requestedAtMillis,
            GenerationListener listener) {
        this.runner = runner;
        this.pool = runner.pool();
        this.admission = runner.admission(caller);
        this.request = request;
        this.caller = caller;
        this.workload = workload;
        this.deadline = deadline;
        this.listener = listener;
        this.meter = new GenerationMeter(pool.usage(), caller.account(), request);
        ResumePoint point = request.getResume().getPoint();
        Ticket resumed = request.hasResume() ? pool.verifyTicket(point.getTicket()) : null;
        this.requestedAtMillis = resumed == null ? requestedAtMillis : point.getAskedAtMillis();
        this.recorder =
                isReplay() || runner.replayer().appliesTo(request)
                        ? new ResponseRecorder(pool)
                        : null;
        int estimate = runner.sizer().estimate(request);
        int tierLimit = caller.tier().contextTokens();
        this.machine =
                new GenerationStateMachine(
                        runner.timeouts(),
                        request,
                        tierLimit == 0 ? estimate : Math.min(estimate, tierLimit),
                        runner.contextLength(request.getModel(), caller),
                        resumed == null ? null : HiddenRoutes.reveal(pool, resumed),
                        now());
    }

    /** Starts the run, which first waits for a concurrency slot of its account. Call once. */
    void start() {
        syncContext.execute(() -> {
            listener.onBegin(this);
            scheduleTick(now());
            slot =
                    runner.concurrency()
                            .acquire(
                                    caller,
                                    workload,
                                    holder(() -> submit(new Event.Start()), this::fail));
        });
    }

    /** Only a response without a limit gives way to the other requests of its own account. */
    private ConcurrencyLimiter.Holder holder(Runnable onGranted, Consumer<Problem> onRefused) {
        return new ConcurrencyLimiter.Holder(
                _ -> onGranted.run(),
                onRefused,
                request.getMaxTokens() == 0 ? this::onOthersWaiting : () -> {});
    }

    /** Returns the 1-based position in the account's queue; 0 if not queued there. Thread-safe. */
    public int accountQueuePosition() {
        ConcurrencyLimiter.Slot current = slot;
        return current == null ? 0 : current.queuePosition();
    }

    /** Returns the 1-based position in the admission queue; 0 if not queued there. Thread-safe. */
    public int poolQueuePosition() {
        return admission.queuePosition(this);
    }

    /**
     * Returns how far the request's model has been loaded; empty unless it is loading. Thread-safe.
     */
    public OptionalInt loadPercent() {
        return pool.loadPercent(request.getModel());
    }

    /** Names the response for {@link Replayer#onReported}. Call it from {@code onBegin}. */
    public void setReportKey(String key) {
        reportKey = key;
    }

    @Nullable ResponseRecorder recorded() {
        return recorder;
    }

    private boolean isReplay() {
        return request.getSampling().getMargins();
    }

    /** Requests one event. Thread-safe. */
    public void requestNext() {
        submit(new Event.ClientReady());
    }

    /**
     * Cancels the run after a client disconnect: the head is stopped and no event follows.
     * Thread-safe.
     */
    public void cancel() {
        submit(new Event.ClientDisconnected());
    }

    /**
     * Ends the run because this coordinator is stopping. The client gets the problem, and the head
     * keeps running for a while so that another coordinator can resume. Thread-safe.
     */
    void abandon(Problem problem) {
        submit(new Event.Shutdown(problem));
    }

    /** Ends the run with a problem. Thread-safe. */
    void fail(Problem problem) {
        submit(new Event.Fail(problem, ""));
    }

    /** Ends the run as at a token limit, because the caller's quota is used up. Thread-safe. */
    public void finishAtQuota() {
        syncContext.execute(() -> {
            interrupted = true;
            handle(new Event.QuotaExhausted());
        });
    }

    @Override
    public void onRouted(RouteResult result) {
        syncContext.execute(() -> handle(new Event.Routed(withSuspectApart(result))));
    }

    private RouteResult withSuspectApart(RouteResult result) {
        RouteQuery query = firstQuery;
        firstQuery = null;
        if (query == null
                || recorder == null
                || machine.state() != GenerationStateMachine.State.QUEUED
                || !(result instanceof RouteResult.Found(var selected))) {
            return result;
        }
        Optional<SuspectRouter.Isolated> apart =
                runner.replayer().suspects().isolate(query, selected, size());
        reserved = apart.map(SuspectRouter.Isolated::reserved).orElse(null);
        return new RouteResult.Found(apart.map(SuspectRouter.Isolated::route).orElse(selected));
    }

    /** Uses no count of a head, which could make its responses too costly to replay. */
    private ReplaySchedule.Size size() {
        return new ReplaySchedule.Size(
                request.getModel(),
                RequestRules.estimatePromptTokens(request),
                prefixReuse == null ? 0 : prefixReuse.cachedShare(),
                deliveredTokens);
    }

    @Override
    public boolean hasFallback() {
        return request.getHasFallback();
    }

    @Override
    public void onOthersWaiting() {
        submit(new Event.OthersWaiting());
    }

    @Override
    public long lastProgressMillis() {
        return request.getMaxTokens() == 0 ? lastTokenMillis : NEVER;
    }

    /** All runs tick at the same instants, so that the timer's thread wakes once for them. */
    private void scheduleTick(long now) {
        int interval = runner.timeouts().tickMillis();
        ticker =
                syncContext.schedule(
                        this::tick,
                        interval - Math.floorMod(now, interval),
                        TimeUnit.MILLISECONDS,
                        runner.timer());
    }

    private void tick() {
        long now = now();
        scheduleTick(now);
        meter.tick(now);
        String silentHead = machine.silentHead(now);
        handle(
                new Event.Tick(
                        deadline != null && deadline.isExpired(),
                        silentHead != null && pool.routes().isGone(silentHead)));
    }

    /** Queues an event. Thread-safe. */
    private void submit(Event event) {
        syncContext.execute(() -> handle(event));
    }

    /** Handles an event at once. An action that throws does not prevent the cleanup after it. */
    private void handle(Event event) {
        for (Action action : machine.handle(event, now())) {
            try {
                switch (action) {
                    case RoutingAction routing -> performRouting(routing);
                    case HeadAction head -> performOnHead(head);
                    case ClientAction client -> sendToClient(client);
                    case Report report -> record(report);
                }
            } catch (RuntimeException error) {
                onInternalError(error);
            }
        }
    }

    private void onInternalError(Throwable error) {
        LOG.error("internal error in a generation", error);
        fail(Problems.gatewayFailed());
    }

    private void performRouting(RoutingAction action) {

        switch (action) {
            case RoutingAction.Enqueue(var query) -> {
                firstQuery = lookUpPrefix(query);
                admission.enqueue(this, Flow.of(caller, workload), firstQuery);
            }
            case RoutingAction.AdmitResumed(var query) ->
                    admission.admitResumed(this, Flow.of(caller, workload), query);
            case RoutingAction.Requeue(var query, var ifRefused) -> {
                if (!admission.requeue(this, withPrefix(query))) {
                    handle(ifRefused);
                }
            }
            case RoutingAction.AwaitCapacity(var query) -> {
                interrupted |= firstTokenMillis != NEVER;
                admission.awaitCapacity(this, runner.standbys().applyTo(query));
            }
            case RoutingAction.Yield(var query) -> giveWay(query);
            case RoutingAction.Select(var query) ->
                    handle(
                            new Event.Routed(
                                    AdmissionController.selectRoute(
                                            pool.routes(), lookUpPrefix(query))));
            case RoutingAction.Repair(var query, var reason) ->
                    repair(runner.standbys().applyTo(query), reason);
            case RoutingAction.FindSuccessor(var leaving, var query) ->
                    findSuccessor(leaving, query);
            case RoutingAction.ScheduleRetry(int delayMillis) -> scheduleRetry(delayMillis);
            case RoutingAction.Measure(int contextLength) -> {
                var _ =
                        runner.sizer()
                                .measure(request, contextLength)
                                .thenAccept(positions -> submit(new Event.Measured(positions)));
            }
            case RoutingAction.Release(var ticket) -> pool.routes().release(ticket);
        }
    }

    /** Frees the run's places, and passes its account's queue and the admission queue again. */
    private void giveWay(RouteQuery query) {
        interrupted = true;
        admission.release(this);
        Runnable resume =
                () -> {
                    if (machine.state() != GenerationStateMachine.State.DONE) {
                        admission.enqueuePaused(
                                this, Flow.of(caller, workload), runner.standbys().applyTo(query));
                    }
                };
        slot =
                Objects.requireNonNull(slot)
                        .requeue(holder(() -> syncContext.execute(resume), this::onResumeRefused));
    }

    private void onResumeRefused(Problem problem) {
        if (problem.kind() == Problem.Kind.RATE_LIMITED) {
            finishAtQuota();
        } else {
            fail(problem);
        }
    }

    /** Looks up the prefix cache for a new session, and applies the result to its route query. */
    private RouteQuery lookUpPrefix(RouteQuery query) {
        prefixReuse = runner.prefixReuse(caller, request);
        return runner.standbys().applyTo(withPrefix(query));
    }

    private RouteQuery withPrefix(RouteQuery query) {
        KvTerms terms =
                new KvTerms(
                        query.kv().expectedTokens(),
                        admission.runningCount(caller.account()) + 1,
                        prefixReuse == null ? 0 : prefixReuse.cachedSessions(),
                        caller.flex());
        return (prefixReuse == null ? query : prefixReuse.applyTo(query)).withKv(terms);
    }

    /** Without the prefix cache, a standby would keep nothing, so the successor starts at once. */
    private void findSuccessor(Call leaving, RepairQuery original) {
        if (cacheMillis() > 0
                && !runner.standbys()
                        .prepare(
                                standbyTarget(original.current()),
                                original.lost(),
                                original.engines())) {
            return;
        }
        RepairQuery query = runner.standbys().applyTo(original);
        if (pool.repairs().repair(query) instanceof RouteResult.Found(var route)) {
            logRepair(query, "head " + leaving.workerId() + " is leaving");
            handle(new Event.SuccessorFound(leaving, route));
        }
    }

    private StandbyHeads.Target standbyTarget(Ticket route) {
        return new StandbyHeads.Target(
                route,
                request,
                machine.checkpoint(),
                machine.sessionTokens(),
                requestedAtMillis,
                cacheMillis());
    }

    private int cacheMillis() {
        return prefixReuse == null ? 0 : prefixReuse.cacheMillis();
    }

    private void repair(RepairQuery query, String reason) {
        logRepair(query, reason);
        RouteResult result = pool.repairs().repair(query);
        if (result instanceof RouteResult.NoRoute(var problem, var _)) {
            pool.repairLog().onNoRoute(query.current().session(), query.epoch(), problem.message());
        }
        handle(new Event.Routed(result));
    }

    private void logRepair(RepairQuery query, String reason) {
        Ticket current = query.current();
        List<String> lost = query.lost().stream().sorted().toList();
        pool.repairLog()
                .onStarted(current.session(), current.modelId(), query.epoch(), lost, reason);
    }

    private void scheduleRetry(int delayMillis) {
        Runnable retry = () -> handle(new Event.RetryDue());
        if (delayMillis == 0) {
            syncContext.execute(retry);
        } else {
            syncContext.schedule(retry, delayMillis, TimeUnit.MILLISECONDS, runner.timer());
        }
    }

    private void performOnHead(HeadAction action) {
        switch (action) {
            case HeadAction.Open open -> open(open);
            case HeadAction.RequestEvent(var call) -> {
                if (machine.isOpen(call)) { // false if the call could not be started
                    headCall(call).requestNext();
                }
            }
            case HeadAction.Probe(var call, long timeoutMillis) ->
                    headCall(call)
                            .probe(
                                    LivenessProbe.timeoutMillis(
                                            timeoutMillis, admission.admittedCount()),
                                    runner.timer(),
                                    alive -> submit(new Event.Probed(call, alive)));
            case HeadAction.Cancel(var call, var reason) -> headCall(call).cancel(reason);
            case HeadAction.Detach(var call, var reason) -> headCall(call).abandon(reason);
            case HeadAction.EvictConnection(var call) -> runner.heads().evict(headCall(call));
        }
    }

    private HeadCall headCall(Call call) {
        return Objects.requireNonNull(calls.get(call));
    }

    private void open(HeadAction.Open open) {
        Ticket ticket = open.ticket().ticket();
        RouteStage stage = ticket.head();
        CallReceiver receiver = new CallReceiver(open.call());
        HeadCall call =
                new HeadCall(stage.workerId(), runner.address(stage), receiver, runner.time());
        calls.keySet().removeIf(earlier -> !machine.isOpen(earlier));
        calls.put(open.call(), call);
        signedTicket = open.ticket();
        firstRouteMillis = firstRouteMillis == NEVER ? now() : firstRouteMillis;
        if (prefixReuse != null) {
            prefixReuse.onRoute(ticket, now());
        }
        guestsTookPart |= hasGuests(ticket);
        meter.onRoute(ticket);
        recordRoute(ticket);
        runner.standbys().onRoute(ticket);
        RunRequest run =
                HeadRequests.run(
                        open.ticket(),
                        request,
                        open.checkpoint(),
                        requestedAtMillis,
                        cacheMillis());
        try {
            call.start(runner.heads().get(call.workerId(), call.endpoint()), run, deadline);
        } catch (IllegalArgumentException | IllegalStateException unreachable) {
            LOG.warn("cannot connect to head {} at {}", stage.workerId(), stage.endpoint());
            handle(receiver.closed(Status.UNAVAILABLE));
        }
    }

    private void recordRoute(Ticket ticket) {
        if (recorder != null) {
            recorder.onRoute(ticket, !machine.engine().equals(ShardStatus.Engine.NONE));
        }
    }

    /** Precedes the final event, so that the client can report the response at once. */
    private void offerForReplay(@Nullable GenerationEvent finalEvent) {
        if (reserved != null) {
            reserved.refund();
        }
        if (recorder != null && finalEvent != null) {
            recorder.onEvent(finalEvent);
        }
        boolean finished = finalEvent != null && finalEvent.hasFinished();
        if (isReplay() || (lastTokenMillis == NEVER && !finished)) {
            return;
        }
        Replayer replayer = runner.replayer();
        if (recorder == null) {
            replayer.schedule().onServed(size());
        } else {
            replayer.onEnded(
                    new Replayer.Response(caller, request, requestedAtMillis, size(), recorder),
                    reportKey);
        }
    }

    private boolean hasGuests(Ticket ticket) {
        return ticket.stages().stream()
                .map(RouteStage::workerId)
                .anyMatch(pool.standings()::isStranger);
    }

    private boolean isUnsignedRoute(GenerationEvent event) {
        Ticket current = machine.ticket();
        return event.hasRerouted()
                && (current == null
                        || !HeadEvents.isSigned(
                                event.getRerouted(), current, pool.usage()::ticketKey));
    }

    /** Turns the callbacks of one call into events. */
    private final class CallReceiver implements HeadCall.Receiver {
        private final Call call;

        CallReceiver(Call call) {
            this.call = call;
        }

        @Override
        public void onEvent(HeadCall source, GenerationEvent event) {
            syncContext.execute(() ->
                    handle(
                            isUnsignedRoute(event)
                                    ? new Event.UnsignedRoute(call)
                                    : new Event.Received(call, event)));
        }

        @Override
        public void onClose(HeadCall source, Status status) {
            submit(closed(status));
        }

        Event closed(Status status) {
            return new Event.CallClosed(
                    call,
                    Problems.fromStatus(status, call.workerId()),
                    status.getCode() == Status.Code.UNAVAILABLE);
        }
    }

    private void sendToClient(ClientAction action) {
        switch (action) {
            case ClientAction.Deliver(var event) -> deliver(event);
            case ClientAction.DeliverRoute(var event, var ticket, int firstEpoch) -> {
                ResumePoint point = resumePoint(ticket, firstEpoch);
                boolean guests = hasGuests(ticket);
                guestsTookPart |= guests;
                deliver(
                        event.hasStarted()
                                ? ResumePoints.addToStarted(
                                        event, point, guests, machine.engine(), pool.coordinators())
                                : ResumePoints.addToRerouted(
                                        event, point, guests, machine.engine()));
            }
            case ClientAction.NotifyWaiting(long millis, var session) ->
                    listener.onWaiting(millis, waitReason(session));
            case ClientAction.End(var finalEvent) -> {
                if (ticker != null) {
                    ticker.cancel();
                }
                runner.onRunEnded(this, caller, request.getModel());
                if (slot != null) {
                    slot.release();
                }
                offerForReplay(finalEvent);
                if (finalEvent == null) {
                    listener.onAbandoned();
                } else {
                    listener.onEvent(render(withOwnMeasurements(finalEvent)));
                }
            }
        }
    }

    private String waitReason(@Nullable SessionId session) {
        OptionalInt percent =
                machine.state() == GenerationStateMachine.State.QUEUED
                        ? loadPercent()
                        : OptionalInt.empty();
        if (percent.isPresent()) {
            return "loading the model, %d %%".formatted(percent.getAsInt());
        }
        String reason = session == null ? "" : pool.repairLog().noRouteReason(session);
        return reason.isEmpty() || runner.showsNames(caller)
                ? reason
                : "no other worker can take over yet";
    }

    /**
     * Renders an error for the caller, and adds whose machines are missing if the model is down.
     */
    private GenerationEvent render(GenerationEvent event) {
        if (!event.hasFailed()) {
            return event;
        }
        var problem = runner.render(event.getFailed().getProblem(), caller).toBuilder();
        if (Wire.fromWire(problem.build()).kind() == Problem.Kind.MODEL_INCOMPLETE
                && request.getServedByList().isEmpty()) {
            problem.setMessage(problem.getMessage() + runner.absences(caller));
        }
        return event.toBuilder()
                .setFailed(event.getFailed().toBuilder().setProblem(problem))
                .build();
    }

    /** The last head of an interrupted generation takes its own earlier work for a cache hit. */
    private GenerationEvent withOwnMeasurements(GenerationEvent event) {
        if (!interrupted || !event.hasFinished()) {
            return event;
        }
        GenerationEvent.Builder measured = event.toBuilder();
        double cachedShare = prefixReuse == null ? 0 : prefixReuse.cachedShare();
        measured.getFinishedBuilder()
                .setReusedTokens((int) (cachedShare * event.getFinished().getPromptTokens()))
                .setFirstTokenMicros(
                        TimeUnit.MILLISECONDS.toMicros(firstTokenMillis - firstRouteMillis))
                .setDecodeMicros(
                        TimeUnit.MILLISECONDS.toMicros(lastTokenMillis - firstTokenMillis));
        return measured.build();
    }

    private void deliver(GenerationEvent event) {
        if (event.hasDelta()) {
            lastTokenMillis = now();
            firstTokenMillis = firstTokenMillis == NEVER ? lastTokenMillis : firstTokenMillis;
        }
        if (prefixReuse != null) {
            prefixReuse.onEvent(event);
        }
        deliveredTokens += event.getDelta().getTokensCount();
        if (recorder != null) {
            recorder.onEvent(event);
        }
        listener.onEvent(event);
    }

    private @Nullable ResumePoint resumePoint(Ticket ticket, int firstEpoch) {
        if (signedTicket == null || signedTicket.ticket().epoch() != ticket.epoch()) {
            signedTicket = pool.signTicket(ticket); // the head has repaired the route
        }
        return signedTicket == null
                ? null
                : ResumePoints.of(
                        signedTicket, firstEpoch, requestedAtMillis, request.getAppliedDefaults());
    }

    private void record(Report report) {
        switch (report) {
            case Report.Accepted(var event, var ticket) -> {
                meter.onEvent(event, ticket, now());
                recordRoute(ticket);
            }
            case Report.Repaired(var session, int epoch) ->
                    pool.repairLog().onFinished(session, epoch);
            case Report.WorkerFailed(var workerId, var problem, var _) ->
                    LOG.info("worker {} failed a generation: {}", workerId, problem.kind());
            case Report.ModelFailed(var modelId, var cause) -> {
                if (!guestsTookPart) { // a guest's word must not take a model from everyone
                    pool.modelFailed(modelId, cause);
                }
            }
            case Report.Completed(var ticket, boolean hasTokens) -> {
                meter.onFinished(now());
                if (prefixReuse != null) {
                    prefixReuse.onFinished(ticket, now());
                }
                if (hasTokens) {
                    pool.modelResponded(ticket.modelId());
                }
            }
            case Report.Ending(var session, boolean failed) -> {
                if (session != null) {
                    pool.repairLog().onSessionEnded(session, !failed);
                    runner.standbys()
                            .onTurnEnded(
                                    session,
                                    () -> standbyTarget(Objects.requireNonNull(machine.ticket())));
                }
                meter.settle(prefixReuse == null ? 0 : prefixReuse.cachedShare());
                if (prefixReuse != null) {
                    prefixReuse.onEnded(machine.ticket(), ResumePlan.UNSEEN_REPAIRS, now());
                }
            }
        }
    }

    private long now() {
        return runner.time().monotonicMillis();
    }
}
