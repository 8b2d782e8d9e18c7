package coop.sahkar.coordinator.gateway.generation;

import coop.sahkar.coordinator.gateway.core.GatewayLimits;
import coop.sahkar.coordinator.gateway.core.GatewayTimeouts;
import coop.sahkar.coordinator.gateway.core.Problems;
import coop.sahkar.coordinator.gateway.core.RequestRules;
import coop.sahkar.coordinator.liveness.ShardStatus;
import coop.sahkar.coordinator.routing.EngineCriteria;
import coop.sahkar.coordinator.routing.PreferredStage;
import coop.sahkar.coordinator.routing.RepairQuery;
import coop.sahkar.coordinator.routing.RouteOutlook;
import coop.sahkar.coordinator.routing.RouteQuery;
import coop.sahkar.coordinator.routing.RouteResult;
import coop.sahkar.coordinator.routing.SignedRoute;
import coop.sahkar.proto.Capability;
import coop.sahkar.proto.ComputeFaults;
import coop.sahkar.proto.KvTerms;
import coop.sahkar.proto.Limits;
import coop.sahkar.proto.MarkedText;
import coop.sahkar.proto.Problem;
import coop.sahkar.proto.ReasoningPhase;
import coop.sahkar.proto.SealedTicket;
import coop.sahkar.proto.SessionId;
import coop.sahkar.proto.Ticket;
import coop.sahkar.proto.Wire;
import coop.sahkar.proto.v1.Delta;
import coop.sahkar.proto.v1.FinishReason;
import coop.sahkar.proto.v1.Finished;
import coop.sahkar.proto.v1.GenerateRequest;
import coop.sahkar.proto.v1.GenerationEvent;
import coop.sahkar.proto.v1.GenerationFailed;
import coop.sahkar.proto.v1.Heartbeat;
import coop.sahkar.proto.v1.ProblemCode;
import coop.sahkar.proto.v1.Rerouted;
import coop.sahkar.proto.v1.Resume;
import java.nio.charset.StandardCharsets;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Objects;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import org.jspecify.annotations.Nullable;

/**
 * One generation at the gateway, from admission to its final event, across any number of heads.
 *
 * <p>{@link #handle} takes an {@link Event} and the time, and returns {@link Action}s. The class
 * has no threads, clock or I/O, and is confined to one thread. The server ({@link GenerationRun})
 * and the simulator both drive it: they perform the actions in order, report the results as events,
 * and send a {@link Event.Tick} every {@link GatewayTimeouts#tickMillis()}.
 *
 * <p>The {@linkplain State states} and transitions; any other transition throws:
 *
 * <pre>
 * from          to            when
 * NEW           QUEUED        a new request starts
 *               ROUTING       a request resumes a generation that another coordinator admitted
 * QUEUED        STREAMING     the request is admitted with a route
 *               BACKOFF       a worker was lost while the generation was preempted
 * ROUTING       STREAMING     a route is found
 *               BACKOFF       there is no route, but one may appear in time
 *               QUEUED        all workers are full, or the model has been unloaded
 * STREAMING     HEAD_LEAVING  the head announces that it is leaving
 *               BACKOFF       a worker fails, times out, declines or violates the protocol
 *               QUEUED        workers keep reporting that they are full and no token exists yet,
 *                             a stage preempts the generation, it outgrows its ticket, or its
 *                             time slice has ended while others wait
 *               MEASURING     the head's first event shows that the session is too small
 * HEAD_LEAVING  STREAMING     a successor is found
 *               (others)      as from STREAMING
 * BACKOFF       ROUTING       the delay has elapsed
 * MEASURING     ROUTING       the prompt's exact size is known
 * (any)         DONE          the head finishes, retries are exhausted, admission is refused, the
 *                             deadline passes, the client disconnects or stops reading, the
 *                             caller's quota is used up, or the coordinator stops
 * </pre>
 *
 * <p>An event is requested from the head only when the client requests one, so a slow client
 * applies backpressure and nothing is buffered here. A head's silence therefore counts only while
 * the client is waiting. Events of a call that has been replaced are ignored, and each new head
 * resumes after the tokens delivered so far, so the client receives every token exactly once.
 *
 * <p>A generation without {@code max_tokens} runs to the end of the context. Its first ticket
 * covers only one time slice, so that workers with small KV caches can serve it and replace lost
 * ones. Near the end of a ticket, it resumes with a longer one.
 *
 * <p>An external engine may decline a request. The generation then leaves that engine out, without
 * counting a failure. If an engine's context has shortened the ticket, the generation moves to a
 * longer route near its end.
 *
 * <p>The head alone judges whether its route is alive, and sends heartbeats while it is. The
 * gateway only detects a dead head: one that misses a probe, loses its lease, or sends no event.
 *
 * <p>{@link ResumePlan} holds the progress and the retry policy, and {@link HeadMonitor} decides
 * when a silent head is probed.
 */
public final class GenerationStateMachine {
    /** The interval between attempts to find a successor for a head that is leaving. */
    static final int SUCCESSOR_RETRY_MILLIS = 500;

    /** A ticket is replaced this many positions early, so that its head is still running then. */
    static final int TICKET_MARGIN = 128;

    /** The states of a generation; the class comment lists the transitions. */
    public enum State {
        /** Not started; waiting in the account's own queue if that is at its concurrency limit. */
        NEW,
        /** Waiting in the admission queue. */
        QUEUED,
        /** Admitted, and waiting for the result of route selection. */
        ROUTING,
        /** A head is running the generation. */
        STREAMING,
        /** The head keeps running the generation while a successor is sought and prepared. */
        HEAD_LEAVING,
        /** Waiting before the next routing attempt. */
        BACKOFF,
        /** Waiting for the prompt's token count, to start over in a session of the exact size. */
        MEASURING,
        /** Ended; all resources are released. */
        DONE;

        private boolean mayBecome(State next) {
            boolean hasHead = this == STREAMING || this == HEAD_LEAVING;
            return switch (next) {
                case NEW -> false;
                case QUEUED -> this == NEW || this == ROUTING || hasHead;
                case ROUTING -> this == NEW || this == BACKOFF || this == MEASURING;
                case STREAMING -> this == QUEUED || this == ROUTING || this == HEAD_LEAVING;
                case HEAD_LEAVING, MEASURING -> hasHead;
                case BACKOFF -> this == QUEUED || this == ROUTING || hasHead;
                case DONE -> this != DONE;
            };
        }
    }

    /** Identifies one call to a head; the number is unique within a generation. */
    public record Call(int number, String workerId) {}

    /**
     * The progress after which a head resumes.
     *
     * @param committed the tokens after the prompt that earlier heads generated
     * @param deliveredBytes the UTF-8 bytes of text that the client has received
     * @param firstEpoch the epoch of this request's first route
     */
    public record Checkpoint(List<Integer> committed, long deliveredBytes, int firstEpoch) {
        public Checkpoint {
            committed = List.copyOf(committed);
        }
    }

    /** An input of the machine. */
    public sealed interface Event {
        /** Starts the generation; sent once. */
        record Start() implements Event {}

        /** The client requests one event. */
        record ClientReady() implements Event {}

