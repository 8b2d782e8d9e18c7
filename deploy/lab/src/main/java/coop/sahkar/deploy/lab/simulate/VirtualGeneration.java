package coop.sahkar.deploy.lab.simulate;

import coop.sahkar.coordinator.gateway.core.GatewayTimeouts;
import coop.sahkar.coordinator.gateway.core.Problems;
import coop.sahkar.coordinator.gateway.generation.HeadMonitor;
import coop.sahkar.coordinator.gateway.generation.ResumePlan;
import coop.sahkar.coordinator.routing.RepairQuery;
import coop.sahkar.coordinator.routing.RouteOutlook;
import coop.sahkar.coordinator.routing.RouteResult;
import coop.sahkar.coordinator.usage.UsageEvent;
import coop.sahkar.coordinator.usage.UsageMeter;
import coop.sahkar.proto.Problem;
import coop.sahkar.proto.RouteStage;
import coop.sahkar.proto.SealedTicket;
import coop.sahkar.proto.SessionId;
import coop.sahkar.proto.Ticket;
import coop.sahkar.proto.Wire;
import coop.sahkar.proto.v1.GenerationEvent;
import coop.sahkar.worker.head.GenerationStart;
import coop.sahkar.worker.prompt.TextAssembler;
import coop.sahkar.worker.stage.Sampling;
import coop.sahkar.worker.warmup.LetterVocabulary;
import java.util.List;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;

/**
 * One generation as its gateway sees it, running the production failover rules in virtual time.
 * Under any fault, each token must match the unsplit model's output and arrive exactly once.
 */
final class VirtualGeneration {
    private static final long TICK_MILLIS = 100;
    private static final long MIGRATION_RETRY_MILLIS = 500;
    private static final int ACCOUNTS = 20;

    private final World world;
    private final VirtualCoordinator gateway;
    private final VirtualRequest request;
    private final GatewayTimeouts timeouts = GatewayTimeouts.DEFAULT;
    private final ResumePlan plan = new ResumePlan(timeouts);
    private final HeadMonitor headMonitor = new HeadMonitor();
    private final SessionId id;
    private final UsageMeter meter;
    private long meteredPromptTokens;
    private long meteredOutputTokens;
    private @Nullable VirtualHeadCall head;
    private @Nullable VirtualHeadCall previousHead;
    private boolean headDraining;
    private long lastMigrationAttemptMillis;
    private boolean done;
    private boolean repairPending;
    private boolean wasRepaired;
    private long lastEventMillis;
    private long lastTokenMillis;

    VirtualGeneration(
            World world, VirtualCoordinator gateway, VirtualRequest request, SealedTicket first) {
        this.world = world;
        this.gateway = gateway;
        this.request = request;
        this.id = first.ticket().session();
        this.meter =
                new UsageMeter(
                        "asker" + request.seed() % ACCOUNTS,
                        request.prompt().length,
                        this::onUsage);
        this.lastTokenMillis = world.nowMillis();
    }

    private void onUsage(UsageEvent use) {
        meteredPromptTokens += use.promptTokens();
        meteredOutputTokens += use.completionTokens();
        gateway.usagePoster().record(use);
    }

    VirtualCoordinator gateway() {
        return gateway;
    }

    VirtualRequest request() {
        return request;
    }

    SessionId id() {
        return id;
    }

    void start(SealedTicket first) {
        connect(first);
        tick();
    }

    private void connect(SealedTicket sealed) {
        releaseRoute();
        headDraining = false;
        Ticket ticket = sealed.ticket();
        boolean resuming = plan.ticket() != null;
        repairPending |= resuming;
        wasRepaired |= resuming;
        plan.onRoute(ticket);
        meter.setRoute(ticket, true);
        trace((resuming ? "switches head: " : "starts on route ") + formatRoute(ticket));
        lastEventMillis = world.nowMillis();
        headMonitor.onNewHead(lastEventMillis);
        VirtualWorker worker = world.worker(ticket.head().workerId());
        if (worker == null) {
            head = null;
            cancelPreviousHead();
            onFailure(
                    Problems.workerLost("Worker " + ticket.head().workerId() + " is not found."),
                    "");
            return;
        }
        VirtualHeadCall call = new VirtualHeadCall(this, worker, sealed, world);
        head = call;
        int[] committed = plan.committed().stream().mapToInt(Integer::intValue).toArray();
        call.run(
                new GenerationStart(
                        sealed,
                        sampling(request.seed()),
                        request.prompt(),
                        committed,
                        request.maxTokens(),
                        new TextAssembler(new LetterVocabulary(), List.of(), plan.deliveredBytes()),
                        call,
                        plan.firstEpoch(),
                        VirtualWorkload.PREFIX_CACHE_MILLIS));
    }

    private static Sampling sampling(long seed) {
        return new Sampling(1, 0, 1, 0, 1, 1, 0, 0, -1, new TreeMap<>(), seed);
    }

