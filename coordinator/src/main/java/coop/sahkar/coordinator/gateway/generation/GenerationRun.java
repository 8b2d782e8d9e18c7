package coop.sahkar.coordinator.gateway.generation;

import coop.sahkar.coordinator.accounts.Caller;
import coop.sahkar.coordinator.gateway.core.GatewayTimeouts;
import coop.sahkar.coordinator.gateway.core.Problems;
import coop.sahkar.coordinator.gateway.prefix.PrefixReuse;
import coop.sahkar.coordinator.routing.RepairQuery;
import coop.sahkar.coordinator.routing.RouteOutlook;
import coop.sahkar.coordinator.routing.RouteQuery;
import coop.sahkar.coordinator.routing.RouteResult;
import coop.sahkar.proto.ComputeFaults;
import coop.sahkar.proto.ExtendedSampling;
import coop.sahkar.proto.Problem;
import coop.sahkar.proto.RouteStage;
import coop.sahkar.proto.SealedTicket;
import coop.sahkar.proto.Ticket;
import coop.sahkar.proto.Wire;
import coop.sahkar.proto.v1.GenerateRequest;
import coop.sahkar.proto.v1.GenerationEvent;
import coop.sahkar.proto.v1.RunRequest;
import io.grpc.Deadline;
import io.grpc.Status;
import io.grpc.SynchronizationContext;
import java.util.List;
import java.util.Objects;
import java.util.Set;
import java.util.TreeSet;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Runs one generation: the I/O shell around a {@link ResumePlan}.
 *
 * <p>All work is serialized in {@code syncContext}; timers, heads and the client only submit tasks
 * to it. An event is requested from the head only when the client requests one, so a slow client
 * applies backpressure and nothing is buffered here.
 */
public final class GenerationRun implements HeadCall.Receiver, AdmissionController.Applicant {
    private static final Logger LOG = LoggerFactory.getLogger(GenerationRun.class);

    private final GenerationRunner runner;
    private final GenerateRequest request;
    private final Caller caller;
    private final @Nullable Deadline deadline;
    private final GenerationListener listener;
    private final GatewayTimeouts timeouts;
    private ResumePlan plan;
    private final SynchronizationContext syncContext;
    private final GenerationMeter meter;
    private final HeadMonitor headMonitor = new HeadMonitor();
    private @Nullable PrefixReuse prefixReuse;
    private final CoordinatorFailover failover;

    private SynchronizationContext.@Nullable ScheduledHandle ticker;
    private @Nullable HeadCall head;
    private final HeadHandover handover = new HeadHandover();
    private int positions;
    private boolean mayResize;
    private boolean eventRequested;
    private boolean done;
    private long requestedAtMillis;
    private long lastEventMillis;
    private long deliveredAtMillis;

    GenerationRun(
            GenerationRunner runner,
            GenerateRequest request,
            Caller caller,
            @Nullable Deadline deadline,
            GenerationListener listener) {
        this.runner = runner;
        this.request = request;
        this.caller = caller;
        this.deadline = deadline;
        this.listener = listener;
        this.timeouts = runner.timeouts();
        this.meter = runner.newMeter(caller.account(), request);
        this.failover = new CoordinatorFailover(runner, request);
        this.plan = failover.createPlan(timeouts, now());
        int estimate = runner.sizer().estimate(request);
        int tierLimit = caller.tier().contextTokens();
        this.positions = tierLimit == 0 ? estimate : Math.min(estimate, tierLimit);
        this.mayResize = request.hasChat() && !request.hasResume();
        this.syncContext = new SynchronizationContext((_, error) -> onInternalError(error));
    }