        /** The client has disconnected; it receives no final event. */
        record ClientDisconnected() implements Event {}

        /**
         * Ends the generation with a problem.
         *
         * @param workerId the worker to blame; empty for none
         */
        record Fail(Problem problem, String workerId) implements Event {}

        /** The caller's quota is used up, so the generation ends as at a token limit. */
        record QuotaExhausted() implements Event {}

        /** Other requests wait for capacity that this generation holds. */
        record OthersWaiting() implements Event {}

        /** This coordinator is stopping. The head keeps running, so that another can resume. */
        record Shutdown(Problem problem) implements Event {}

        /** The result of admission, of route selection or of a repair. */
        record Routed(RouteResult result) implements Event {}

        /** A route was found that replaces the head of the given call. */
        record SuccessorFound(Call leaving, SignedRoute route) implements Event {}

        /** The delay of a {@link RoutingAction.ScheduleRetry} has elapsed. */
        record RetryDue() implements Event {}

        /** The exact number of positions that the prompt and the completion need. */
        record Measured(int positions) implements Event {}

        /** A head sent an event. */
        record Received(Call call, GenerationEvent event) implements Event {}

        /** A head switched to a route that no coordinator signed. */
        record UnsignedRoute(Call call) implements Event {}

        /**
         * A call was closed, or could not be started.
         *
         * @param problem the failure to assume unless the head has sent its final event
         * @param unreachable whether the connection failed
         */
        record CallClosed(Call call, Problem problem, boolean unreachable) implements Event {}

        /** The result of a {@link HeadAction.Probe}. */
        record Probed(Call call, boolean alive) implements Event {}

        /**
         * The periodic check of all timeouts.
         *
         * @param headGone whether the {@linkplain GenerationStateMachine#silentHead silent head}
         *     has left the pool or lost its lease
         */
        record Tick(boolean deadlineExpired, boolean headGone) implements Event {}
    }

    /** An output of the machine, for the driver to perform. */
    public sealed interface Action {}

    /** Obtains or releases a route. */
    public sealed interface RoutingAction extends Action {
        /** Join the admission queue; the result is {@link Event.Routed}. */
        record Enqueue(RouteQuery query) implements RoutingAction {}

        /** Count the generation as admitted, without queuing. */
        record AdmitResumed(RouteQuery query) implements RoutingAction {}

        /** Rejoin the admission queue; the result is {@link Event.Routed} or {@code ifRefused}. */
        record Requeue(RouteQuery query, Event.Fail ifRefused) implements RoutingAction {}

        /**
         * Rejoin the admission queue after a preemption, without a timeout; the result is {@link
         * Event.Routed}.
         */
        record AwaitCapacity(RouteQuery query) implements RoutingAction {}

        /** Like {@link AwaitCapacity}, but after the requests that are waiting now. */
        record Yield(RouteQuery query) implements RoutingAction {}

        /** Select the first route of a session; the result is {@link Event.Routed}. */
        record Select(RouteQuery query) implements RoutingAction {}

        /** Select a route that replaces a failed one; the result is {@link Event.Routed}. */
        record Repair(RepairQuery query, String reason) implements RoutingAction {}

        /** Look for another head; send {@link Event.SuccessorFound} if one is ready. */
        record FindSuccessor(Call leaving, RepairQuery query) implements RoutingAction {}

        /** Send {@link Event.RetryDue} after a delay, which may be 0. */
        record ScheduleRetry(int delayMillis) implements RoutingAction {}

        /** Count the prompt's tokens; the result is {@link Event.Measured}. */
        record Measure(int contextLength) implements RoutingAction {}

        /** Release the capacity reserved for a route. */
        record Release(Ticket ticket) implements RoutingAction {}
    }

    /** Controls a call to a head. */
    public sealed interface HeadAction extends Action {
        /** Start a call; the results are {@link Event.Received} and {@link Event.CallClosed}. */
        record Open(Call call, SealedTicket ticket, Checkpoint checkpoint) implements HeadAction {}

        /** Request one event from the head. */
        record RequestEvent(Call call) implements HeadAction {}

        /** Check that the head is alive; the result is {@link Event.Probed}. */
        record Probe(Call call, long timeoutMillis) implements HeadAction {}

        /** Cancel the call and stop the generation at the head. */
        record Cancel(Call call, String reason) implements HeadAction {}

        /** Cancel the call, but leave the generation running at the head. */
        record Detach(Call call, String reason) implements HeadAction {}

        /** Discard the call's connection, so that the next call to this worker reconnects. */
        record EvictConnection(Call call) implements HeadAction {}
    }

    /** Sends something to the client. */
    public sealed interface ClientAction extends Action {
        /** Deliver the event that the client requested. */
        record Deliver(GenerationEvent event) implements ClientAction {}

        /** Deliver a {@code started} or {@code rerouted} event, with a resume point added. */
        record DeliverRoute(GenerationEvent event, Ticket ticket, int firstEpoch)
                implements ClientAction {}

        /** Report for how long a requested event has been outstanding. */
        record NotifyWaiting(long millis, @Nullable SessionId session) implements ClientAction {}

        /**
         * Leave admission and end the response.
         *
         * @param finalEvent null if the client has disconnected
         */
        record End(@Nullable GenerationEvent finalEvent) implements ClientAction {}
    }

    /** A fact for metering, the prefix cache, the pool's status or the log. */
    public sealed interface Report extends Action {
        /** A head's non-final event passed validation; {@code ticket} is the route after it. */
        record Accepted(GenerationEvent event, Ticket ticket) implements Report {}

        /** The session runs on a route that replaced an earlier one. */
        record Repaired(SessionId session, int epoch) implements Report {}

        /** A worker failed the generation, which may continue elsewhere. */
        record WorkerFailed(String workerId, Problem problem, boolean violatedProtocol)
                implements Report {}

        /** The model hit a compute fault on every route that was tried. */
        record ModelFailed(String modelId, String cause) implements Report {}

        /** The head finished the generation on this route. */
        record Completed(Ticket ticket, boolean hasTokens) implements Report {}

        /**
         * The generation is ending, so its usage is final.
         *
         * @param session null if it never had a route
         * @param failed whether it ends with a problem
         */
        record Ending(@Nullable SessionId session, boolean failed) implements Report {}
    }

    private final GatewayTimeouts timeouts;
    private final GenerateRequest request;
    private final int contextLength;
    private final HeadMonitor headMonitor = new HeadMonitor();

    /** If a handler throws, the actions that it emitted are returned with the next event's. */
    private final List<Action> actions = new ArrayList<>();

    private State state = State.NEW;
    private ResumePlan plan;
    private int positions;
    private boolean mayResize;
    private int callCount;

    /** False once the workers have granted a shorter ticket than was asked for. */
    private boolean mayGrow;

    /** The latest route's {@link SignedRoute#positions}; 0 before the first. */
    private int routePositions;

    /** The external engine of the latest route, if any. */
    private ShardStatus.Engine engine = ShardStatus.Engine.NONE;

    private final Set<String> decliningWorkers = new TreeSet<>();

    /** Why an engine last declined the request; the client gets it if no other route exists. */
    private @Nullable Problem declined;

    /** The tokens delivered since the generation was admitted, or last gave way to others. */
    private int sliceTokens;

