package coop.sahkar.worker.engine;

import coop.sahkar.proto.Problem;
import coop.sahkar.proto.RouteStage;
import coop.sahkar.proto.SessionId;
import coop.sahkar.proto.Ticket;
import coop.sahkar.worker.boundarylog.LogStorage;
import coop.sahkar.worker.engine.batch.BatchOutputSender;
import coop.sahkar.worker.engine.batch.BatchPolicy;
import coop.sahkar.worker.engine.batch.BatchScheduler;
import coop.sahkar.worker.engine.session.Admission;
import coop.sahkar.worker.engine.session.BatchSlice;
import coop.sahkar.worker.engine.session.FrameRules;
import coop.sahkar.worker.engine.session.FrameTensors;
import coop.sahkar.worker.engine.session.Outbox;
import coop.sahkar.worker.engine.session.OutgoingKvTransfer;
import coop.sahkar.worker.engine.session.SessionTable;
import coop.sahkar.worker.engine.session.StageMetrics;
import coop.sahkar.worker.engine.session.StageSession;
import coop.sahkar.worker.head.Chunk;
import coop.sahkar.worker.head.GenerationStart;
import coop.sahkar.worker.head.HeadGeneration;
import coop.sahkar.worker.head.RerouteResult;
import coop.sahkar.worker.stage.BatchInput;
import coop.sahkar.worker.stage.EngineLimits;
import coop.sahkar.worker.stage.Links;
import coop.sahkar.worker.stage.LoadedStage;
import coop.sahkar.worker.stage.Stage;
import coop.sahkar.worker.stage.StageMessage;
import coop.sahkar.worker.stage.StageMessage.Close;
import coop.sahkar.worker.stage.StageMessage.Failed;
import coop.sahkar.worker.stage.StageMessage.Frame;
import coop.sahkar.worker.stage.StageMessage.Frames;
import coop.sahkar.worker.stage.StageMessage.KvChunk;
import coop.sahkar.worker.stage.StageMessage.KvRequest;
import coop.sahkar.worker.stage.StageMessage.Leaving;
import coop.sahkar.worker.stage.StageMessage.Open;
import coop.sahkar.worker.stage.StageMessage.Probe;
import coop.sahkar.worker.stage.StageMessage.ProbeResponse;
import coop.sahkar.worker.stage.StageMessage.Progress;
import coop.sahkar.worker.stage.StageMessage.ResendRequest;
import coop.sahkar.worker.stage.StageMessage.Token;
import coop.sahkar.worker.stage.StageMessage.Tokens;
import coop.sahkar.worker.stage.StageShape;
import java.util.List;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import java.util.function.LongSupplier;
import org.jspecify.annotations.Nullable;

/**
 * A stage's logic without a thread: handles messages, computes one batch at a time and forwards the
 * results. Driven by the engine's single thread, or by a simulation's loop.
 */
public final class StageCore {
    private static final long ORPHAN_TIMEOUT_NANOS =
            TimeUnit.MILLISECONDS.toNanos(EngineLimits.ORPHAN_MILLIS);

    private final StageShape shape;
    private final EngineLimits limits;
    private final LongSupplier nanoClock;
    private final StageMetrics meter;
    private final Outbox outbox;
    private final SessionTable table;
    private final BatchScheduler scheduler;
    private final GenerationManager generations;
    private final Admission admission;
    private final BatchExecutor executor;
    private final ReplayHandler replay;
    private final RouteRepairer repairs;
    private final SessionCloser closer;
    private final KvTransferSender kvSender;
    private final KvTransferReceiver kvReceiver;
    private final MigrationRequester migration;