    /** Starts the run. Call once. */
    void start() {
        syncContext.execute(() -> {
            deliveredAtMillis = now();
            listener.onBegin(this);
            int tickMillis = timeouts.tickMillis();
            ticker =
                    syncContext.scheduleWithFixedDelay(
                            this::tick,
                            tickMillis,
                            tickMillis,
                            TimeUnit.MILLISECONDS,
                            runner.timer());
            if (plan.ticket() == null) {
                prefixReuse = runner.prefixReuse(caller, request);
                runner.admission().enqueue(this, caller.account(), routeRequest(Set.of()));
            } else {
                runner.admission().admitResumed(this, caller.account(), routeRequest(Set.of()));
                reroute();
            }
        });
    }

    /** Requests one event. Thread-safe. */
    public void requestNext() {
        syncContext.execute(() -> {
            if (done || eventRequested) {
                return;
            }
            eventRequested = true;
            requestedAtMillis = now();
            if (head != null) {
                head.requestNext();
            }
        });
    }

    /**
     * Cancels the run after a client disconnect: the head is stopped and no event follows.
     * Thread-safe.
     */
    public void cancel() {
        syncContext.execute(() -> {
            if (!done) {
                plan.reportEnded(runner.repairLog(), true);
                stop("the client disconnected");
                listener.onAbandoned();
            }
        });
    }

    /**
     * Ends the run because this coordinator is stopping. The client gets the problem, and the head
     * keeps running for a while so that another coordinator can resume. Thread-safe.
     */
    void abandon(Problem problem) {
        syncContext.execute(() -> {
            HeadCall call = head;
            head = null;
            if (call != null) {
                call.abandon(problem.message());
            }
            end(Problems.failedEvent(problem, ""));
        });
    }

    /** Ends the run with a problem. Thread-safe. */
    void fail(Problem problem) {
        syncContext.execute(() -> end(Problems.failedEvent(problem, "")));
    }

    @Override
    public void onRouted(RouteResult result) {
        syncContext.execute(() -> {
            switch (result) {
                case RouteResult.Found(var route) when done ->
                        runner.routes().release(route.ticket().ticket());
                case RouteResult.Found(var route) -> callHead(route.ticket());
                case RouteResult.NoRoute(var problem, var _) ->
                        end(Problems.failedEvent(problem, ""));
            }
        });
    }

    /** Finds a route for a generation that is already admitted. */
    private void reroute() {
        if (done) {
            return;
        }
        switch (selectRoute()) {
            case RouteResult.Found(var route) -> callHead(route.ticket());
            case RouteResult.NoRoute(var problem, var prospect) ->
                    applyDecision(
                            plan.onNoRoute(problem, prospect == RouteOutlook.HEALING, now()), "");
        }
    }

    /** Selects a first route, or repairs the last one, whose surviving stages hold the session. */
    private RouteResult selectRoute() {
        Set<String> avoid = plan.workersToAvoid(now());
        Ticket previous = plan.ticket();
        if (previous == null) {
            return AdmissionController.selectRoute(runner.routes(), routeRequest(avoid));
        }
        int epoch = plan.nextEpoch();
        String reason =
                Objects.requireNonNullElse(
                        plan.computeFault(), "the head or its coordinator was lost");
        runner.repairLog()
                .onStarted(
                        previous.session(), previous.modelId(), epoch, List.copyOf(avoid), reason);
        RepairQuery.HeadPolicy headPolicy =
                plan.headFoundNoRoute()
                        ? RepairQuery.HeadPolicy.PREFER_REPLACE
                        : RepairQuery.HeadPolicy.MAY_REPLACE;
        return failover.repair(new RepairQuery(previous, avoid, epoch, headPolicy));
    }

    /** Builds the request for a first route. */
    private RouteQuery routeRequest(Set<String> avoid) {
        RouteQuery fresh =
                new RouteQuery(
                        request.getModel(),
                        positions,
                        avoid,
                        List.of(),
                        plan.session(),
                        plan.epoch(),
                        "",
                        ExtendedSampling.used(request.getSampling()));
        return prefixReuse == null ? fresh : prefixReuse.applyTo(fresh);
    }