    private long sliceStartMillis;
    private long sliceFirstTokenMillis;

    /** The current call; set in STREAMING and HEAD_LEAVING only. */
    private @Nullable Call head;

    /**
     * The call to a leaving head, or with an outgrown ticket; open until the next makes progress.
     */
    private @Nullable Call predecessor;

    /** The current head's latest heartbeat that had a position; null after any other event. */
    private @Nullable Heartbeat lastPosition;

    private boolean clientWaiting;
    private long pausedAtMillis;
    private long nowMillis;
    private long clientReadyMillis;
    private long lastDeliveryMillis;
    private long lastEventMillis;
    private long lastSuccessorSearchMillis;

    /**
     * Creates a machine in the state NEW.
     *
     * @param positions the estimated size of the prompt and the completion
     * @param contextLength the maximum size of a session for this caller
     * @param resumedTicket the verified ticket of the request's resume point; null if it has none
     */
    public GenerationStateMachine(
            GatewayTimeouts timeouts,
            GenerateRequest request,
            int positions,
            int contextLength,
            @Nullable Ticket resumedTicket,
            long nowMillis) {
        this.timeouts = timeouts;
        this.request = request;
        this.positions = positions;
        this.contextLength = contextLength;
        this.mayGrow = request.getMaxTokens() == 0;
        this.mayResize = request.hasChat() && !request.hasResume();
        this.plan =
                resumedTicket == null
                        ? new ResumePlan(timeouts)
                        : ResumePlan.resuming(
                                timeouts, request.getResume(), resumedTicket, nowMillis);
    }

    public State state() {
        return state;
    }

    /** The ticket of the latest route; null before the first. */
    public @Nullable Ticket ticket() {
        return plan.ticket();
    }

    /** The external engine of the latest route, if any. */
    ShardStatus.Engine engine() {
        return engine;
    }

    /** The progress after which another head would resume now. */
    Checkpoint checkpoint() {
        return new Checkpoint(plan.committed(), plan.deliveredBytes(), plan.firstEpoch());
    }

    /** The length of the prompt and the committed tokens, once a head has counted the prompt. */
    int sessionTokens() {
        return plan.sessionTokens(0);
    }

    /** True if later actions may still refer to this call. */
    public boolean isOpen(Call call) {
        return call.equals(head) || call.equals(predecessor);
    }

    /**
     * Returns the head's worker id if the head has been silent for so long that the next {@link
     * Event.Tick} must say whether the pool has lost it; otherwise null.
     */
    public @Nullable String silentHead(long atMillis) {
        return head != null && clientWaiting && silenceMillis(atMillis) > timeouts.suspicionMillis()
                ? head.workerId()
                : null;
    }

    /**
     * Applies an event and returns the actions to perform, in order.
     *
     * @param atMillis the time on a monotonic clock
     * @throws IllegalStateException if the event is illegal in the current state
     */
    public List<Action> handle(Event event, long atMillis) {
        nowMillis = atMillis;
        if (state != State.DONE) {
            apply(event);
        } else if (event instanceof Event.Routed(RouteResult.Found(var route))) {
            emit(new RoutingAction.Release(route.ticket().ticket()));
        } else if (event instanceof Event.SuccessorFound(var _, var route)) {
            emit(new RoutingAction.Release(route.ticket().ticket()));
        }
        List<Action> result = List.copyOf(actions);
        actions.clear();
        return result;
    }

    private void apply(Event event) {
        switch (event) {
            case Event.Start() -> onStart();
            case Event.ClientReady() -> onClientReady();
            case Event.ClientDisconnected() -> end(null);
            case Event.Fail(var problem, var workerId) -> fail(problem, workerId);
            case Event.QuotaExhausted() ->
                    finish(
                            Finished.newBuilder()
                                    .setReason(FinishReason.FINISH_REASON_LENGTH)
                                    .build());
            case Event.OthersWaiting() -> onOthersWaiting();
            case Event.Shutdown(var problem) -> onShutdown(problem);
            case Event.Routed(RouteResult.Found(var route)) -> openCall(route);
            case Event.Routed(RouteResult.NoRoute noRoute) -> onNoRoute(noRoute);
            case Event.SuccessorFound(var leaving, var route) -> onSuccessorFound(leaving, route);
            case Event.RetryDue() -> findRoute();
            case Event.Measured(int exactPositions) -> {
                positions = exactPositions;
                findRoute();
            }
            case Event.Received(var call, var received) -> onReceived(call, received);
            case Event.UnsignedRoute(var call) -> {
                if (call.equals(head)) {
                    onViolation(call, "switched to a route that no coordinator signed");
                }
            }
            case Event.CallClosed closed -> onCallClosed(closed);
            case Event.Probed(var call, boolean alive) -> onProbed(call, alive);
            case Event.Tick tick -> onTick(tick);
        }
    }

    private void transitionTo(State next) {
        if (!state.mayBecome(next)) {
            throw new IllegalStateException("illegal transition from " + state + " to " + next);
        }
        state = next;
    }

    private void emit(Action action) {
        actions.add(action);
    }

    private Ticket currentTicket() {
        return Objects.requireNonNull(plan.ticket());
    }

    // Admission and routing

    private void onStart() {
        lastDeliveryMillis = nowMillis;
        if (plan.ticket() == null) {
            transitionTo(State.QUEUED);
            emit(new RoutingAction.Enqueue(routeQuery(Set.of())));
        } else {
            emit(new RoutingAction.AdmitResumed(routeQuery(Set.of())));
            findRoute();
        }
    }

    /** Selects a first route, or repairs the last one, whose surviving stages hold the session. */
    private void findRoute() {
        transitionTo(State.ROUTING);
        Set<String> avoid = plan.workersToAvoid(nowMillis);
        Ticket previous = plan.ticket();
        if (previous == null) {
            emit(new RoutingAction.Select(routeQuery(avoid)));
            return;
        }
        RepairQuery.HeadPolicy headPolicy =
                plan.headFoundNoRoute()
                        ? RepairQuery.HeadPolicy.PREFER_REPLACE
                        : RepairQuery.HeadPolicy.MAY_REPLACE;
        String reason =
                Objects.requireNonNullElse(
                        plan.computeFault(), "the head or its coordinator was lost");
        emit(
                new RoutingAction.Repair(
                        new RepairQuery(
                                ticketToReplace(),
                                avoid,
                                plan.nextEpoch(),
                                headPolicy,
                                Set.of(),
                                engineCriteria()),
                        reason));
    }

    private Ticket ticketToReplace() {
        return currentTicket().withMaxPositions(positionsAfter(currentTicket()));
    }

    /** The positions of the next route. An engine's ticket has its context, whatever was asked. */
    private int positionsAfter(Ticket last) {
        int needed = Math.min(last.maxPositions(), sessionTokens() + 2 * TICKET_MARGIN);
        return engine.isPresent() ? Math.max(routePositions, needed) : last.maxPositions();
    }

    private EngineCriteria engineCriteria() {
        return new EngineCriteria(
                request.getByName() ? EngineCriteria.Weights.ANY : EngineCriteria.Weights.PUBLISHED,
                decliningWorkers,
                plan.sessionTokens(RequestRules.estimatePromptTokens(request)));
    }

