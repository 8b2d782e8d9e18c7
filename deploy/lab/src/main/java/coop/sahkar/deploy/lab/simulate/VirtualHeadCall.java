package coop.sahkar.deploy.lab.simulate;

import coop.sahkar.coordinator.gateway.generation.GenerationStateMachine.Call;
import coop.sahkar.proto.Problem;
import coop.sahkar.proto.SealedTicket;
import coop.sahkar.proto.Ticket;
import coop.sahkar.proto.v1.Delta;
import coop.sahkar.proto.v1.GenerationEvent;
import coop.sahkar.proto.v1.Started;
import coop.sahkar.worker.head.GenerationEnd;
import coop.sahkar.worker.head.GenerationSink;
import coop.sahkar.worker.head.GenerationStart;
import coop.sahkar.worker.headservice.GenerationEvents;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.Optional;
import java.util.function.Consumer;

/**
 * A gateway's streaming call to a head. Events arrive in order and on request, are delayed while
 * the network is cut, and stop when either side dies.
 */
final class VirtualHeadCall implements GenerationSink {
    private static final long RETRY_MILLIS = 20;
    private static final long HEARTBEAT_MILLIS = 1000;

    private final VirtualGeneration generation;
    private final Call call;
    private final VirtualWorker worker;
    private final ControlPath path;
    private final SealedTicket ticket;
    private final World world;
    private final int boot;
    private final Deque<GenerationEvent> events = new ArrayDeque<>();
    private int epoch;
    private int requested;
    private boolean awaitingRequest;
    private boolean flushScheduled;
    private int prefilled;
    private long lastEventMillis;
    private boolean closed;

    VirtualHeadCall(
            VirtualGeneration generation,
            Call call,
            VirtualWorker worker,
            SealedTicket ticket,
            World world) {
        this.generation = generation;
        this.call = call;
        this.worker = worker;
        this.path = worker.control().pathTo(generation.gateway());
        this.ticket = ticket;
        this.world = world;
        this.boot = worker.boot();
        this.epoch = ticket.ticket().epoch();
    }

    boolean targets(VirtualWorker other) {
        return worker == other;
    }

    /** Asks the head to run the generation. */
    void run(GenerationStart start) {
        sendToHead(() -> startAtHead(start));
    }

    private void startAtHead(GenerationStart start) {
        Optional<Problem> denied = worker.directory().admitHead(ticket);
        if (denied.isPresent()) {
            onFailed(denied.get(), "");
            return;
        }
        emit(
                GenerationEvent.newBuilder()
                        .setStarted(Started.newBuilder().setPromptTokens(start.prompt().length))
                        .build());
        Ticket opened = ticket.ticket();
        VirtualStage stage = worker.directory().find(opened.session(), opened.epoch());
        if (closed) {
            worker.directory().forget(opened.session(), opened.epoch());
        } else if (stage == null || !stage.start(start)) {
            onFailed(
                    Problem.of(Problem.Kind.OVERLOADED, "The stage's mailbox is full."), worker.id);
        } else {
            sendHeartbeats(stage);
        }
    }

    /** Reports for an engine that is in a long batch, as the head's service does. */
    private void sendHeartbeats(VirtualStage stage) {
        if (!closed) {
            if (world.nowMillis() - lastEventMillis >= HEARTBEAT_MILLIS
                    && stage.engine().isBusy()) {
                onAlive(0, 0);
            }
            worker.schedule(HEARTBEAT_MILLIS, () -> sendHeartbeats(stage));
        }
    }

    /** Cancels the call from the gateway's side. */
    void cancel() {
        if (!closed) {
            closed = true;
            events.clear();
            sendToHead(this::cancelAtHead);
        }
    }

    private void cancelAtHead() {
        Ticket opened = ticket.ticket();
        for (VirtualStage stage : worker.stages()) {
            stage.cancel(opened.session(), opened.epoch());
        }
        worker.directory().forget(opened.session(), epoch);
    }

