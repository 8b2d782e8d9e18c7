package coop.sahkar.deploy.lab.simulate;

import coop.sahkar.coordinator.gateway.core.GatewayTimeouts;
import coop.sahkar.coordinator.gateway.core.Problems;
import coop.sahkar.coordinator.gateway.generation.AdmissionController;
import coop.sahkar.coordinator.gateway.generation.GenerationStateMachine;
import coop.sahkar.coordinator.gateway.generation.GenerationStateMachine.Action;
import coop.sahkar.coordinator.gateway.generation.GenerationStateMachine.Call;
import coop.sahkar.coordinator.gateway.generation.GenerationStateMachine.Checkpoint;
import coop.sahkar.coordinator.gateway.generation.GenerationStateMachine.ClientAction;
import coop.sahkar.coordinator.gateway.generation.GenerationStateMachine.Event;
import coop.sahkar.coordinator.gateway.generation.GenerationStateMachine.HeadAction;
import coop.sahkar.coordinator.gateway.generation.GenerationStateMachine.Report;
import coop.sahkar.coordinator.gateway.generation.GenerationStateMachine.RoutingAction;
import coop.sahkar.coordinator.routing.RouteQuery;
import coop.sahkar.coordinator.routing.RouteResult;
import coop.sahkar.coordinator.routing.SignedRoute;
import coop.sahkar.coordinator.usage.UsageEvent;
import coop.sahkar.coordinator.usage.UsageMeter;
import coop.sahkar.proto.Problem;
import coop.sahkar.proto.RouteStage;
import coop.sahkar.proto.SealedTicket;
import coop.sahkar.proto.SessionId;
import coop.sahkar.proto.Ticket;
import coop.sahkar.proto.Wire;
import coop.sahkar.proto.v1.Finished;
import coop.sahkar.proto.v1.GenerateRequest;
import coop.sahkar.proto.v1.GenerationEvent;
import coop.sahkar.worker.draft.Drafter;
import coop.sahkar.worker.head.GenerationStart;
import coop.sahkar.worker.head.PromptImages;
import coop.sahkar.worker.prompt.TextAssembler;
import coop.sahkar.worker.stage.Sampling;
import coop.sahkar.worker.warmup.LetterVocabulary;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.SequencedMap;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;

/**
 * Drives the gateway's {@link GenerationStateMachine} in virtual time, and acts as its client,
 * which reads without delay. Under any fault, each token must match the unsplit model's output and
 * arrive exactly once.
 */
final class VirtualGeneration {
    private static final GatewayTimeouts TIMEOUTS = GatewayTimeouts.DEFAULT;
    private static final int ACCOUNTS = 20;

    private final World world;
    private final VirtualCoordinator gateway;
    private final VirtualRequest request;
    private final SignedRoute firstRoute;
    private final SessionId id;
    private final GenerationStateMachine machine;
    private final UsageMeter meter;

    /** At most two, the newest last: the calls to the current head and to its predecessor. */
    private final SequencedMap<Call, VirtualHeadCall> calls = new LinkedHashMap<>();

    private final List<Integer> received = new ArrayList<>();
    private long meteredPromptTokens;
    private long meteredOutputTokens;
    private boolean repairPending;
    private boolean wasRepaired;
    private long lastTokenMillis;
    private Runnable onFirstToken = () -> {};