    private RouteQuery routeQuery(Set<String> avoid) {
        RouteQuery query =
                new RouteQuery(
                        request.getModel(),
                        positions,
                        0,
                        avoid,
                        List.of(),
                        null,
                        0,
                        "",
                        Capability.neededBy(request),
                        request.getServedByList(),
                        KvTerms.FIXED,
                        engineCriteria());
        int tokens = plan.sessionTokens(RequestRules.estimatePromptTokens(request));
        Ticket last = plan.ticket();
        return last == null
                ? query.withKv(new KvTerms(tokens, 0, 0, request.getFlex()))
                : query.withKv(last.kv().withExpectedTokens(tokens))
                        .withCacheScope(last.account())
                        .resuming(last.session(), plan.nextEpoch(), PreferredStage.fromRoute(last));
    }

    private void onNoRoute(RouteResult.NoRoute noRoute) {
        Problem problem = noRoute.problem();
        if (state != State.QUEUED && noRoute.outlook().isWorthWaiting(request.getHasFallback())) {
            // The failed worker may only have unloaded the model, or may return from an outage.
            awaitCapacity(Set.of());
        } else if (declined != null
                && !plan.hasRun()
                && problem.kind() == Problem.Kind.MODEL_INCOMPLETE) {
            fail(declined, "");
        } else if (state != State.QUEUED) {
            boolean reloading = noRoute.outlook() == RouteOutlook.RELOADING;
            boolean recovering = reloading || noRoute.outlook() == RouteOutlook.HEALING;
            ResumePlan.Decision decision = plan.onNoRoute(problem, recovering, nowMillis);
            if (decision instanceof ResumePlan.Decision.GiveUp
                    && (reloading || plan.waitsForCapacity(problem))) {
                awaitCapacity(reloading ? Set.of() : plan.workersToAvoid(nowMillis));
            } else {
                retryOrGiveUp(decision, "");
            }
        } else if (plan.hasTokens() && problem.kind() == Problem.Kind.MODEL_INCOMPLETE) {
            retryOrGiveUp(plan.onLostWhilePreempted(problem, nowMillis), "");
        } else {
            fail(problem, "");
        }
    }

    /** Pauses a generation for which its stages have no room; they may keep it cached. */
    private void awaitCapacity(Set<String> avoid) {
        emit(new RoutingAction.AwaitCapacity(pause(avoid)));
    }

    /** Gives up the route, and returns the query with which to resume. */
    private RouteQuery pause(Set<String> avoid) {
        transitionTo(State.QUEUED);
        pausedAtMillis = nowMillis;
        releaseRoute();
        RouteQuery query = routeQuery(avoid);
        Ticket last = plan.ticket();
        return last == null
                ? query
                : query.withNeeds(last.required())
                        .withPositions(
                                Math.min(sessionTokens() + 1, last.maxPositions()),
                                positionsAfter(last));
    }

    /**
     * Gives way at the end of a time slice. A slice decodes for at least as long as its prefill
     * took, since that may have to be repeated. An engine could not resume within a grammar.
     */
    private void onOthersWaiting() {
        if (state == State.STREAMING
                && !(engine.isPresent() && ReasoningPhase.hasStrictGrammar(request))
                && sliceTokens >= GatewayLimits.TIME_SLICE_TOKENS
                && nowMillis - sliceFirstTokenMillis >= sliceFirstTokenMillis - sliceStartMillis) {
            sliceTokens = 0;
            cancelCalls("other requests are waiting");
            emit(new RoutingAction.Yield(pause(plan.workersToAvoid(nowMillis))));
        }
    }

    /** True if the generation needs a longer ticket before these tokens are accepted. */
    private boolean outgrowsTicket(Delta delta) {
        int granted = currentTicket().maxPositions();
        return (mayGrow || granted < routePositions)
                && granted < contextLength
                && delta.getTokensCount() > 0
                && sessionTokens() + delta.getTokensCount() > granted - TICKET_MARGIN;
    }

    /** The head keeps running until the longer ticket takes over, so nothing is computed again. */
    private void growTicket(Call call) {
        positions =
                Math.min(
                        contextLength,
                        Math.max(routePositions, 2 * currentTicket().maxPositions()));
        predecessor = call;
        head = null;
        emit(
                new RoutingAction.AwaitCapacity(
                        pause(plan.workersToAvoid(nowMillis)).withPositions(positions)));
    }

    private void openCall(SignedRoute route) {
        SealedTicket sealed = route.ticket();
        if (state == State.QUEUED && nowMillis - pausedAtMillis > timeouts.rerouteMillis()) {
            plan.resetRecoveryTimeout();
        }
        mayGrow &= state != State.QUEUED || route.positions() >= positions;
        routePositions = route.positions();
        engine = route.engine();
        sliceStartMillis = sliceTokens == 0 ? nowMillis : sliceStartMillis;
        transitionTo(State.STREAMING);
        releaseRoute();
        plan.onRoute(sealed.ticket());
        Call call = new Call(++callCount, sealed.ticket().head().workerId());
        head = call;
        lastEventMillis = nowMillis;
        headMonitor.onNewHead(nowMillis);
        emit(new HeadAction.Open(call, sealed, checkpoint()));
        if (clientWaiting) {
            emit(new HeadAction.RequestEvent(call));
        }
    }

    private void releaseRoute() {
        Ticket ticket = plan.ticket();
        if (ticket != null) {
            emit(new RoutingAction.Release(ticket));
        }
    }

    // Streaming

    private void onClientReady() {
        if (clientWaiting) {
            return;
        }
        clientWaiting = true;
        clientReadyMillis = nowMillis;
        if (head != null) {
            emit(new HeadAction.RequestEvent(head));
        }
    }

    private void onReceived(Call call, GenerationEvent event) {
        if (!call.equals(head)) {
            return;
        }
        if (event.getPrefilled().hasHeartbeat()) {
            onHeartbeat(call, HeadEvents.sanitize(event, request, currentTicket()));
            return;
        }
        lastPosition = null;
        headMonitor.onEvent(silenceMillis(nowMillis), nowMillis);
        lastEventMillis = nowMillis;
        if (isUndersized(event)) {
            startOver();
            return;
        }
        if (event.hasStarted()) {
            mayResize = false;
        } else {
            cancelPredecessor("another head has taken over");
        }
        if (event.hasFailed()) {
            head = null;
            onHeadFailed(call, event.getFailed());
        } else if (event.hasFinished()) {
            head = null;
            emit(new Report.Completed(currentTicket(), plan.hasTokens()));
            finish(event.getFinished());
        } else if (outgrowsTicket(event.getDelta())) {
            growTicket(call);
        } else {
            onProgress(call, event);
        }
    }

    /** The client receives only those heartbeats that show a stage catching up. */
    private void onHeartbeat(Call call, GenerationEvent event) {
        lastEventMillis = nowMillis;
        headMonitor.onHeartbeat(nowMillis);
        Heartbeat beat = event.getPrefilled().getHeartbeat();
        boolean known = beat.getPosition() < beat.getTarget();
        if (known && lastPosition != null && lastPosition.getPosition() != beat.getPosition()) {
            deliver(new ClientAction.Deliver(event));
        } else {
            emit(new HeadAction.RequestEvent(call));
        }
        lastPosition = known ? beat : lastPosition;
    }

