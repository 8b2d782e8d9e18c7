package coop.sahkar.coordinator.gateway.generation;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatIllegalStateException;

import coop.sahkar.coordinator.gateway.core.GatewayTimeouts;
import coop.sahkar.coordinator.gateway.core.Problems;
import coop.sahkar.coordinator.gateway.generation.GenerationStateMachine.Action;
import coop.sahkar.coordinator.gateway.generation.GenerationStateMachine.Call;
import coop.sahkar.coordinator.gateway.generation.GenerationStateMachine.Checkpoint;
import coop.sahkar.coordinator.gateway.generation.GenerationStateMachine.ClientAction;
import coop.sahkar.coordinator.gateway.generation.GenerationStateMachine.Event;
import coop.sahkar.coordinator.gateway.generation.GenerationStateMachine.HeadAction;
import coop.sahkar.coordinator.gateway.generation.GenerationStateMachine.Report;
import coop.sahkar.coordinator.gateway.generation.GenerationStateMachine.RoutingAction;
import coop.sahkar.coordinator.gateway.generation.GenerationStateMachine.State;
import coop.sahkar.coordinator.liveness.ShardStatus;
import coop.sahkar.coordinator.routing.PreferredStage;
import coop.sahkar.coordinator.routing.RouteOutlook;
import coop.sahkar.coordinator.routing.RouteQuery;
import coop.sahkar.coordinator.routing.RouteResult;
import coop.sahkar.coordinator.routing.SignedRoute;
import coop.sahkar.proto.KvTerms;
import coop.sahkar.proto.Problem;
import coop.sahkar.proto.RouteStage;
import coop.sahkar.proto.SealedTicket;
import coop.sahkar.proto.SessionId;
import coop.sahkar.proto.Span;
import coop.sahkar.proto.Ticket;
import coop.sahkar.proto.v1.Delta;
import coop.sahkar.proto.v1.GenerateRequest;
import coop.sahkar.proto.v1.GenerationEvent;
import coop.sahkar.proto.v1.HeadLeaving;
import coop.sahkar.proto.v1.Prefilled;
import coop.sahkar.proto.v1.Started;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Test;

/** Scripts of events, including orders that are hard to produce through a server. */
class GenerationStateMachineTest {
    private static final GatewayTimeouts TIMEOUTS = GatewayTimeouts.DEFAULT;
    private static final int PROMPT_TOKENS = 7;
    private static final int POSITIONS = 20;
    private static final SessionId SESSION = new SessionId(1, 2);
    private static final Call CALL_A = new Call(1, "a");
    private static final Call CALL_B = new Call(2, "b");
    private static final SealedTicket ROUTE_A = route("a", 1);
    private static final SealedTicket ROUTE_B = route("b", 17);
    private static final Event TICK = new Event.Tick(false, false);
    private static final GenerationEvent STARTED =
            GenerationEvent.newBuilder()
                    .setStarted(Started.newBuilder().setPromptTokens(PROMPT_TOKENS))
                    .build();
    private static final GenerationEvent FULL =
            Problems.failedEvent(Problem.of(Problem.Kind.OVERLOADED, "The KV cache is full."), "a");
    private static final GenerationEvent LEAVING =
            GenerationEvent.newBuilder().setLeaving(HeadLeaving.getDefaultInstance()).build();

    private GenerationStateMachine machine =
            new GenerationStateMachine(
                    TIMEOUTS,
                    GenerateRequest.newBuilder().setModel("m@d").setPrompt("x").build(),
                    POSITIONS,
                    POSITIONS,
                    null,
                    0);
    private long nowMillis;

    @Test
    void aNewHeadResumesAfterTheDeliveredTokensAndTheOldOneIsIgnored() {
        streamFirstToken();
        handle(new Event.ClientReady());
        assertThat(handle(new Event.CallClosed(CALL_A, Problems.workerLost("lost"), true)))
                .contains(new HeadAction.EvictConnection(CALL_A))
                .endsWith(new RoutingAction.ScheduleRetry(0));
        assertThat(machine.state()).isEqualTo(State.BACKOFF);
        assertThat(handle(new Event.RetryDue()))
                .singleElement()
                .isInstanceOfSatisfying(
                        RoutingAction.Repair.class,
                        repair -> assertThat(repair.query().lost()).containsExactly("a"));
        assertThat(handle(routed(ROUTE_B)))
                .containsExactly(
                        new RoutingAction.Release(ROUTE_A.ticket()),
                        new HeadAction.Open(CALL_B, ROUTE_B, new Checkpoint(List.of(100), 1, 1)),
                        new HeadAction.RequestEvent(CALL_B));
        assertThat(handle(new Event.Received(CALL_A, token(1)))).isEmpty();
        assertThat(handle(new Event.Probed(CALL_A, false))).isEmpty();
        assertThat(machine.state()).isEqualTo(State.STREAMING);
    }