    /** The simulator has no admission queue: a generation is created with its first route. */
    VirtualGeneration(
            World world,
            VirtualCoordinator gateway,
            VirtualRequest request,
            SignedRoute firstRoute) {
        this.world = world;
        this.gateway = gateway;
        this.request = request;
        this.firstRoute = firstRoute;
        this.id = firstRoute.ticket().ticket().session();
        this.machine =
                new GenerationStateMachine(
                        TIMEOUTS,
                        GenerateRequest.newBuilder()
                                .setModel(request.modelId())
                                .setMaxTokens(request.maxTokens())
                                .addAllServedBy(firstRoute.ticket().ticket().servedBy())
                                .build(),
                        request.positions(),
                        request.positions(),
                        null,
                        world.nowMillis());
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

    /** Runs the action after the client has received its first token. */
    void onFirstToken(Runnable action) {
        onFirstToken = action;
    }

    void start() {
        handle(new Event.Start());
        handle(new Event.ClientReady());
        tick();
    }

    private void tick() {
        if (machine.state() == GenerationStateMachine.State.DONE) {
            return;
        }
        meter.flushIfDue(world.nowMillis());
        String silentHead = machine.silentHead(world.nowMillis());
        handle(
                new Event.Tick(
                        false, silentHead != null && gateway.routeService().isGone(silentHead)));
        world.scheduler().after(TIMEOUTS.tickMillis(), this::tick);
    }

    void onEvent(Call call, GenerationEvent event) {
        handle(new Event.Received(call, event));
    }

    void onCallBroken(Call call) {
        Problem problem = Problems.workerLost("Worker " + call.workerId() + " was lost.");
        handle(new Event.CallClosed(call, problem, true));
    }

    /** Ends the generation because its gateway died; the head sees a cancelled call. */
    void onGatewayDied() {
        world.stats().recordFailure(Problem.Kind.NOT_LEADER);
        trace("lost its gateway");
        handle(new Event.ClientDisconnected());
    }

    /** Breaks the call if the dead worker was the head. */
    void onWorkerDied(VirtualWorker worker, boolean closesConnections, long detectionMillis) {
        Map.Entry<Call, VirtualHeadCall> head = calls.lastEntry();
        if (head != null && machine.isOpen(head.getKey()) && head.getValue().targets(worker)) {
            head.getValue().onWorkerDied(closesConnections, detectionMillis);
        }
    }

    private void handle(Event event) {
        for (Action action : machine.handle(event, world.nowMillis())) {
            switch (action) {
                case RoutingAction routing -> performRouting(routing);
                case HeadAction head -> performOnHead(head);
                case ClientAction client -> sendToClient(client);
                case Report report -> record(report);
            }
        }
    }

    private void performRouting(RoutingAction action) {
        switch (action) {
            case RoutingAction.Enqueue _ ->
                    handle(new Event.Routed(new RouteResult.Found(firstRoute)));
            case RoutingAction.Requeue(var query, var _) -> pollCapacity(query);
            case RoutingAction.AwaitCapacity(var query) -> {
                trace("waits for KV cache");
                pollCapacity(query);
            }
            case RoutingAction.Repair(var query, var _) ->
                    handle(new Event.Routed(gateway.repairs().repair(query)));
            case RoutingAction.FindSuccessor(var leaving, var query) -> {
                if (gateway.repairs().repair(query) instanceof RouteResult.Found(var route)) {
                    handle(new Event.SuccessorFound(leaving, route));
                }
            }
            case RoutingAction.ScheduleRetry(int delayMillis) ->
                    world.scheduler()
                            .after(Math.max(1, delayMillis), () -> handle(new Event.RetryDue()));
            case RoutingAction.Release(var ticket) -> gateway.routeService().release(ticket);
            case RoutingAction.Yield(var query) -> pollCapacity(query);
            case RoutingAction.AdmitResumed _, RoutingAction.Measure _, RoutingAction.Select _ ->
                    world.reportViolation(
                            "session %s is a new request of known size, but asks for %s"
                                    .formatted(id, action.getClass().getSimpleName()));
        }
    }

    /** Asks for a route at the admission queue's interval, until one has room. */
    private void pollCapacity(RouteQuery query) {
        world.scheduler()
                .after(
                        AdmissionController.POLL_MILLIS,
                        () -> {
                            if (machine.state() != GenerationStateMachine.State.QUEUED) {
                                return;
                            }
                            RouteResult result =
                                    AdmissionController.selectRoute(gateway.routeService(), query);
                            if (result instanceof RouteResult.NoRoute(var problem, var _)
                                    && problem.kind() == Problem.Kind.OVERLOADED) {
                                pollCapacity(query);
                            } else {
                                handle(new Event.Routed(result));
                            }
                        });
    }

    private void performOnHead(HeadAction action) {
        switch (action) {
            case HeadAction.Open(var call, var ticket, var checkpoint) ->
                    open(call, ticket, checkpoint);
            case HeadAction.RequestEvent(var call) -> {
                if (machine.isOpen(call)) { // false if the call could not be started
                    headCall(call).requestNext();
                }
            }
            case HeadAction.Probe(var call, long timeoutMillis) ->
                    headCall(call)
                            .probe(timeoutMillis, alive -> handle(new Event.Probed(call, alive)));
            case HeadAction.Cancel(var call, var _) -> headCall(call).cancel();
            case HeadAction.Detach(var call, var _) -> headCall(call).cancel();
            case HeadAction.EvictConnection _ -> {} // connections are not pooled
        }
    }

    private VirtualHeadCall headCall(Call call) {
        return Objects.requireNonNull(calls.get(call));
    }

    private void open(Call call, SealedTicket sealed, Checkpoint checkpoint) {
        world.owners().checkReceiver(call.workerId(), id);
        boolean resuming = call.number() > 1;
        repairPending |= resuming;
        wasRepaired |= resuming;
        meter.setRoute(sealed.ticket());
        trace((resuming ? "switches head: " : "starts on route ") + formatRoute(sealed.ticket()));
        calls.keySet().removeIf(earlier -> !machine.isOpen(earlier));
        VirtualWorker worker = world.worker(call.workerId());
        if (worker == null) {
            onCallBroken(call);
            return;
        }
        VirtualHeadCall headCall = new VirtualHeadCall(this, call, worker, sealed, world);
        calls.put(call, headCall);
        headCall.run(
                new GenerationStart(
                        sealed,
                        sampling(request.seed()),
                        request.prompt(),
                        checkpoint.committed().stream().mapToInt(Integer::intValue).toArray(),
                        checkpoint.committed().size(),
                        request.maxTokens(),
                        new TextAssembler(
                                new LetterVocabulary(), List.of(), checkpoint.deliveredBytes()),
                        headCall,
                        checkpoint.firstEpoch(),
                        world.scenario().prefixCacheMillis(),
                        new Drafter(),
                        PromptImages.none(),
                        false));
    }

    private static Sampling sampling(long seed) {
        return Sampling.builder().temperature(1).seed(seed).build();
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

    private void sendToClient(ClientAction action) {
        switch (action) {
            case ClientAction.Deliver(var event) -> {
                onTokensReceived(event.getDelta().getTokensList());
                handle(new Event.ClientReady());
            }
            case ClientAction.DeliverRoute _ -> handle(new Event.ClientReady());
            case ClientAction.NotifyWaiting _ -> {}
            case ClientAction.End(var finalEvent) -> onEnded(finalEvent);
        }
    }

    private void onTokensReceived(List<Integer> tokens) {
        if (tokens.isEmpty()) {
            return;
        }
        if (received.isEmpty()) {
            world.scheduler().after(0, onFirstToken);
        }
        received.addAll(tokens);
        world.stats().recordTokens(tokens.size());
        if (repairPending) {
            repairPending = false;
            world.stats().recordRepairPause(world.nowMillis() - lastTokenMillis);
        }
        lastTokenMillis = world.nowMillis();
    }

    private void onEnded(@Nullable GenerationEvent finalEvent) {
        world.workload().onEnded(this);
        if (finalEvent == null) {
            return;
        }
        if (finalEvent.hasFinished()) {
            onFinished(finalEvent.getFinished());
        } else {
            onFailed(Wire.fromWire(finalEvent.getFailed().getProblem()));
        }
    }

    private void onFinished(Finished finished) {
        if (!received.equals(request.expected())
                || finished.getCompletionTokens() != request.expected().size()) {
            world.reportViolation(
                    "session %s ends with %d tokens where the model gives %d"
                            .formatted(id, received.size(), request.expected().size()));
        }
        world.stats().recordFinished(wasRepaired);
        world.owners().onFinished(id, wasRepaired);
        trace("is finished");
        world.workload().onFinished(this, Objects.requireNonNull(machine.ticket()));
    }

    private void onFailed(Problem problem) {
        trace("gives up: " + problem.message());
        if (request.mustSucceed()) {
            world.reportViolation(
                    "session %s must succeed, but fails: %s".formatted(id, problem.message()));
        }
        world.stats().recordFailure(problem.kind());
    }

    private void record(Report report) {
        switch (report) {
            case Report.Accepted(var event, var ticket) -> {
                if (event.hasRerouted()) {
                    repairPending = true;
                    wasRepaired = true;
                    meter.setRoute(ticket);
                } else if (event.hasDelta()) {
                    meter.onTokens(event.getDelta().getTokensCount(), world.nowMillis());
                }
            }
            case Report.WorkerFailed(var workerId, var problem, boolean violatedProtocol) -> {
                trace("lost a worker: " + problem.message());
                world.invariants().checkDeclaredLost(world, workerId, problem.message());
                if (violatedProtocol) {
                    world.reportViolation("session %s: %s".formatted(id, problem.message()));
                }
            }
            case Report.Completed _ -> meter.onPromptProcessed(world.nowMillis());
            case Report.Ending _ -> settleUsage();
            case Report.Repaired _, Report.ModelFailed _ -> {} // only shown in the pool's status
        }
    }

    /** Checks that each token was metered once, and the prompt too unless there was no output. */
    private void settleUsage() {
        meter.flush();
        int tokens = received.size();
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
        Ticket ticket = machine.ticket();
        return ticket == null
                ? List.of()
                : ticket.stages().stream().map(RouteStage::workerId).toList();
    }
}