    /** Probes the head's liveness; reports false if no reply arrives within the timeout. */
    void probe(long timeoutMillis, Consumer<Boolean> callback) {
        boolean reachable = path.isConnected() && worker.isUp() && !worker.isPaused();
        long roundTripMillis = 2L * path.latencyMillis();
        boolean alive = reachable && worker.boot() == boot && roundTripMillis < timeoutMillis;
        world.scheduler()
                .after(alive ? roundTripMillis : timeoutMillis, () -> callback.accept(alive));
    }

    /** The gateway notices the worker's death only if the connection is closed. */
    void onWorkerDied(boolean closesConnections, long detectionMillis) {
        if (closesConnections) {
            world.scheduler().after(detectionMillis, this::onBroken);
        }
    }

    private void onBroken() {
        if (!closed) {
            closed = true;
            generation.onCallBroken(call);
        }
    }

    private void sendToHead(Runnable action) {
        world.scheduler()
                .after(
                        path.latencyMillis(),
                        () -> {
                            if (!worker.isUp() || worker.boot() != boot) {
                                world.scheduler().after(path.latencyMillis(), this::onBroken);
                            } else if (path.isConnected()) {
                                worker.runWhenUnpaused(action);
                            } else {
                                world.scheduler().after(RETRY_MILLIS, () -> sendToHead(action));
                            }
                        });
    }

    private void emit(GenerationEvent event) {
        if (!closed) {
            events.addLast(event);
            lastEventMillis = world.nowMillis();
            scheduleFlush(path.latencyMillis());
        }
    }

    private void scheduleFlush(long millis) {
        if (!flushScheduled) {
            flushScheduled = true;
            world.scheduler()
                    .after(
                            millis,
                            () -> {
                                flushScheduled = false;
                                flush();
                            });
        }
    }

    /** Allows one more event to be delivered, as gRPC's flow control does. */
    void requestNext() {
        requested++;
        if (awaitingRequest) {
            awaitingRequest = false;
            scheduleFlush(0);
        }
    }

    private void flush() {
        if (!path.isConnected()) {
            scheduleFlush(RETRY_MILLIS);
            return;
        }
        while (!closed && !events.isEmpty()) {
            if (requested == 0) {
                awaitingRequest = true;
                return;
            }
            requested--;
            GenerationEvent event = events.removeFirst();
            closed = event.hasFailed() || event.hasFinished();
            generation.onEvent(call, event);
        }
    }

    @Override
    public void onPrefill(int positions) {
        prefilled = positions;
        emit(GenerationEvents.prefilled(positions));
    }

    @Override
    public void onAlive(int position, int target) {
        if (events.isEmpty()) {
            emit(GenerationEvents.heartbeat(prefilled, position, target));
        }
    }

    @Override
    public void onDelta(int position, int[] tokens, String text) {
        generation.checkCommitted(worker.id, position, tokens);
        Delta.Builder delta = Delta.newBuilder().setPosition(position).setText(text);
        for (int token : tokens) {
            delta.addTokens(token);
        }
        emit(GenerationEvent.newBuilder().setDelta(delta).build());
    }

    @Override
    public void onFinished(GenerationEnd end) {
        removeSession();
        emit(GenerationEvents.finished(end));
    }

    @Override
    public void onRerouted(SealedTicket route, long repairMicros) {
        epoch = route.ticket().epoch();
        generation.trace("continues on route " + VirtualGeneration.formatRoute(route.ticket()));
        emit(GenerationEvents.rerouted(route, repairMicros));
    }

    @Override
    public void onHeadLeaving() {
        generation.trace("is asked to migrate from " + worker.id);
        emit(GenerationEvents.leaving());
    }

    @Override
    public void onNoSpareRoute(Problem problem, String workerId) {
        failed(problem, workerId, true);
    }

    @Override
    public void onFailed(Problem problem, String workerId) {
        failed(problem, workerId, false);
    }

    private void failed(Problem problem, String workerId, boolean noSpare) {
        generation.trace("fails at " + worker.id + ": " + problem.message());
        removeSession();
        emit(GenerationEvents.failed(problem, workerId, noSpare));
    }

    private void removeSession() {
        worker.directory().forget(ticket.ticket().session(), epoch);
    }
}