    /**
     * True if a head's first event shows that the estimated size, and not the context or the
     * workers' caches, truncates the prompt or the completion.
     */
    private boolean isUndersized(GenerationEvent event) {
        if (!mayResize
                || currentTicket().maxPositions() != positions
                || positions >= contextLength) {
            return false;
        }
        return event.hasStarted()
                ? event.getStarted().getPromptTokens()
                        > positions - RequestRules.completionPositions(request)
                : event.getFailed().getProblem().getCode()
                        == ProblemCode.PROBLEM_CODE_CONTEXT_LENGTH_EXCEEDED;
    }

    /** Starts over, once, in a session of the exact size. The client has received nothing yet. */
    private void startOver() {
        transitionTo(State.MEASURING);
        mayResize = false;
        cancelCalls("its reservation was too small");
        releaseRoute();
        plan = new ResumePlan(timeouts);
        emit(new RoutingAction.Measure(contextLength));
    }

    private void onViolation(Call call, String predicate) {
        cancelCalls("it violated the protocol");
        onWorkerFailed(call.workerId(), Problems.workerLost(call.workerId(), predicate), true);
    }

    private void onProgress(Call call, GenerationEvent reported) {
        if (plan.committed().size() + reported.getDelta().getTokensCount()
                        > HeadEvents.maxCompletionTokens(request)
                && reported.hasDelta()) {
            onViolation(call, "sent more tokens than the request allows");
            return;
        }
        ResumePlan.EventAction verdict = plan.onEvent(reported);
        if (verdict instanceof ResumePlan.EventAction.Violation(String message)) {
            onViolation(call, message);
            return;
        }
        Ticket ticket = currentTicket();
        GenerationEvent event = HeadEvents.sanitize(reported, request, ticket);
        emit(new Report.Accepted(event, ticket));
        sliceFirstTokenMillis = sliceTokens == 0 ? nowMillis : sliceFirstTokenMillis;
        sliceTokens += event.getDelta().getTokensCount();
        boolean forward = verdict instanceof ResumePlan.EventAction.Forward;
        if (event.hasStarted() || event.hasRerouted()) {
            GenerationEvent announcement = forward ? event : ResumePoints.reroutedEvent(ticket);
            deliver(new ClientAction.DeliverRoute(announcement, ticket, plan.firstEpoch()));
            if (ticket.epoch() > plan.firstEpoch()) {
                emit(new Report.Repaired(ticket.session(), ticket.epoch()));
            }
        } else if (forward) {
            deliver(new ClientAction.Deliver(event));
        } else {
            emit(new HeadAction.RequestEvent(call));
        }
        if (event.hasLeaving()) {
            transitionTo(State.HEAD_LEAVING);
            findSuccessor(call);
        }
    }

    private void deliver(ClientAction delivery) {
        clientWaiting = false;
        lastDeliveryMillis = nowMillis;
        emit(delivery);
    }

    // Handover from a leaving head

    private void findSuccessor(Call leaving) {
        lastSuccessorSearchMillis = nowMillis;
        Set<String> avoid = new TreeSet<>(plan.workersToAvoid(nowMillis));
        avoid.add(leaving.workerId());
        RepairQuery query =
                new RepairQuery(
                        ticketToReplace(),
                        avoid,
                        plan.nextEpoch(),
                        RepairQuery.HeadPolicy.MAY_REPLACE,
                        Set.of(),
                        engineCriteria());
        emit(new RoutingAction.FindSuccessor(leaving, query));
    }

    private void onSuccessorFound(Call leaving, SignedRoute route) {
        if (!leaving.equals(head)) {
            emit(new RoutingAction.Release(route.ticket().ticket()));
            return;
        }
        cancelPredecessor("its successor was replaced");
        predecessor = leaving;
        openCall(route);
    }

    /** The stages know the newer route, so they ignore the predecessor's close message. */
    private void cancelPredecessor(String reason) {
        if (predecessor != null) {
            emit(new HeadAction.Cancel(predecessor, reason));
            predecessor = null;
        }
    }

    // Timeouts

    private void onTick(Event.Tick tick) {
        if (tick.deadlineExpired()) {
            fail(Problems.deadlineExceeded(), "");
        } else if (clientWaiting) {
            if (head != null) {
                checkHead(head, tick.headGone());
            }
            if (state != State.DONE) {
                emit(new ClientAction.NotifyWaiting(nowMillis - clientReadyMillis, plan.session()));
            }
        } else if (nowMillis - lastDeliveryMillis > timeouts.slowClientMillis()) {
            fail(Problems.slowClient(timeouts.slowClientMillis()), "");
        }
        if (state == State.HEAD_LEAVING
                && nowMillis - lastSuccessorSearchMillis >= SUCCESSOR_RETRY_MILLIS) {
            findSuccessor(Objects.requireNonNull(head));
        }
    }

    private long silenceMillis(long atMillis) {
        return atMillis - Math.max(lastEventMillis, clientReadyMillis);
    }

    private void checkHead(Call call, boolean gone) {
        long timeoutMillis =
                plan.isPrefilling() ? timeouts.firstTokenMillis() : timeouts.nextTokenMillis();
        if (gone && silentHead(nowMillis) != null) {
            onHeadUnresponsive(call, "has stopped reporting to the pool");
        } else if (headMonitor.tryStartProbe(clientReadyMillis, nowMillis)) {
            emit(new HeadAction.Probe(call, headMonitor.probeTimeoutMillis()));
        } else if (silenceMillis(nowMillis) > timeoutMillis) {
            cancelCalls("it timed out");
            String silence = "sent nothing for %d s".formatted(Math.max(1, timeoutMillis / 1000));
            onWorkerFailed(call.workerId(), Problems.workerLost(call.workerId(), silence), false);
        }
    }

    private void onProbed(Call call, boolean alive) {
        if (!call.equals(head)) {
            return;
        }
        if (alive) {
            headMonitor.onProbeSucceeded(nowMillis);
        } else {
            headMonitor.onProbeFailed();
            onHeadUnresponsive(call, "did not answer");
        }
    }

    // Failures

    private void onHeadUnresponsive(Call call, String predicate) {
        emit(new HeadAction.EvictConnection(call));
        cancelCalls("it is unresponsive");
        Problem problem = Problems.workerLost(call.workerId(), predicate);
        onWorkerFailed(call.workerId(), problem, false);
    }

    private void onCallClosed(Event.CallClosed closed) {
        Call call = closed.call();
        if (!call.equals(head)) {
            return;
        }
        head = null;
        cancelPredecessor("its successor was lost");
        if (closed.unreachable()) {
            emit(new HeadAction.EvictConnection(call));
        }
        onWorkerFailed(call.workerId(), closed.problem(), false);
    }