    /** Checks the tokens that a head has committed against the expected output. */
    void checkCommitted(String workerId, int position, int[] tokens) {
        int first = position - request.prompt().length;
        for (int i = 0; i < tokens.length; i++) {
            int index = first + i;
            boolean correct =
                    index >= 0
                            && index < request.expected().size()
                            && request.expected().get(index) == tokens[i];
            if (!correct) {
                world.reportViolation(
                        "worker %s commits token %d of session %s as %d, where the model gives %s"
                                .formatted(
                                        workerId,
                                        index,
                                        id,
                                        tokens[i],
                                        index >= 0 && index < request.expected().size()
                                                ? request.expected().get(index)
                                                : "none"));
            }
        }
    }

    void onEvent(VirtualHeadCall call, GenerationEvent event) {
        if (head != call || done) {
            return;
        }
        long now = world.nowMillis();
        headMonitor.onEvent(now - lastEventMillis, now);
        lastEventMillis = now;
        if (!event.hasStarted()) {
            cancelPreviousHead();
        }
        if (event.hasFailed()) {
            head = null;
            onHeadFailed(call, event);
        } else if (event.hasFinished()) {
            head = null;
            onFinished(event);
        } else {
            applyEvent(call, event);
        }
    }

    private void applyEvent(VirtualHeadCall call, GenerationEvent event) {
        if (event.hasRerouted()) {
            repairPending = true;
            wasRepaired = true;
        }
        if (plan.onEvent(event) instanceof ResumePlan.EventAction.Violation(String message)) {
            world.reportViolation(
                    "session %s: worker %s %s".formatted(id, call.workerId(), message));
        }
        Ticket ticket = plan.ticket();
        if (event.hasRerouted() && ticket != null) {
            meter.setRoute(ticket, true);
        }
        if (event.hasLeaving()) {
            headDraining = true;
            migrateHead(call);
        }
        if (event.hasDelta() && event.getDelta().getTokensCount() > 0) {
            meter.onTokens(event.getDelta().getTokensCount(), world.nowMillis());
            world.stats().recordTokens(event.getDelta().getTokensCount());
            if (repairPending) {
                repairPending = false;
                world.stats().recordRepairPause(world.nowMillis() - lastTokenMillis);
            }
            lastTokenMillis = world.nowMillis();
        }
    }

    private void onFinished(GenerationEvent event) {
        if (!plan.committed().equals(request.expected())
                || plan.finish(event.getFinished()).getCompletionTokens()
                        != request.expected().size()) {
            world.reportViolation(
                    "session %s ends with %d tokens where the model gives %d"
                            .formatted(id, plan.committed().size(), request.expected().size()));
        }
        meter.onPromptProcessed(world.nowMillis());
        world.stats().recordFinished(wasRepaired);
        trace("is finished");
        Ticket route = plan.ticket();
        end();
        if (route != null) {
            world.workload().onFinished(this, route);
        }
    }

    private void onHeadFailed(VirtualHeadCall call, GenerationEvent event) {
        String blamed = event.getFailed().getWorkerId();
        String worker = blamed.isEmpty() ? call.workerId() : blamed;
        Problem problem = Problems.fromHead(Wire.fromWire(event.getFailed().getProblem()), worker);
        if (event.getFailed().getNoSpare()) {
            retryOrGiveUp(plan.onHeadFoundNoRoute(problem, worker, world.nowMillis()));
        } else {
            onFailure(problem, worker);
        }
    }

    /** Moves the session from a draining head to another head, if one is available. */
    private void migrateHead(VirtualHeadCall call) {
        lastMigrationAttemptMillis = world.nowMillis();
        Ticket current = plan.ticket();
        if (current == null) {
            return;
        }
        Set<String> avoid = new TreeSet<>(plan.workersToAvoid(world.nowMillis()));
        avoid.add(call.workerId());
        RepairQuery repairRequest =
                new RepairQuery(
                        current, avoid, plan.nextEpoch(), RepairQuery.HeadPolicy.MAY_REPLACE);
        if (gateway.repairs().repair(repairRequest) instanceof RouteResult.Found(var route)) {
            cancelPreviousHead();
            previousHead = call;
            connect(route.ticket());
        }
    }

    /** Cancels the call to the draining head, once another head has taken over or none will. */
    private void cancelPreviousHead() {
        VirtualHeadCall call = previousHead;
        previousHead = null;
        if (call != null) {
            call.cancel();
        }
    }

    void onCallBroken(VirtualHeadCall call) {
        if (head == call && !done) {
            head = null;
            cancelPreviousHead();
            onFailure(
                    Problems.workerLost("Worker " + call.workerId() + " was lost."),
                    call.workerId());
        }
    }

    private void onFailure(Problem problem, String worker) {
        retryOrGiveUp(plan.onFailure(problem, worker, world.nowMillis()));
    }

    private void retryOrGiveUp(ResumePlan.Decision next) {
        switch (next) {
            case ResumePlan.Decision.Retry(int pause) ->
                    world.scheduler().after(Math.max(1, pause), this::requestRoute);
            case ResumePlan.Decision.GiveUp(Problem problem) -> giveUp(problem);
        }
    }