    /**
     * Creates the core for a loaded stage.
     *
     * @param nanoClock the clock for timeouts and timestamps
     * @param hardwareClock measures how long batches take
     */
    StageCore(
            LoadedStage loaded,
            BatchInput rows,
            Links links,
            EngineLimits limits,
            LogStorage logs,
            BatchPolicy requested,
            StageMetrics meter,
            LongSupplier nanoClock,
            LongSupplier hardwareClock,
            RouteRepairer.RouteRequester routes) {
        Stage stage = loaded.stage();
        // A recurrent stage would have to recompute everything to roll back a rejected draft token.
        BatchPolicy policy = stage.recurrent() ? requested.withDrafts(0) : requested;
        this.shape = stage.shape();
        this.limits = limits;
        this.nanoClock = nanoClock;
        this.meter = meter;
        this.outbox = new Outbox(links);
        this.table = new SessionTable(stage, limits, logs, meter);
        this.scheduler = new BatchScheduler(stage, policy, rows, hardwareClock);
        this.admission = new Admission(table, shape, limits);
        this.replay = new ReplayHandler(outbox, meter, limits, policy);
        this.generations = new GenerationManager(loaded.vocabulary(), policy, limits);
        this.executor =
                new BatchExecutor(
                        stage,
                        rows,
                        table,
                        scheduler,
                        new BatchOutputSender(stage, outbox),
                        generations,
                        meter,
                        nanoClock,
                        hardwareClock,
                        this::accept,
                        this::onComputeFailed);
        this.kvSender = new KvTransferSender(table, scheduler, outbox, stage, limits);
        this.kvReceiver = new KvTransferReceiver(table, stage, outbox, replay, meter, limits);
        this.closer =
                new SessionCloser(
                        table, scheduler, outbox, generations, admission, kvSender, nanoClock);
        this.migration = new MigrationRequester(table, outbox, generations);
        this.repairs =
                new RouteRepairer(
                        table,
                        scheduler,
                        outbox,
                        generations,
                        meter,
                        limits,
                        routes,
                        session -> feed(session, nanoClock.getAsLong()));
    }

    /** Handles a message from a peer. */
    public void accept(StageMessage message, long arrivedNanos) {
        switch (message) {
            case Open open -> onOpen(open);
            case Frames(List<Frame> frames) ->
                    frames.forEach(frame -> onFrame(frame, arrivedNanos));
            case Tokens(List<Token> tokens) -> onTokens(tokens, arrivedNanos);
            case Progress progress ->
                    ifCurrent(progress, s -> onProgress(s, progress, arrivedNanos));
            case ResendRequest
                            need -> // not counted as activity: the requester may itself be orphaned
                    ifCurrent(need, s -> resend(s, need.position(), nanoClock.getAsLong()));
            case Close close -> closer.onClose(close);
            case Failed failed -> ifCurrent(failed, s -> onFailed(s, failed));
            case Leaving leaving ->
                    ifCurrent(
                            leaving,
                            s ->
                                    repairs.onWorkerLeaving(
                                            s, leaving.workerId(), nanoClock.getAsLong()));
            case Probe probe -> onProbe(probe);
            case ProbeResponse answer -> ifCurrent(answer, s -> repairs.onProbeAnswer(s, answer));
            case KvRequest requested -> kvSender.onRequest(requested, nanoClock.getAsLong());
            case KvChunk part ->
                    ifCurrent(part, s -> kvReceiver.onPart(s, part, nanoClock.getAsLong()));
        }
    }

    /** Starts a generation on this head, or reports to its sink why it cannot. */
    void start(GenerationStart requested) {
        Ticket ticket = requested.ticket().ticket();
        StageSession existing = table.findIncludingCached(ticket.session());
        GenerationStart start = GenerationManager.resumeIfSameTurn(requested, existing);
        Problem problem = generations.validate(start, shape);
        if (problem == null) {
            problem =
                    existing == null
                            ? admission.checkAdmission(ticket, 0)
                            : generations.checkNewerEpoch(existing, ticket);
        }
        if (problem != null) {
            GenerationManager.reject(start, problem);
            return;
        }
        long now = nanoClock.getAsLong();
        Open open =
                generations.createOpen(
                        start, existing, existing == null ? table.findSharedPrefix(start) : null);
        StageSession session = existing;
        if (session == null) {
            forwardOpen(open);
            session = table.open(open, now);
        } else if (takeOver(session, open)) {
            forwardOpen(open);
            session.restoreKv();
        } else {
            GenerationManager.reject(start, admission.noCapacity(ticket));
            return;
        }
        HeadGeneration generation = generations.createGeneration(start, session.held(), now);
        session.attachGeneration(generation);
        generations.withGeneration(session, HeadGeneration::begin);
        feed(session, now);
    }