    private void onHeadFailed(Call call, GenerationFailed failed) {
        String workerId = failed.getWorkerId().isEmpty() ? call.workerId() : failed.getWorkerId();
        Problem problem = Problems.fromHead(Wire.fromWire(failed.getProblem()), workerId);
        boolean tooLong = problem.kind() == Problem.Kind.CONTEXT_LENGTH_EXCEEDED;
        if (engine.isPresent() && (failed.getDeclined() || tooLong)) {
            onDeclined(call, problem);
        } else if (plan.waitsForCapacity(problem)) {
            awaitCapacity(plan.workersToAvoid(nowMillis));
        } else if (failed.getNoSpare()) {
            retryOrGiveUp(plan.onHeadFoundNoRoute(problem, workerId, nowMillis), workerId);
        } else {
            onWorkerFailed(workerId, problem, false);
        }
    }

    /** A new generation starts over on another route; any other continues its failover. */
    private void onDeclined(Call call, Problem problem) {
        decliningWorkers.add(call.workerId());
        declined = problem;
        releaseRoute();
        if (!plan.hasRun()) {
            plan = new ResumePlan(timeouts);
        }
        transitionTo(State.BACKOFF);
        emit(new RoutingAction.ScheduleRetry(0));
    }

    private void onWorkerFailed(String workerId, Problem problem, boolean violatedProtocol) {
        emit(new Report.WorkerFailed(workerId, problem, violatedProtocol));
        retryOrGiveUp(plan.onFailure(problem, workerId, nowMillis), workerId);
    }

    private void retryOrGiveUp(ResumePlan.Decision decision, String workerId) {
        switch (decision) {
            case ResumePlan.Decision.Retry(int delayMillis) -> {
                transitionTo(State.BACKOFF);
                emit(new RoutingAction.ScheduleRetry(delayMillis));
            }
            case ResumePlan.Decision.GiveUp(var problem) -> giveUp(problem, workerId);
        }
    }

    /** Fails the generation, or requeues it if all workers were full and no token exists yet. */
    private void giveUp(Problem problem, String workerId) {
        String cause = plan.computeFault();
        if (cause != null && ComputeFaults.matches(problem)) {
            emit(new Report.ModelFailed(currentTicket().modelId(), cause));
        }
        if (problem.kind() == Problem.Kind.OVERLOADED && !plan.hasTokens()) {
            transitionTo(State.QUEUED);
            emit(
                    new RoutingAction.Requeue(
                            routeQuery(Set.of()), new Event.Fail(problem, workerId)));
        } else {
            fail(problem, workerId);
        }
    }

    // Ending

    private void onShutdown(Problem problem) {
        if (head != null) {
            emit(new HeadAction.Detach(head, problem.message()));
            head = null;
        }
        fail(problem, "");
    }

    private void finish(Finished reported) {
        end(GenerationEvent.newBuilder().setFinished(plan.finish(reported, request)).build());
    }

    private void fail(Problem problem, String workerId) {
        end(Problems.failedEvent(problem, workerId));
    }

    private void end(@Nullable GenerationEvent finalEvent) {
        transitionTo(State.DONE);
        emit(new Report.Ending(plan.session(), finalEvent != null && finalEvent.hasFailed()));
        cancelCalls(finalEvent == null ? "the client disconnected" : "the generation ended");
        releaseRoute();
        emit(new ClientAction.End(finalEvent));
    }

    private void cancelCalls(String reason) {
        cancelPredecessor(reason);
        if (head != null) {
            emit(new HeadAction.Cancel(head, reason));
            head = null;
        }
    }

    /**
     * The state and retry policy with which one generation survives the loss of a worker: the
     * committed tokens, the delivered text and the workers to avoid.
     *
     * <p>Between two tokens, a generation may lose at most {@link #MAX_ATTEMPTS} distinct workers,
     * because it may be what crashes them. The same workers are retried until the recovery timeout,
     * because a machine that is busy or is changing its shards can fail several attempts in quick
     * succession. A lost worker is avoided for a while.
     *
     * <p>If no route exists, routing is retried until the reroute timeout, or until the recovery
     * timeout while the pool is restoring the model's coverage. A head that found no route starting
     * at itself has used up the reroute timeout; another head may then take over the session. A new
     * request that finds no route, or only full workers, is rejected immediately.
     *
     * <p>A {@linkplain ComputeFaults compute fault} does not go away by waiting. Its worker is
     * avoided for the rest of the generation, which fails as soon as no other route exists, or with
     * its {@link #MAX_ATTEMPTS}th fault.
     */
    public static final class ResumePlan {
        /**
         * The limit on workers lost between two tokens; also the number of attempts without
         * backoff.
         */
        public static final int MAX_ATTEMPTS = 3;

        /** How many repairs a lost head may have made without the gateway seeing them. */
        public static final int UNSEEN_REPAIRS = 16;

        /** The longest delay between routing attempts. */
        public static final int MAX_BACKOFF_MILLIS = 1_000;

        /** What to do after a failure. */
        sealed interface Decision {
            /** Select another route after a delay. */
            record Retry(int backoffMillis) implements Decision {}

            /** Report the problem to the client. */
            record GiveUp(Problem problem) implements Decision {}
        }

        /** What to do with an event from a head. */
        sealed interface EventAction {
            /** Forward the event to the client. */
            record Forward(GenerationEvent event) implements EventAction {}

            /** Drop the event; the client does not need it. */
            record Drop() implements EventAction {}

            /** The head violated the protocol: its event contradicts what was committed. */
            record Violation(String message) implements EventAction {}
        }

        private final GatewayTimeouts timeouts;
        private final TreeMap<String, Long> lostAtMillis = new TreeMap<>();
        private final Set<String> lostSinceToken = new TreeSet<>();
        private final Set<String> faultyWorkers = new TreeSet<>();
        private final List<Integer> committed = new ArrayList<>();
        private @Nullable Ticket ticket;
        private @Nullable Problem lastFailure;
        private @Nullable MarkedText computeFault;
        private int computeFaults;
        private long deliveredBytes;
        private long lastFailureMillis;
        private long firstFailureMillis;
        private int failures;
        private int firstEpoch;
        private int unseenRepairs = UNSEEN_REPAIRS;
        private int backoffMillis;
        private boolean headFoundNoRoute;
        private int promptTokens = -1;
        private boolean startForwarded;
        private boolean receivedTokens;

        /** The prompt's length as the last head reported it; 0 before that. */
        private int lastPromptTokens;

        /** The most prompt positions that any route has computed. */
        private int maxPrefilled;

        /** Whether a route was admitted without reserving the session's maximum length. */
        private boolean preemptible;

        /** Creates the plan of a generation that has no route yet. */
        ResumePlan(GatewayTimeouts timeouts) {
            this.timeouts = timeouts;
            this.backoffMillis = timeouts.backoffMillis();
        }

        /**
         * Creates the plan of a generation whose coordinator was lost, resuming after what the
         * client has received.
         *
         * @param previous a ticket of its session
         * @param nowMillis when the search for another route starts
         */
        static ResumePlan resuming(
                GatewayTimeouts timeouts, Resume resume, Ticket previous, long nowMillis) {
            ResumePlan plan = new ResumePlan(timeouts);
            plan.ticket = previous;
            plan.preemptible = previous.kv().grows();
            plan.firstEpoch = Math.clamp(resume.getPoint().getTurn(), 1, previous.epoch());
            plan.committed.addAll(resume.getCommittedList());
            plan.deliveredBytes = Math.max(0, resume.getDeliveredBytes());
            plan.unseenRepairs = UNSEEN_REPAIRS * Math.max(1, resume.getAttempt());
            plan.lastFailure = Problems.workerLost("The coordinator was lost.");
            plan.lastFailureMillis = nowMillis;
            return plan;
        }