    @Test
    void aLeavingHeadStaysOpenUntilItsSuccessorMakesProgress() {
        streamFirstToken();
        assertThat(receive(CALL_A, LEAVING)).last().isInstanceOf(RoutingAction.FindSuccessor.class);
        assertThat(receive(CALL_A, token(1))).contains(new ClientAction.Deliver(token(1)));
        nowMillis += GenerationStateMachine.SUCCESSOR_RETRY_MILLIS - 1;
        assertThat(handle(TICK)).isEmpty();
        nowMillis++;
        assertThat(handle(TICK)).singleElement().isInstanceOf(RoutingAction.FindSuccessor.class);

        handle(new Event.SuccessorFound(CALL_A, new SignedRoute(ROUTE_B)));
        assertThat(receive(CALL_B, STARTED)).contains(new Report.Repaired(SESSION, 17));
        assertThat(machine.isOpen(CALL_A)).isTrue();
        assertThat(receive(CALL_B, token(2)))
                .startsWith(new HeadAction.Cancel(CALL_A, "another head has taken over"));
        assertThat(machine.isOpen(CALL_A)).isFalse();
    }

    @Test
    void aSuccessorThatIsFoundTooLateIsReleased() {
        streamFirstToken();
        receive(CALL_A, LEAVING);
        handle(new Event.CallClosed(CALL_A, Problems.workerLost("lost"), false));
        assertThat(handle(new Event.SuccessorFound(CALL_A, new SignedRoute(ROUTE_B))))
                .containsExactly(new RoutingAction.Release(ROUTE_B.ticket()));
        assertThat(machine.state()).isEqualTo(State.BACKOFF);
    }

    @Test
    void aRouteThatArrivesAfterTheClientHasLeftIsReleased() {
        handle(new Event.Start());
        assertThat(handle(new Event.ClientDisconnected())).endsWith(new ClientAction.End(null));
        assertThat(handle(routed(ROUTE_A)))
                .containsExactly(new RoutingAction.Release(ROUTE_A.ticket()));
    }

    @Test
    void aHeadIsNotBlamedForTheTimeThatTheClientTookToRead() {
        streamFirstToken();
        nowMillis += TIMEOUTS.nextTokenMillis() + 1;
        assertThat(handle(TICK)).isEmpty();
        handle(new Event.ClientReady());
        assertThat(handle(new Event.Tick(false, true)))
                .containsExactly(new ClientAction.NotifyWaiting(0, SESSION));
    }

    @Test
    void aChatWithImagesNeedsWorkersForThemAndReservesTheirRows() {
        GenerateRequest.Builder request = GenerateRequest.newBuilder().setModel("m@d");
        request.getChatBuilder()
                .addMessagesBuilder()
                .addImagesBuilder()
                .getPixelsBuilder()
                .setWidth(640)
                .setHeight(480);
        machine =
                new GenerationStateMachine(
                        TIMEOUTS, request.build(), POSITIONS, POSITIONS, null, 0);
        RouteQuery query = ((RoutingAction.Enqueue) handle(new Event.Start()).getFirst()).query();
        assertThat(query.images()).isTrue();
        assertThat(query.kv().expectedTokens()).isBetween(300, 320);
    }

    @Test
    void heartbeatsKeepAnHourLongReplayAliveAndReportItsPosition() {
        streamFirstToken();
        List<Action> actions = new ArrayList<>();
        for (int second = 0; second < 3_600; second++) {
            nowMillis += 1_000;
            actions.addAll(receive(CALL_A, heartbeat(second / 180, POSITIONS)));
            actions.addAll(handle(TICK));
        }
        assertThat(machine.state()).isEqualTo(State.STREAMING);
        assertThat(actions)
                .filteredOn(ClientAction.Deliver.class::isInstance)
                .hasSize(POSITIONS - 1)
                .endsWith(new ClientAction.Deliver(heartbeat(POSITIONS - 1, POSITIONS)));

        nowMillis += GenerationStateMachine.HeadMonitor.MIN_SILENCE_MILLIS;
        assertThat(handle(TICK)).anyMatch(HeadAction.Probe.class::isInstance);
        handle(new Event.Probed(CALL_A, false));
        assertThat(machine.state()).isEqualTo(State.BACKOFF);
    }