    /**
     * Hands the session over from a head that is about to leave, which keeps working until then.
     * Without a successor, the head stays until it finishes or one appears.
     */
    private void replaceLeavingHead(HeadCall call) {
        Ticket previous = plan.ticket();
        long now = now();
        handover.onAttempt(now);
        if (previous == null) {
            return;
        }
        Set<String> avoid = new TreeSet<>(plan.workersToAvoid(now));
        avoid.add(call.workerId());
        int epoch = plan.nextEpoch();
        RepairQuery repairRequest =
                new RepairQuery(previous, avoid, epoch, RepairQuery.HeadPolicy.MAY_REPLACE);
        if (runner.repairs().repair(repairRequest) instanceof RouteResult.Found(var route)) {
            String reason = "head " + call.workerId() + " is leaving";
            runner.repairLog()
                    .onStarted(
                            previous.session(),
                            previous.modelId(),
                            epoch,
                            List.copyOf(avoid),
                            reason);
            handover.onReplaced(call);
            callHead(route.ticket());
        }
    }

    private void callHead(SealedTicket ticket) {
        releaseRoute();
        failover.onRoute(ticket);
        handover.onNewHead();
        plan.onRoute(ticket.ticket());
        if (prefixReuse != null) {
            prefixReuse.onRoute(ticket.ticket(), now());
        }
        meter.onRoute(ticket.ticket());
        RouteStage stage = ticket.ticket().head();
        HeadCall call = new HeadCall(stage.workerId(), runner.address(stage), this, runner.time());
        head = call;
        lastEventMillis = now();
        headMonitor.onNewHead(lastEventMillis);
        try {
            int cacheMillis = prefixReuse == null ? 0 : prefixReuse.cacheMillis();
            RunRequest run =
                    HeadRequests.run(
                            ticket, request, plan, failover.requestedAtMillis(), cacheMillis);
            call.start(runner.heads().get(call.workerId(), call.endpoint()), run, deadline);
        } catch (IllegalArgumentException | IllegalStateException unreachable) {
            LOG.warn("cannot connect to head {} at {}", stage.workerId(), stage.endpoint());
            onCallFailed(Status.UNAVAILABLE);
            return;
        }
        if (eventRequested) {
            call.requestNext();
        }
    }

    @Override
    public void onEvent(HeadCall call, GenerationEvent event) {
        syncContext.execute(() -> {
            if (head == call) {
                long now = now();
                headMonitor.onEvent(now - Math.max(lastEventMillis, requestedAtMillis), now);
                lastEventMillis = now;
                if (isUndersized(event)) {
                    resize();
                } else {
                    mayResize &= !event.hasStarted();
                    handleEvent(call, event);
                }
            }
        });
    }

    /** True if the estimate, and not the context or the workers' caches, limits this request. */
    private boolean isUndersized(GenerationEvent event) {
        Ticket ticket = plan.ticket();
        return mayResize
                && ticket != null
                && ticket.maxPositions() == positions
                && SessionSizer.exceeds(event, request, positions)
                && positions < runner.contextLength(request.getModel(), caller);
    }

    /** Starts over, once, in a session of the exact size. The client has received nothing yet. */
    private void resize() {
        mayResize = false;
        cancelHeadCall("its reservation was too small");
        releaseRoute();
        plan = failover.createPlan(timeouts, now());
        var _ =
                runner.sizer()
                        .measure(request, runner.contextLength(request.getModel(), caller))
                        .thenAccept(exact ->
                                syncContext.execute(() -> {
                                    positions = exact;
                                    prefixReuse = runner.prefixReuse(caller, request);
                                    reroute();
                                }));
    }