        /** The epoch of the latest route; 0 before the first. */
        int epoch() {
            return ticket == null ? 0 : ticket.epoch();
        }

        /**
         * The epoch for a route with a new head. It skips epochs that the previous head may have
         * used for unseen repairs, because stages accept only the highest epoch they know.
         */
        int nextEpoch() {
            return epoch() + unseenRepairs;
        }

        /** The epoch of this request's first route: 1 unless a chat continues a cached session. */
        int firstEpoch() {
            return firstEpoch;
        }

        /** The session id; null before the first route. */
        @Nullable SessionId session() {
            return ticket == null ? null : ticket.session();
        }

        /** The ticket of the latest route; null before the first. */
        @Nullable Ticket ticket() {
            return ticket;
        }

        /** Workers the next route must not use. */
        Set<String> workersToAvoid(long nowMillis) {
            Set<String> avoid = new TreeSet<>(faultyWorkers);
            lostAtMillis.forEach((worker, lostAt) -> {
                if (nowMillis - lostAt < timeouts.avoidWorkerMillis()) {
                    avoid.add(worker);
                }
            });
            return avoid;
        }

        /** Tokens committed after the prompt, in order. */
        List<Integer> committed() {
            return Collections.unmodifiableList(committed);
        }

        /** UTF-8 bytes of text delivered to the client. */
        long deliveredBytes() {
            return deliveredBytes;
        }

        /** Whether a head has started or failed the generation. */
        boolean hasRun() {
            return startForwarded || lastFailure != null;
        }

        /** Whether a token was committed. */
        boolean hasTokens() {
            return !committed.isEmpty();
        }

        /** The session's length, with an estimate for the prompt until a head has counted it. */
        int sessionTokens(int estimatedPromptTokens) {
            long prompt = lastPromptTokens > 0 ? lastPromptTokens : estimatedPromptTokens;
            return Math.clamp(prompt + committed.size(), 1, Limits.MAX_POSITIONS);
        }

        /** True if this problem only pauses the response: KV cache is lacking, or idle time. */
        boolean waitsForCapacity(Problem problem) {
            boolean flex = ticket != null && ticket.kv().flex();
            return preemptible
                    && (hasTokens() || flex)
                    && problem.kind() == Problem.Kind.OVERLOADED;
        }

        /** Handles a gap in the model's coverage, found while the generation was preempted. */
        Decision onLostWhilePreempted(Problem problem, long nowMillis) {
            if (failures++ == 0) {
                firstFailureMillis = nowMillis;
            }
            // After a wait for a lost worker, that loss remains the cause.
            if (lostSinceToken.isEmpty()) {
                lastFailure = problem;
            }
            lastFailureMillis = nowMillis;
            return failures > MAX_ATTEMPTS ? new Decision.GiveUp(problem) : new Decision.Retry(0);
        }

        /** True while the current head is processing the prompt and so has a longer timeout. */
        boolean isPrefilling() {
            return !receivedTokens;
        }

        /** Records a new route whose head is about to be called. */
        void onRoute(Ticket route) {
            firstEpoch = ticket == null ? route.epoch() : firstEpoch;
            ticket = route;
            preemptible |= route.kv().grows();
            unseenRepairs = UNSEEN_REPAIRS;
            headFoundNoRoute = false;
            promptTokens = -1;
            receivedTokens = false;
        }

        /** Validates and records a non-final event. */
        EventAction onEvent(GenerationEvent event) {
            return switch (event.getEventCase()) {
                case STARTED -> onStarted(event);
                case PREFILLED -> onPrefilled(event);
                case REROUTED -> onRerouted(event.getRerouted());
                case LEAVING -> new EventAction.Drop();
                case DELTA -> onDelta(event, event.getDelta());
                case FINISHED, FAILED, EVENT_NOT_SET ->
                        new EventAction.Violation("sent an event without content");
            };
        }

        private EventAction onStarted(GenerationEvent event) {
            if (promptTokens >= 0) {
                return new EventAction.Violation("started one generation twice");
            }
            int reported = event.getStarted().getPromptTokens();
            if (reported < 0 || (ticket != null && reported > ticket.maxPositions())) {
                return new EventAction.Violation("reported a longer prompt than its ticket allows");
            }
            promptTokens = reported;
            lastPromptTokens = promptTokens;
            if (startForwarded) {
                return new EventAction.Drop();
            }
            startForwarded = true;
            return new EventAction.Forward(event);
        }

        private EventAction onPrefilled(GenerationEvent event) {
            if (event.getPrefilled().getPositions() > maxPrefilled) {
                maxPrefilled = event.getPrefilled().getPositions();
                resetRecoveryTimeout();
            }
            return new EventAction.Forward(event);
        }

        /** Earlier failures stop counting after progress, or after a long wait for a route. */
        void resetRecoveryTimeout() {
            failures = 0;
        }

        private EventAction onRerouted(Rerouted rerouted) {
            Ticket current = ticket;
            if (current == null || rerouted.getEpoch() <= current.epoch()) {
                return new EventAction.Violation("went back to an older route");
            }
            try {
                ticket =
                        current.withRoute(
                                rerouted.getEpoch(),
                                rerouted.getRouteList().stream().map(Wire::fromWire).toList());
            } catch (IllegalArgumentException e) {
                return new EventAction.Violation("switched to an invalid route");
            }
            return new EventAction.Drop();
        }

        private EventAction onDelta(GenerationEvent event, Delta delta) {
            if (promptTokens < 0 || ticket == null) {
                return new EventAction.Violation("sent tokens before the start event");
            }
            int expected = promptTokens + committed.size();
            if (delta.getTokensCount() > 0 && delta.getPosition() != expected) {
                return new EventAction.Violation(
                        "sent tokens from position %d where %d was expected"
                                .formatted(delta.getPosition(), expected));
            }
            if (expected + delta.getTokensCount() > ticket.maxPositions()) {
                return new EventAction.Violation("sent more tokens than its ticket allows");
            }
            receivedTokens = true;
            resetRecoveryTimeout();
            lostSinceToken.clear();
            committed.addAll(delta.getTokensList());
            deliveredBytes += delta.getText().getBytes(StandardCharsets.UTF_8).length;
            return new EventAction.Forward(event);
        }

        /** Bounds the counts of the current head's final event. */
        Finished finish(Finished finished, GenerateRequest request) {
            return HeadEvents.finished(
                    finished,
                    request,
                    Objects.requireNonNull(ticket),
                    promptTokens < 0 ? lastPromptTokens : promptTokens,
                    committed.size());
        }