    /** Cancels the generation that was started in {@code epoch}. */
    public void cancel(SessionId id, int epoch) {
        StageSession session = table.find(id);
        HeadGeneration generation = session == null ? null : session.generation();
        if (session != null && generation != null && generation.startEpoch() == epoch) {
            generations.withGeneration(session, HeadGeneration::cancel);
            feed(session, nanoClock.getAsLong());
        }
    }

    /**
     * Handles a broken link. A head repairs the routes that use the worker; any other stage
     * notifies the heads and keeps its KV cache for a while. Each loss is reported only once per
     * route: if the head is unreachable too, the report comes back as another loss, and two lost
     * heads would be notified of each other forever.
     */
    void onPeerLost(String workerId, String reason) {
        Problem problem = RouteRepairer.lostProblem(workerId, reason);
        long now = nanoClock.getAsLong();
        for (StageSession session : table.all()) {
            kvReceiver.onPeerLost(session, workerId, now);
            if (session.generation() != null) {
                repairs.onWorkerLost(session, workerId, problem, now);
            } else if (session.outgoingTransfer() == null
                    && session.dependsOn(workerId)
                    && session.markPeerLost(workerId, now)) {
                RouteStage head = session.ticket().head();
                if (!head.workerId().equals(workerId)) {
                    Failed failed = new Failed(session.id(), session.epoch(), problem, workerId);
                    outbox.send(head, failed);
                }
            }
        }
    }

    /** Handles the result of a request for a replacement route. */
    void onRerouted(SessionId id, RerouteResult result) {
        StageSession session = table.find(id);
        if (session != null) {
            repairs.onRerouteResult(session, result, nanoClock.getAsLong());
        }
    }

    /** Resumes a generation that was waiting for draft tokens. */
    void onDraftReady(SessionId id) {
        StageSession session = table.find(id);
        if (session != null) {
            feed(session, nanoClock.getAsLong());
        }
    }

    /** Stops accepting new sessions and clears the prefix cache. */
    public void drain() {
        admission.drain();
        table.clearCache();
    }

    /** Sets the lent memory that cached sessions may use. */
    public void setSpareBytes(long bytes) {
        table.setSpareBytes(bytes);
    }

    /** Starts migrating running sessions to other workers, where there are any. */
    public void leave() {
        migration.start(nanoClock.getAsLong());
    }

    /** Runs all timeouts and retries. */
    void tick() {
        long now = nanoClock.getAsLong();
        long idleNanos = limits.idleTimeoutNanos(meter.slowestBatchNanos(now));
        table.expire(now);
        migration.tick(now);
        for (StageSession session : table.all()) {
            OutgoingKvTransfer transfer = session.outgoingTransfer();
            if (transfer != null) {
                kvSender.tick(session, transfer, now);
                continue;
            }
            kvReceiver.tick(session, now);
            if (replay.canContinue(session)) {
                resend(session, session.downstreamState().resendFrom(), now);
            }
            if (session.generation() != null) {
                repairs.tick(session, now);
                generations.withGeneration(session, generation -> generation.checkStall(now));
                feed(session, now);
            } else if (now - session.lastActiveNanos() > idleNanos
                    || session.isAbandoned(now, limits.scaleTimeout(ORPHAN_TIMEOUT_NANOS))) {
                closer.end(session, null, 0);
            } else if (session.requestedFrom() != FrameRules.NO_REQUEST) {
                replay.requestFrom(session, session.requestedFrom(), now);
            }
        }
    }

    /** True if a batch can be computed. */
    boolean hasWork() {
        return !scheduler.isEmpty();
    }