    private void handleEvent(HeadCall call, GenerationEvent event) {
        if (!event.hasStarted()) {
            handover.cancelOldHead("another head has taken over");
        }
        if (event.hasFailed()) {
            head = null;
            String reportedWorker = event.getFailed().getWorkerId();
            String worker = reportedWorker.isEmpty() ? call.workerId() : reportedWorker;
            Problem reported = Wire.fromWire(event.getFailed().getProblem());
            Problem problem = Problems.fromHead(reported, worker);
            if (event.getFailed().getNoSpare()) {
                applyDecision(plan.onHeadFoundNoRoute(problem, worker, now()), worker);
            } else {
                onWorkerFailed(problem, worker);
            }
        } else if (event.hasFinished()) {
            head = null;
            meter.onFinished(now());
            cacheSession();
            if (plan.hasTokens()) {
                runner.modelResponded(modelId());
            }
            end(event.toBuilder().setFinished(plan.finish(event.getFinished())).build());
        } else {
            ResumePlan.EventAction action = plan.onEvent(event);
            if (!(action instanceof ResumePlan.EventAction.Violation)) {
                meter.onEvent(event, plan.ticket(), now());
            }
            applyAction(call, event, action);
            if (event.hasLeaving() && head == call) {
                handover.onLeaving();
                replaceLeavingHead(call);
            }
            if (event.hasStarted() || event.hasRerouted()) {
                plan.reportRepaired(runner.repairLog());
            }
        }
    }

    /** Records where the session is cached, so that the chat's next turn can reuse it. */
    private void cacheSession() {
        Ticket ticket = plan.ticket();
        if (prefixReuse != null && ticket != null) {
            prefixReuse.onFinished(ticket, now());
        }
    }

    private void applyAction(
            HeadCall call, GenerationEvent reported, ResumePlan.EventAction action) {
        switch (action) {
            case ResumePlan.EventAction.Forward(var event) -> {
                if (prefixReuse != null) {
                    prefixReuse.onEvent(event);
                }
                deliver(event.hasStarted() ? failover.withResumePoint(event, plan) : event);
            }
            case ResumePlan.EventAction.Drop() -> {
                if (reported.hasStarted() || reported.hasRerouted()) {
                    deliver(failover.reroutedEvent(plan));
                } else {
                    call.requestNext();
                }
            }
            case ResumePlan.EventAction.Violation(var message) -> {
                String worker = call.workerId();
                cancelHeadCall("it violated the protocol");
                onWorkerFailed(
                        Problems.workerLost("Worker " + worker + " " + message + "."), worker);
            }
        }
    }

    private void deliver(GenerationEvent event) {
        eventRequested = false;
        deliveredAtMillis = now();
        listener.onEvent(event);
    }

    @Override
    public void onClose(HeadCall call, Status status) {
        syncContext.execute(() -> {
            if (head == call) {
                onCallFailed(status);
            }
        });
    }

    private void onCallFailed(Status status) {
        HeadCall call = head;
        head = null;
        if (call == null) {
            return;
        }
        handover.cancelOldHead("its successor was lost");
        if (status.getCode() == Status.Code.UNAVAILABLE) {
            runner.heads().evict(call.workerId(), call.endpoint());
        }
        onWorkerFailed(Problems.fromStatus(status, call.workerId()), call.workerId());
    }

    private void onWorkerFailed(Problem problem, String worker) {
        LOG.info("worker {} failed a generation: {}", worker, problem.kind());
        applyDecision(plan.onFailure(problem, worker, now()), worker);
    }

    private void applyDecision(ResumePlan.Decision decision, String worker) {
        switch (decision) {
            case ResumePlan.Decision.Retry(int delayMillis) -> {
                if (delayMillis == 0) {
                    syncContext.execute(this::reroute);
                } else {
                    syncContext.schedule(
                            this::reroute, delayMillis, TimeUnit.MILLISECONDS, runner.timer());
                }
            }
            case ResumePlan.Decision.GiveUp(var problem) -> {
                String cause = plan.computeFault();
                if (cause != null && ComputeFaults.matches(problem)) {
                    runner.modelFailed(modelId(), cause);
                }
                if (!tryRequeue(problem)) {
                    end(Problems.failedEvent(problem, worker));
                }
            }
        }
    }

    private String modelId() {
        return Objects.requireNonNull(plan.ticket()).modelId();
    }