        /**
         * Handles a failure of the head, or of a downstream worker that the head reported.
         *
         * @param problem what happened
         * @param worker the id of the failed worker
         */
        Decision onFailure(Problem problem, String worker, long nowMillis) {
            if (ComputeFaults.matches(problem)) {
                return onComputeFault(problem.marked(), worker, nowMillis);
            }
            if (!problem.kind().retryable()) {
                return new Decision.GiveUp(problem);
            }
            computeFault = null;
            lastFailure = problem;
            lastFailureMillis = nowMillis;
            lostAtMillis.put(worker, nowMillis);
            backoffMillis = timeouts.backoffMillis();
            boolean full = problem.kind() == Problem.Kind.OVERLOADED;
            boolean requeueable = full && !hasTokens(); // the admission queue has its own timeout
            if (failures++ == 0 || requeueable) {
                firstFailureMillis = nowMillis;
            }
            if (!full) {
                lostSinceToken.add(worker);
            }
            if (failures < MAX_ATTEMPTS) {
                return new Decision.Retry(0);
            }
            boolean giveUp =
                    lostSinceToken.size() >= MAX_ATTEMPTS
                            || requeueable
                            || nowMillis - firstFailureMillis >= timeouts.recoveryMillis();
            return giveUp ? new Decision.GiveUp(problem) : new Decision.Retry(MAX_BACKOFF_MILLIS);
        }

        private Decision onComputeFault(MarkedText cause, String worker, long nowMillis) {
            faultyWorkers.add(worker);
            computeFault = cause;
            lastFailure = Problems.workerLost(cause); // reported if the other workers stay full
            lastFailureMillis = nowMillis;
            backoffMillis = timeouts.backoffMillis();
            return ++computeFaults < MAX_ATTEMPTS ? new Decision.Retry(0) : failedOnEveryRoute();
        }

        private Decision failedOnEveryRoute() {
            return new Decision.GiveUp(
                    ComputeFaults.of(
                            MarkedText.format(
                                    "The model failed on every route tried. Ask the pool's operator to check the model file and these workers: %s. Cause: %s",
                                    MarkedText.workers(faultyWorkers),
                                    Objects.requireNonNull(computeFault))));
        }

        /** The cause of the last failure if that was a compute fault; otherwise null. */
        @Nullable String computeFault() {
            return computeFault == null ? null : computeFault.text();
        }

        /**
         * Handles a head that timed out looking for a replacement route starting at itself.
         *
         * @param worker the id of the worker whose loss started the search
         */
        Decision onHeadFoundNoRoute(Problem problem, String worker, long nowMillis) {
            Decision decision = onFailure(problem, worker, nowMillis);
            headFoundNoRoute = true;
            lastFailureMillis = nowMillis - timeouts.rerouteMillis();
            return decision;
        }

        /** True if the current head found no replacement route starting at itself. */
        boolean headFoundNoRoute() {
            return headFoundNoRoute;
        }

        /**
         * Handles a failed routing attempt.
         *
         * @param recovering whether the pool is restoring the model's coverage
         */
        Decision onNoRoute(Problem problem, boolean recovering, long nowMillis) {
            Problem previous = lastFailure;
            if (previous == null || !problem.kind().retryable()) {
                return new Decision.GiveUp(problem);
            }
            if (computeFault != null && problem.kind() == Problem.Kind.MODEL_INCOMPLETE) {
                return failedOnEveryRoute();
            }
            boolean shouldWait = previous.kind() != Problem.Kind.OVERLOADED || hasTokens();
            int timeoutMillis =
                    recovering && computeFault == null
                            ? timeouts.recoveryMillis()
                            : timeouts.rerouteMillis();
            if (!shouldWait || nowMillis - lastFailureMillis >= timeoutMillis) {
                return new Decision.GiveUp(previous.withoutRoute(problem));
            }
            int delayMillis = backoffMillis;
            backoffMillis = Math.min(2 * delayMillis, MAX_BACKOFF_MILLIS);
            return new Decision.Retry(delayMillis);
        }
    }

    /**
     * A failure detector for the head of a generation.
     *
     * <p>A suspended process keeps its connections open. So a head that is silent for longer than
     * its recent pace explains is probed, and is lost if it does not respond. A head that responds
     * may be waiting for a repair, so it is probed again only after twice the time.
     */
    public static final class HeadMonitor {
        /** The minimum silence before a probe. */
        public static final long MIN_SILENCE_MILLIS = 300;

        /** The silence before a probe while the head's pace is unknown. */
        static final long INITIAL_SILENCE_MILLIS = 2_000;

        /** The maximum silence before a probe. */
        static final long MAX_SILENCE_MILLIS = 10_000;

        /** The silence threshold, as a multiple of the longest recent gap between events. */
        static final int GAP_MULTIPLIER = 6;

        /** The probe timeout; doubles with each head lost in this session. */
        public static final long PROBE_TIMEOUT_MILLIS = 400;

        /** The maximum number of doublings of the probe timeout. */
        static final int MAX_DOUBLINGS = 4;

        private static final int GAP_WINDOW = 8;

        private final ArrayDeque<Long> recentGaps = new ArrayDeque<>();
        private boolean probing;
        private int backoffExponent;
        private int headsLost;
        private long silentSinceMillis;

        /** Resets the monitor when another head takes over the session. */
        void onNewHead(long nowMillis) {
            recentGaps.clear();
            probing = false;
            backoffExponent = 0;
            silentSinceMillis = nowMillis;
        }

        /**
         * Records an event from the head.
         *
         * @param gapMillis how long the event was awaited; shorter than the silence if the client
         *     was slow
         */
        void onEvent(long gapMillis, long nowMillis) {
            recentGaps.addLast(gapMillis);
            if (recentGaps.size() > GAP_WINDOW) {
                recentGaps.removeFirst();
            }
            backoffExponent = 0;
            silentSinceMillis = nowMillis;
        }

        /** A heartbeat makes a probe needless for now, but says nothing about the head's pace. */
        void onHeartbeat(long nowMillis) {
            silentSinceMillis = nowMillis;
        }

        /**
         * Returns true if the caller should probe the head, and marks the probe as in flight.
         *
         * @param waitingSinceMillis when the client started waiting
         */
        boolean tryStartProbe(long waitingSinceMillis, long nowMillis) {
            long silentMillis = nowMillis - Math.max(waitingSinceMillis, silentSinceMillis);
            if (probing
                    || silentMillis < MIN_SILENCE_MILLIS
                    || silentMillis < silenceThresholdMillis()) {
                return false;
            }
            probing = true;
            return true;
        }

        long probeTimeoutMillis() {
            return PROBE_TIMEOUT_MILLIS << Math.min(headsLost, MAX_DOUBLINGS);
        }

        void onProbeSucceeded(long nowMillis) {
            probing = false;
            silentSinceMillis = nowMillis;
            if (silenceThresholdMillis() < MAX_SILENCE_MILLIS) {
                backoffExponent++;
            }
        }

        void onProbeFailed() {
            probing = false;
            headsLost++;
        }

        long silenceThresholdMillis() {
            long longest = recentGaps.stream().mapToLong(Long::longValue).max().orElse(0);
            long baseMillis =
                    recentGaps.isEmpty()
                            ? INITIAL_SILENCE_MILLIS
                            : Math.max(MIN_SILENCE_MILLIS, GAP_MULTIPLIER * longest);
            return Math.min(MAX_SILENCE_MILLIS, baseMillis << backoffExponent);
        }
    }
}