    private void requestRoute() {
        Ticket current = plan.ticket();
        if (done || current == null) {
            return;
        }
        Set<String> avoid = plan.workersToAvoid(world.nowMillis());
        RepairQuery.HeadPolicy headPolicy =
                plan.headFoundNoRoute()
                        ? RepairQuery.HeadPolicy.PREFER_REPLACE
                        : RepairQuery.HeadPolicy.MAY_REPLACE;
        RepairQuery repairRequest = new RepairQuery(current, avoid, plan.nextEpoch(), headPolicy);
        switch (gateway.repairs().repair(repairRequest)) {
            case RouteResult.Found(var route) -> connect(route.ticket());
            case RouteResult.NoRoute(Problem problem, RouteOutlook prospect) ->
                    retryOrGiveUp(
                            plan.onNoRoute(
                                    problem, prospect == RouteOutlook.HEALING, world.nowMillis()));
        }
    }

    /** Periodic check of the timeouts, so that no generation hangs. */
    private void tick() {
        if (done) {
            return;
        }
        if (head != null
                && headDraining
                && lastMigrationAttemptMillis + MIGRATION_RETRY_MILLIS <= world.nowMillis()) {
            migrateHead(head);
        }
        if (head != null) {
            checkHead(head, world.nowMillis());
        }
        meter.flushIfDue(world.nowMillis());
        world.scheduler().after(TICK_MILLIS, this::tick);
    }

    private void checkHead(VirtualHeadCall call, long now) {
        int timeoutMillis =
                plan.isPrefilling() ? timeouts.firstTokenMillis() : timeouts.nextTokenMillis();
        long silentMillis = now - lastEventMillis;
        if (silentMillis > timeouts.suspicionMillis()
                && gateway.routeService().isGone(call.workerId())) {
            onHeadLost(call, "lost its lease");
        } else if (headMonitor.tryStartProbe(lastEventMillis, now)) {
            call.probe(headMonitor.probeTimeoutMillis(), alive -> onProbeResult(call, alive));
        } else if (silentMillis > timeoutMillis) {
            onHeadLost(call, "timed out");
        }
    }

    private void onProbeResult(VirtualHeadCall call, boolean alive) {
        if (head != call || done) {
            return;
        }
        if (alive) {
            headMonitor.onProbeSucceeded(world.nowMillis());
        } else {
            headMonitor.onProbeFailed();
            onHeadLost(call, "did not answer a probe");
        }
    }

    private void onHeadLost(VirtualHeadCall call, String reason) {
        trace("lost its head: " + call.workerId() + " " + reason);
        head = null;
        cancelPreviousHead();
        call.cancel();
        onFailure(
                Problems.workerLost("Worker " + call.workerId() + " " + reason + "."),
                call.workerId());
    }

    /** Ends the generation because its gateway died; the head sees a cancelled call. */
    void onGatewayDied() {
        world.stats().recordFailure(Problem.Kind.NOT_LEADER);
        trace("lost its gateway");
        end();
    }

    /** Breaks the call if the dead worker was the head. */
    void onWorkerDied(VirtualWorker worker, boolean closesConnections, long detectionMillis) {
        VirtualHeadCall call = head;
        if (call != null && call.targets(worker)) {
            call.onWorkerDied(closesConnections, detectionMillis);
        }
    }

    private void giveUp(Problem problem) {
        trace("gives up: " + problem.message());
        if (request.mustSucceed()) {
            world.reportViolation(
                    "the world has healed, and session %s fails: %s"
                            .formatted(id, problem.message()));
        }
        world.stats().recordFailure(problem.kind());
        end();
    }

    private void end() {
        done = true;
        settleUsage();
        cancelPreviousHead();
        VirtualHeadCall call = head;
        head = null;
        if (call != null) {
            call.cancel();
        }
        releaseRoute();
        world.workload().onEnded(this);
    }

    /** Checks that each token was metered once, and the prompt too unless there was no output. */
    private void settleUsage() {
        meter.flush();
        int tokens = plan.committed().size();
        boolean correct =
                meteredOutputTokens == tokens
                        && (meteredPromptTokens == request.prompt().length
                                || (tokens == 0 && meteredPromptTokens == 0));
        if (!correct) {
            world.reportViolation(
                    "session %s has %d tokens, but %d output and %d prompt tokens were metered"
                            .formatted(id, tokens, meteredOutputTokens, meteredPromptTokens));
        }
    }

    private void releaseRoute() {
        Ticket ticket = plan.ticket();
        if (ticket != null) {
            gateway.routeService().release(ticket);
        }
    }

    void trace(String message) {
        world.trace().logSession("session " + Long.toHexString(id.low()), message);
    }

    static String formatRoute(Ticket ticket) {
        return ticket.stages().stream().map(RouteStage::workerId).collect(Collectors.joining(" → "))
                + " (epoch "
                + ticket.epoch()
                + ")";
    }

    /** The workers of the newest route known to the gateway. */
    List<String> workers() {
        Ticket ticket = plan.ticket();
        return ticket == null
                ? List.of()
                : ticket.stages().stream().map(RouteStage::workerId).toList();
    }
}