    public List<StageSession> sessions() {
        return table.all();
    }

    List<StageSession> cachedSessions() {
        return table.cachedSessions();
    }

    /** Returns how long an idle stage may sleep before a cached session expires. */
    long idleNanos() {
        return table.nanosToExpiry(nanoClock.getAsLong());
    }

    public int waitingRows() {
        return scheduler.waitingRows();
    }

    BatchExecutor executor() {
        return executor;
    }

    /** Runs work that was deferred while rows were waiting. */
    void onIdle() {
        generations.emitPending();
    }

    /** Fails all running sessions and clears the prefix cache. */
    void failAll(Problem problem) {
        for (StageSession session : table.all()) {
            closer.fail(session, problem, session.self().workerId(), null);
        }
        table.clearCache();
    }

    private void onOpen(Open open) {
        Ticket ticket = open.ticket().ticket();
        StageSession existing = table.findIncludingCached(ticket.session());
        if (existing != null
                && ticket.epoch() == existing.epoch()
                && existing.upstream() != null
                && !existing.isCached()) {
            if (existing.incomingTransfer() == null) {
                replay.reportHeld(
                        existing, nanoClock.getAsLong()); // duplicate Open: repeat the reply
            }
            return;
        }
        boolean stale = existing != null && existing.isStaleEpoch(ticket.epoch());
        if (stale || shape.isHead() || open.stage() < 1 || open.stage() >= ticket.stages().size()) {
            // Only the head itself opens a head's sessions.
            meter.droppedMessages.incrementAndGet();
            return;
        }
        if (existing != null
                && existing.outgoingTransfer() != null
                && existing.kv().isOffloaded()) {
            closer.free(
                    existing); // the session returned, but its KV cache is being transferred away
            existing = null;
        }
        long now = nanoClock.getAsLong();
        Problem problem =
                existing == null
                        ? admission.open(open, now, this::forwardOpen)
                        : admission.reopen(existing, open, now, this::forwardOpen);
        if (problem == null) {
            StageSession opened = table.find(ticket.session());
            if (opened != null && opened.isRenewedRoute()) {
                opened.restoreKv();
                scheduler.remove(opened);
                kvReceiver.onReopened(opened, open, now);
            }
            return;
        }
        if (existing != null) {
            closer.free(existing);
        }
        String self = ticket.stages().get(open.stage()).workerId();
        outbox.send(ticket.head(), new Failed(ticket.session(), ticket.epoch(), problem, self));
    }

    /**
     * Forwards the {@code Open} before a long chat's KV cache is restored here, so that all stages
     * restore in parallel.
     */
    private void forwardOpen(Open open) {
        List<RouteStage> route = open.ticket().ticket().stages();
        int next = open.stage() + 1;
        if (next < route.size()) {
            outbox.send(route.get(next), open.forNextStage());
        }
    }

    private void onFrame(Frame frame, long arrivedNanos) {
        StageSession session = findCurrent(frame.session(), frame.epoch());
        if (session == null || session.upstream() == null) {
            return;
        }
        session.touch(arrivedNanos);
        Problem problem = FrameTensors.validate(frame, shape, session);
        if (problem != null) {
            RouteStage sender = session.ticket().stages().get(session.index() - 1);
            closer.fail(session, problem, sender.workerId(), null);
            return;
        }
        switch (FrameRules.onFrame(
                session.epoch(),
                session.end(),
                session.requestedFrom(),
                frame.epoch(),
                frame.firstPosition())) {
            case FrameRules.Compute _ -> {
                int validEnd = session.drafts().firstMismatch(frame);
                if (validEnd == frame.firstPosition() && session.accept(frame, arrivedNanos)) {
                    scheduler.markReady(session);
                } else {
                    int missingFrom = Math.min(validEnd, session.end());
                    replay.requestFrom(session, missingFrom, nanoClock.getAsLong());
                }
            }
            case FrameRules.RequestFrom(int position) ->
                    replay.requestFrom(session, position, nanoClock.getAsLong());
            case FrameRules.Wait _ -> meter.gapDroppedFrames.incrementAndGet();
            case FrameRules.Stale _ -> meter.droppedMessages.incrementAndGet();
        }
    }