    @Test
    void failuresDuringALongPrefillDoNotAddUpWhileItAdvances() {
        handle(new Event.Start());
        for (int attempt = 1; attempt <= 5; attempt++) {
            Call call = new Call(attempt, "a");
            handle(routed(route("a", 17 * attempt)));
            receive(call, STARTED);
            receive(
                    call,
                    GenerationEvent.newBuilder()
                            .setPrefilled(Prefilled.newBuilder().setPositions(attempt))
                            .build());
            nowMillis += TIMEOUTS.recoveryMillis();
            handle(new Event.CallClosed(call, Problems.workerLost("lost"), true));
            assertThat(machine.state()).isEqualTo(State.BACKOFF);
            handle(new Event.RetryDue());
        }
    }

    @Test
    void anOutageOfMinutesResumesTheSessionAndLeavesTimeForRetries() {
        streamFirstToken();
        Problem lost = Problems.workerLost("lost");
        handle(new Event.CallClosed(CALL_A, lost, true));
        handle(new Event.RetryDue());
        assertThat(handle(new Event.Routed(new RouteResult.NoRoute(lost, RouteOutlook.LOADING))))
                .last()
                .isInstanceOfSatisfying(
                        RoutingAction.AwaitCapacity.class,
                        wait -> assertThat(wait.query().session()).isEqualTo(SESSION));
        nowMillis += 5 * 60_000;
        for (int attempt = 2; attempt <= 4; attempt++) {
            handle(routed(route("a", 17 * attempt)));
            handle(new Event.CallClosed(new Call(attempt, "a"), lost, true));
            assertThat(machine.state()).isEqualTo(State.BACKOFF);
            handle(new Event.RetryDue());
        }
    }

    private static GenerationEvent heartbeat(int position, int target) {
        GenerationEvent.Builder event = GenerationEvent.newBuilder();
        event.getPrefilledBuilder().getHeartbeatBuilder().setPosition(position).setTarget(target);
        return event.build();
    }

    @Test
    void shutdownLeavesTheHeadRunningAndEndsTheGenerationOnce() {
        streamFirstToken();
        Problem stopping = Problems.coordinatorStopping();
        assertThat(handle(new Event.Shutdown(stopping)))
                .containsExactly(
                        new HeadAction.Detach(CALL_A, stopping.message()),
                        new Report.Ending(SESSION, true),
                        new RoutingAction.Release(ROUTE_A.ticket()),
                        new ClientAction.End(Problems.failedEvent(stopping, "")));
        assertThat(handle(new Event.ClientDisconnected())).isEmpty();
    }

    @Test
    void aPreemptedGenerationWaitsWithItsRealLengthAndResumesOnTheSameWorkers() {
        streamFirstToken(growing(ROUTE_A));

        assertThat(receive(CALL_A, FULL))
                .noneMatch(Report.WorkerFailed.class::isInstance)
                .last()
                .isInstanceOfSatisfying(
                        RoutingAction.AwaitCapacity.class,
                        wait -> {
                            assertThat(wait.query().kv().expectedTokens())
                                    .isEqualTo(PROMPT_TOKENS + 1);
                            assertThat(wait.query().session()).isEqualTo(SESSION);
                            assertThat(wait.query().prefer())
                                    .extracting(PreferredStage::workerId)
                                    .containsExactly("a");
                        });
        nowMillis += 10L * TIMEOUTS.recoveryMillis();
        assertThat(handle(TICK)).singleElement().isInstanceOf(ClientAction.NotifyWaiting.class);
        assertThat(handle(routed(ROUTE_B)))
                .contains(new HeadAction.Open(CALL_B, ROUTE_B, new Checkpoint(List.of(100), 1, 1)));
    }

    @Test
    void aWorkerLostDuringAPreemptionIsRepairedLikeAnyOther() {
        streamFirstToken(growing(ROUTE_A));
        receive(CALL_A, FULL);

        Problem gap = Problem.of(Problem.Kind.MODEL_INCOMPLETE, "A worker has left.");
        assertThat(handle(new Event.Routed(new RouteResult.NoRoute(gap))))
                .containsExactly(new RoutingAction.ScheduleRetry(0));
        assertThat(handle(new Event.RetryDue()))
                .singleElement()
                .isInstanceOf(RoutingAction.Repair.class);
    }

    @Test
    void aRepairThatFindsOnlyFullWorkersWaitsInsteadOfFailing() {
        streamFirstToken(growing(ROUTE_A));
        handle(new Event.CallClosed(CALL_A, Problems.workerLost("lost"), true));
        handle(new Event.RetryDue());
        nowMillis += TIMEOUTS.rerouteMillis();

        Problem full = Problem.of(Problem.Kind.OVERLOADED, "The others are full.");
        assertThat(handle(new Event.Routed(new RouteResult.NoRoute(full))))
                .last()
                .isInstanceOf(RoutingAction.AwaitCapacity.class);
    }