    /**
     * Requeues the request instead of failing it if all workers were full and no token exists yet.
     */
    private boolean tryRequeue(Problem problem) {
        return problem.kind() == Problem.Kind.OVERLOADED
                && !plan.hasTokens()
                && runner.admission().requeue(this, routeRequest(Set.of()));
    }

    /** Enforces all timeouts; runs periodically. */
    private void tick() {
        long now = now();
        meter.tick(now);
        if (head != null && handover.isAttemptDue(now)) {
            replaceLeavingHead(head);
        }
        if (deadline != null && deadline.isExpired()) {
            end(Problems.failedEvent(Problems.deadlineExceeded(), ""));
        } else if (!eventRequested) {
            checkClientTimeout(now);
        } else {
            if (head != null) {
                checkHeadTimeout(head, now);
            }
            if (!done) {
                listener.onWaiting(now - requestedAtMillis, failover.waitReason(plan.ticket()));
            }
        }
    }

    private void checkClientTimeout(long now) {
        if (now - deliveredAtMillis > timeouts.slowClientMillis()) {
            end(Problems.failedEvent(Problems.slowClient(timeouts.slowClientMillis()), ""));
        }
    }

    private void checkHeadTimeout(HeadCall call, long now) {
        int timeoutMillis =
                plan.isPrefilling() ? timeouts.firstTokenMillis() : timeouts.nextTokenMillis();
        long silentMillis = now - Math.max(lastEventMillis, requestedAtMillis);
        String worker = call.workerId();
        if (silentMillis > timeouts.suspicionMillis() && runner.routes().isGone(worker)) {
            onHeadLost(call, "Worker %s has stopped reporting to the pool.");
        } else if (headMonitor.tryStartProbe(requestedAtMillis, now)) {
            probeHead(call);
        } else if (silentMillis > timeoutMillis) {
            cancelHeadCall("it timed out");
            onWorkerFailed(
                    Problems.workerLost(
                            "Worker %s sent nothing for %d s."
                                    .formatted(call.workerId(), Math.max(1, timeoutMillis / 1000))),
                    call.workerId());
        }
    }

    private void probeHead(HeadCall call) {
        call.probe(
                headMonitor.probeTimeoutMillis(),
                runner.timer(),
                alive ->
                        syncContext.execute(() -> {
                            if (head != call) {
                                return;
                            }
                            if (alive) {
                                headMonitor.onProbeSucceeded(now());
                                return;
                            }
                            headMonitor.onProbeFailed();
                            onHeadLost(call, "Worker %s did not answer.");
                        }));
    }

    private void onHeadLost(HeadCall call, String message) {
        runner.heads().evict(call.workerId(), call.endpoint());
        cancelHeadCall("it is unresponsive");
        onWorkerFailed(Problems.workerLost(message.formatted(call.workerId())), call.workerId());
    }

    private void end(GenerationEvent finalEvent) {
        if (!done) {
            plan.reportEnded(runner.repairLog(), finalEvent.hasFinished());
            stop("the generation ended");
            listener.onEvent(finalEvent);
        }
    }

    private void stop(String reason) {
        done = true;
        meter.settle();
        cancelHeadCall(reason);
        if (ticker != null) {
            ticker.cancel();
        }
        releaseRoute();
        runner.onRunEnded(this);
    }

    private void releaseRoute() {
        Ticket ticket = plan.ticket();
        if (ticket != null) {
            runner.routes().release(ticket);
        }
    }

    private void cancelHeadCall(String reason) {
        handover.cancelOldHead(reason);
        HeadCall call = head;
        head = null;
        if (call != null) {
            call.cancel(reason);
        }
    }

    private void onInternalError(Throwable error) {
        LOG.error("internal error in a generation", error);
        try {
            end(Problems.failedEvent(Problems.gatewayFailed(), ""));
        } catch (RuntimeException secondError) {
            LOG.error("could not report the error to the client", secondError);
        }
    }

    private long now() {
        return runner.time().monotonicMillis();
    }
}