    private void onTokens(List<Token> tokens, long arrivedNanos) {
        for (int i = 0; i < tokens.size(); i++) {
            Token token = tokens.get(i);
            StageSession session = findCurrent(token.session(), token.epoch());
            if (session == null) {
                continue;
            }
            meter.onToken(session, token);
            generations.withGeneration(session, head -> head.onToken(token, nanoClock.getAsLong()));
            generations.scheduleEmit(session);
            int next = i + 1;
            if (next == tokens.size() || !tokens.get(next).session().equals(token.session())) {
                feed(session, arrivedNanos); // only after all tokens of this round trip
            }
        }
    }

    private void onProgress(StageSession session, Progress progress, long arrivedNanos) {
        generations.withGeneration(
                session, head -> head.onProgress(progress.position(), nanoClock.getAsLong()));
        feed(session, arrivedNanos);
    }

    private void resend(StageSession session, int position, long nowNanos) {
        if (!replay.resendFrom(session, position, nowNanos)) {
            generations.withGeneration(session, head -> head.rewind(position));
            feed(session, nowNanos);
        }
    }

    private void onFailed(StageSession session, Failed failed) {
        long now = nanoClock.getAsLong();
        repairs.onStageFailed(session, failed, now);
        feed(session, now);
    }

    private void onProbe(Probe probe) {
        Ticket ticket = probe.ticket().ticket();
        ProbeResponse answer =
                RouteRepairer.probeAnswer(probe, table.find(ticket.session()), meter);
        outbox.send(ticket.head(), answer);
    }

    private void ifCurrent(StageMessage.SessionMessage message, Consumer<StageSession> action) {
        StageSession session = findCurrent(message.session(), message.epoch());
        if (session != null) {
            action.accept(session);
        }
    }

    /**
     * Returns the session that a message is for; null, counted as dropped, if it is not active here
     * in this epoch.
     */
    private @Nullable StageSession findCurrent(SessionId id, int epoch) {
        StageSession session = table.find(id);
        if (session == null || session.epoch() != epoch || session.outgoingTransfer() != null) {
            meter.droppedMessages.incrementAndGet();
            return null;
        }
        return session;
    }

    /**
     * Queues a generation's next rows on its own stage, or ends the session if the generation is
     * over.
     */
    private void feed(StageSession session, long arrivedNanos) {
        HeadGeneration generation = session.generation();
        if (generation == null) {
            return;
        }
        if (generation.isDone()) {
            meter.drafts.addAndGet(generation.drafts());
            meter.draftsAccepted.addAndGet(generation.draftsAccepted());
            closer.endEverywhere(session);
            return;
        }
        int drafts = generations.maxDrafts(table.all().size(), session);
        for (Chunk next = generation.nextChunk(drafts, arrivedNanos);
                next != null;
                next = generation.nextChunk(drafts, arrivedNanos)) {
            if (session.accept(GenerationManager.frame(session, next), arrivedNanos)) {
                scheduler.markReady(session);
            } else { // draft tokens did not fit in this stage, or it had to truncate further
                generation.rewind(session.end());
            }
        }
    }

    private void onComputeFailed(BatchSlice slice, Exception cause) {
        StageSession session = slice.session();
        closer.fail(
                session,
                BatchOutputSender.toProblem(slice, cause),
                session.self().workerId(),
                null);
    }

    /**
     * Moves a session to a newer route that a coordinator opened here; false if capacity is
     * lacking.
     */
    private boolean takeOver(StageSession existing, Open open) {
        Problem replaced =
                Problem.of(Problem.Kind.CANCELLED, "A newer route has taken the session over.");
        generations.withGeneration(existing, generation -> generation.fail(replaced, ""));
        scheduler.remove(existing);
        if (!table.reroute(existing, open)) {
            closer.free(existing);
            return false;
        }
        return true;
    }
}