    @Test
    void aWaitForALoadDoesNotExcludeTheWorkerThatUnloadedTheModel() {
        streamFirstToken();
        handle(new Event.CallClosed(CALL_A, Problems.workerLost("unloaded"), false));
        handle(new Event.RetryDue());

        Problem unloaded = Problem.of(Problem.Kind.MODEL_INCOMPLETE, "It is not loaded.");
        assertThat(
                        handle(
                                new Event.Routed(
                                        new RouteResult.NoRoute(unloaded, RouteOutlook.LOADING))))
                .last()
                .isInstanceOfSatisfying(
                        RoutingAction.AwaitCapacity.class,
                        wait -> assertThat(wait.query().avoid()).isEmpty());
    }

    @Test
    void aGenerationLeavesAnEngineNearTheEndOfItsContext() {
        GenerateRequest request =
                GenerateRequest.newBuilder()
                        .setModel("m@d")
                        .setPrompt("x")
                        .setMaxTokens(500)
                        .build();
        machine = new GenerationStateMachine(TIMEOUTS, request, 600, 8192, null, 0);
        handle(new Event.Start());
        handle(
                new Event.Routed(
                        new RouteResult.Found(
                                new SignedRoute(
                                        ROUTE_A, new ShardStatus.Engine("vLLM", false, 1), 600))));
        receive(CALL_A, STARTED);
        assertThat(receive(CALL_A, token(0)))
                .last()
                .isInstanceOfSatisfying(
                        RoutingAction.AwaitCapacity.class,
                        wait -> assertThat(wait.query().positions()).isEqualTo(600));
    }

    @Test
    void aDeclinedRequestQueuesForAFullRouteWithoutAFailure() {
        handle(new Event.Start());
        handle(
                new Event.Routed(
                        new RouteResult.Found(
                                new SignedRoute(
                                        ROUTE_A,
                                        new ShardStatus.Engine("vLLM", false, 1),
                                        POSITIONS))));
        GenerationEvent.Builder declined =
                Problems.failedEvent(Problem.inField("min_p", "It lacks min_p."), "").toBuilder();
        declined.getFailedBuilder().setDeclined(true);
        assertThat(receive(CALL_A, declined.build()))
                .containsExactly(
                        new RoutingAction.Release(ROUTE_A.ticket()),
                        new RoutingAction.ScheduleRetry(0));
        handle(new Event.RetryDue());
        assertThat(
                        handle(
                                new Event.Routed(
                                        new RouteResult.NoRoute(
                                                Problem.of(Problem.Kind.OVERLOADED, "Full.")))))
                .singleElement()
                .isInstanceOfSatisfying(
                        RoutingAction.Requeue.class,
                        wait -> assertThat(wait.query().engines().declined()).containsExactly("a"));
    }

    @Test
    void anIllegalTransitionThrows() {
        streamFirstToken();
        assertThatIllegalStateException()
                .isThrownBy(() -> handle(routed(ROUTE_B)))
                .withMessage("illegal transition from STREAMING to STREAMING");
    }

    private static SealedTicket growing(SealedTicket sealed) {
        return new SealedTicket(
                sealed.ticket().withKv(new KvTerms(1, 1, 0)), new byte[1], new byte[1], "key");
    }

    private void streamFirstToken() {
        streamFirstToken(ROUTE_A);
    }

    private void streamFirstToken(SealedTicket route) {
        handle(new Event.Start());
        handle(routed(route));
        receive(CALL_A, STARTED);
        assertThat(receive(CALL_A, token(0))).contains(new ClientAction.Deliver(token(0)));
    }

    private List<Action> receive(Call call, GenerationEvent event) {
        handle(new Event.ClientReady());
        return handle(new Event.Received(call, event));
    }

    private List<Action> handle(Event event) {
        return machine.handle(event, nowMillis);
    }

    private static GenerationEvent token(int index) {
        return GenerationEvent.newBuilder()
                .setDelta(
                        Delta.newBuilder()
                                .setPosition(PROMPT_TOKENS + index)
                                .addTokens(100 + index)
                                .setText("t"))
                .build();
    }

    private static Event routed(SealedTicket ticket) {
        return new Event.Routed(new RouteResult.Found(new SignedRoute(ticket)));
    }

    private static SealedTicket route(String worker, int epoch) {
        List<RouteStage> stages = List.of(new RouteStage(worker, "127.0.0.1:1", new Span(0, 6)));
        Ticket ticket =
                new Ticket(SESSION, epoch, "m@d", 6, stages, "", POSITIONS, Long.MAX_VALUE, 1);
        return new SealedTicket(ticket, new byte[1], new byte[1], "key");
    }
}
