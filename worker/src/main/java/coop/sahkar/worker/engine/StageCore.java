package coop.sahkar.worker.engine;

import coop.sahkar.proto.Problem;
import coop.sahkar.proto.RouteStage;
import coop.sahkar.proto.SealedTicket;
import coop.sahkar.proto.SessionId;
import coop.sahkar.proto.Ticket;
import coop.sahkar.worker.boundarylog.BoundaryLog;
import coop.sahkar.worker.boundarylog.LogStorage;
import coop.sahkar.worker.engine.batch.BatchOutput;
import coop.sahkar.worker.engine.batch.BatchOutputReader;
import coop.sahkar.worker.engine.batch.BatchPolicy;
import coop.sahkar.worker.engine.batch.BatchResult;
import coop.sahkar.worker.engine.batch.BatchScheduler;
import coop.sahkar.worker.engine.batch.BatchSizer;
import coop.sahkar.worker.engine.batch.ScheduledBatch;
import coop.sahkar.worker.engine.session.Admission;
import coop.sahkar.worker.engine.session.BatchSlice;
import coop.sahkar.worker.engine.session.DraftSlice;
import coop.sahkar.worker.engine.session.Envelope;
import coop.sahkar.worker.engine.session.FrameRules;
import coop.sahkar.worker.engine.session.FrameTensors;
import coop.sahkar.worker.engine.session.Outbox;
import coop.sahkar.worker.engine.session.PrefixCache;
import coop.sahkar.worker.engine.session.SessionTable;
import coop.sahkar.worker.engine.session.StageMetrics;
import coop.sahkar.worker.engine.session.StageSession;
import coop.sahkar.worker.head.Chunk;
import coop.sahkar.worker.head.GenerationEnd;
import coop.sahkar.worker.head.GenerationStart;
import coop.sahkar.worker.head.HeadGeneration;
import coop.sahkar.worker.head.RerouteResult;
import coop.sahkar.worker.head.RouteMonitor;
import coop.sahkar.worker.head.RouteRepair;
import coop.sahkar.worker.head.RouteRequest;
import coop.sahkar.worker.stage.BatchInput;
import coop.sahkar.worker.stage.CachedPrefix;
import coop.sahkar.worker.stage.EngineLimits;
import coop.sahkar.worker.stage.FrameSlicer;
import coop.sahkar.worker.stage.HandoverMessage;
import coop.sahkar.worker.stage.HandoverMessage.HandoverReply;
import coop.sahkar.worker.stage.HandoverMessage.HandoverReport;
import coop.sahkar.worker.stage.HandoverMessage.StandbyOpen;
import coop.sahkar.worker.stage.HandoverMessage.StandbyRequest;
import coop.sahkar.worker.stage.HandoverMessage.StandbyRows;
import coop.sahkar.worker.stage.Links;
import coop.sahkar.worker.stage.LoadedStage;
import coop.sahkar.worker.stage.Stage;
import coop.sahkar.worker.stage.StageException;
import coop.sahkar.worker.stage.StageMessage;
import coop.sahkar.worker.stage.StageMessage.Close;
import coop.sahkar.worker.stage.StageMessage.CostSurvey;
import coop.sahkar.worker.stage.StageMessage.Credit;
import coop.sahkar.worker.stage.StageMessage.DraftFrame;
import coop.sahkar.worker.stage.StageMessage.DraftFrames;
import coop.sahkar.worker.stage.StageMessage.DraftsLost;
import coop.sahkar.worker.stage.StageMessage.Failed;
import coop.sahkar.worker.stage.StageMessage.Frame;
import coop.sahkar.worker.stage.StageMessage.Frames;
import coop.sahkar.worker.stage.StageMessage.Leaving;
import coop.sahkar.worker.stage.StageMessage.Open;
import coop.sahkar.worker.stage.StageMessage.Probe;
import coop.sahkar.worker.stage.StageMessage.ProbeResponse;
import coop.sahkar.worker.stage.StageMessage.Progress;
import coop.sahkar.worker.stage.StageMessage.ResendRequest;
import coop.sahkar.worker.stage.StageMessage.Token;
import coop.sahkar.worker.stage.StageMessage.Tokens;
import coop.sahkar.worker.stage.StageShape;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import java.util.function.LongSupplier;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * A stage's state machine, without a thread. The engine's thread or a simulation drives it by
 * alternating between two things:
 *
 * <ol>
 *   <li><b>Events</b> ({@link #accept}, {@link #start}, {@link #tick} and others) open and close
 *       sessions and queue their rows. They send their messages at once, because some must leave
 *       before slow local work: an {@code Open} is forwarded before the KV cache is restored.
 *   <li><b>Steps</b>: {@link #schedule} returns a batch, the driver computes it, and {@link
 *       #update} returns the messages to send. {@link BatchExecutor} is that sequence.
 * </ol>
 *
 * <p>{@link StageSession} lists the states of a session. On a head, each running session also has a
 * {@link HeadGeneration}, which turns the tail's tokens into the next rows and decides when the
 * route needs repair; this class carries out those decisions. The classes that it delegates to
 * never call back into it.
 */
public final class StageCore {
    private static final Logger LOG = LoggerFactory.getLogger(StageCore.class);

    private static final long ORPHAN_TIMEOUT_NANOS =
            TimeUnit.MILLISECONDS.toNanos(EngineLimits.ORPHAN_MILLIS);

    private final StageShape shape;
    private final EngineLimits limits;
    private final LongSupplier nanoClock;
    private final StageMetrics meter;
    private final Outbox outbox;
    private final SessionTable table;
    private final BatchSizer sizer;
    private final BatchScheduler scheduler;
    private final CostSurveyor surveyor;
    private final GenerationManager generations;
    private final Admission admission;
    private final BatchOutputReader outputs;
    private final FlowControl flow;
    private final ReplayHandler replay;
    private final ProbeResponses probeResponses;
    private final Consumer<RouteRequest> routes;
    private final MigrationRequester migration;
    private final HandoverController handovers;
    private final StandbyReplay standby;
    private final Speculator speculator;

    /** True between {@link #schedule} and {@link #update}. */
    private boolean batchInProgress;

    /**
     * Creates the core for a loaded stage.
     *
     * @param nanoClock the clock for timeouts and timestamps
     * @param routes requests a route; the result arrives through the engine's mailbox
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
            Consumer<RouteRequest> routes) {
        Stage stage = loaded.stage();

        // A recurrent stage cannot roll back to the middle of a frame; its drafts are pipelined.
        BatchPolicy policy = stage.recurrent() ? requested.withDrafts(0) : requested;
        this.shape = stage.shape();
        this.limits = limits;
        this.nanoClock = nanoClock;
        this.meter = meter;
        this.outbox = new Outbox(links);
        this.table = new SessionTable(stage, limits, logs, meter);
        this.sizer = new BatchSizer(stage, policy, FlowControl.defaultChunkRows(shape));
        this.scheduler = new BatchScheduler(stage, sizer, rows);
        int frameRows = Math.min(sizer.times().maxRows(), FrameSlicer.maxRows(shape.width()));
        this.admission = new Admission(table, shape, limits);
        this.flow = new FlowControl(table, links, shape, limits.queueBytes());
        this.replay = new ReplayHandler(outbox, flow, meter, limits, frameRows);
        this.probeResponses = new ProbeResponses(meter, outbox, limits);
        this.generations = new GenerationManager(loaded, policy, limits);
        this.outputs = new BatchOutputReader(stage, nanoClock, table::size);
        this.migration = new MigrationRequester(table, links, generations, meter, limits);
        this.handovers = new HandoverController(links, meter, limits, routes);
        this.standby = new StandbyReplay(links, flow, limits, frameRows);
        this.speculator =
                new Speculator(stage, links, outbox, table, scheduler, requested.maxDrafts());
        this.surveyor = new CostSurveyor(stage, links, table, flow, sizer, requested.maxDrafts());
        this.routes = routes;
    }

    // Steps

    /**
     * Lets a head's generations queue pipelined drafts. Call this right before {@link #hasWork}.
     */
    void speculate() {
        speculator.feedDrafts(nanoClock.getAsLong());
    }

    /** Returns how long a stage with sessions may sleep, given the interval of its ticks. */
    long sleepNanos(long tickNanos) {
        long paced = speculator.nanosToNextFrame(nanoClock.getAsLong());
        return paced > 0 ? Math.min(paced, tickNanos) : tickNanos;
    }

    /** True if a batch can be scheduled. */
    boolean hasWork() {
        flow.refreshWindows();
        return scheduler.hasWork(table.all(), nanoClock.getAsLong());
    }

    /**
     * Takes the next batch out of the sessions' queues. Unless it is empty, the caller computes it
     * and then calls {@link #update}, with no other event in between.
     */
    ScheduledBatch schedule() {
        if (batchInProgress) {
            throw new IllegalStateException("the previous batch has no result yet");
        }
        ScheduledBatch batch = scheduler.pick(table.all());
        batchInProgress = batch.rows().count() > 0;
        return batch;
    }

    /**
     * Applies the scheduled batch's result to its sessions. Sends nothing: the caller does that.
     */
    BatchOutput update(ScheduledBatch batch, BatchResult result) {
        if (!batchInProgress) {
            throw new IllegalStateException("no batch is scheduled");
        }
        batchInProgress = false;
        BatchOutput output = new BatchOutput(new ArrayList<>(), new ArrayList<>());
        switch (result) {
            case BatchResult.Computed computed -> onComputed(batch, computed, output);
            case BatchResult.Rejected(StageException cause) -> {
                batch.slices().forEach(slice -> failSlice(slice, cause, output));
                batch.drafts().forEach(slice -> failDrafts(slice, cause, output));
            }
        }
        return output;
    }

    /**
     * Passes committed tokens to their clients. Call this after a batch's outputs have been sent,
     * or when there is no work, so that it never delays the next stage.
     */
    void emitTokens() {
        generations.emitPending();
    }

    /**
     * Queues the next chunk of each prompt in a head's batch. Call this after its outputs have been
     * sent.
     */
    void feedPrompts(ScheduledBatch batch) {
        for (BatchSlice slice : batch.slices()) {
            HeadGeneration generation = slice.session().generation();
            if (generation != null && generation.unfedRows() > 0) {
                feed(slice.session(), nanoClock.getAsLong());
            }
        }
    }

    private void onComputed(ScheduledBatch batch, BatchResult.Computed result, BatchOutput output) {
        long nanos = result.computeNanos();
        int micros = (int) Math.min(Integer.MAX_VALUE, TimeUnit.NANOSECONDS.toMicros(nanos));
        for (BatchSlice slice : batch.slices()) {
            StageSession session = slice.session();
            meter.rowsRecomputed.addAndGet(session.onComputed(slice));
            RouteStage next = session.downstream();
            BoundaryLog log = session.log();
            if (next != null && log != null) {
                for (Frame frame : outputs.frames(slice, outbox.codec(next), micros)) {
                    log.append(frame);
                    Frame toSend = session.downstreamState().toSend(frame);
                    if (toSend != null && session.forwardsTo() != null) {
                        session.downstreamState().onSent(toSend, result.doneNanos());
                        outbox.add(next, session.cipher().encrypt(toSend));
                    }
                }
            } else if (!session.profile().standby()) {
                try {
                    replyToHead(slice, micros, output);
                } catch (StageException | IllegalStateException | IllegalArgumentException e) {
                    // Bad logits or a sampling error affect only this session.
                    failSlice(slice, e, output);
                }
            }
            session.touch(result.doneNanos());
            if (session.state().isActive()) {
                table.checkpointIfDue(session);
            }
            acknowledge(slice, output);
        }
        batch.drafts().forEach(slice -> onDraftsComputed(slice, output));
        scheduler.onComputed(batch, table.all(), nanos, nanoClock.getAsLong());
        meter.setTimes(sizer.times());
        output.toPeers().addAll(outbox.drain());
    }

    /** Grants credit for more prefill. The rows that end a prompt need none: a token follows. */
    private void acknowledge(BatchSlice slice, BatchOutput output) {
        StageSession session = slice.session();
        RouteStage upstream = session.upstream();
        if (slice.wantToken() || !session.state().isActive()) {
            return;
        }
        if (session.profile().standby()) {
            output.toSelf().add(new Progress(session.id(), session.epoch(), slice.endPosition()));
        } else if (upstream != null) {
            output.toPeers().add(new Envelope(upstream, flow.credit(session, slice.endPosition())));
        }
    }

    private void onDraftsComputed(DraftSlice slice, BatchOutput output) {
        StageSession session = slice.session();
        RouteStage next = session.downstream();
        if (next != null) {
            speculator.forward(slice, next);
        } else if (session.state().isActive()) {
            try {
                sendTokens(session, outputs.sampleDrafts(session), output);
                session.draftTree().advance();
            } catch (StageException | IllegalStateException | IllegalArgumentException e) {
                failDrafts(slice, e, output);
            }
        }
    }

    private void sendTokens(StageSession session, List<Token> tokens, BatchOutput output) {
        if (session.index() > 0) {
            tokens.forEach(token -> outbox.add(session.ticket().head(), token));
        } else if (!tokens.isEmpty()) {
            output.toSelf().add(new Tokens(tokens));
        }
    }

    /** Adds the tail's reply to a slice: its sampled tokens, or an acknowledgement of prefill. */
    private void replyToHead(BatchSlice slice, int computeMicros, BatchOutput output)
            throws StageException {
        StageSession session = slice.session();
        RouteStage head = session.ticket().head();
        if (slice.wantToken()) {
            List<Token> tokens = outputs.sampleTokens(slice, computeMicros);
            sendTokens(session, tokens, output);
            session.draftTree().onSampled(tokens.getLast());
        } else {
            Progress progress = new Progress(session.id(), session.epoch(), slice.endPosition());
            if (session.index() == 0) {
                output.toSelf().add(progress);
            } else {
                output.toPeers().add(new Envelope(head, progress));
            }
        }
    }

    private void failSlice(BatchSlice slice, Exception cause, BatchOutput output) {
        StageSession session = slice.session();
        Problem problem =
                BatchOutputReader.toProblem(
                        session, slice.firstPosition(), slice.endPosition(), cause);
        output.toPeers().addAll(fail(session, problem, session.self().workerId()));
    }

    private void failDrafts(DraftSlice slice, Exception cause, BatchOutput output) {
        StageSession session = slice.session();
        if (session.state().isActive()) {
            Problem problem =
                    BatchOutputReader.toProblem(
                            session, session.end(), session.end() + slice.count(), cause);
            output.toPeers().addAll(fail(session, problem, session.self().workerId()));
        }
    }

    // Events

    /** Handles a message from a peer. */
    public void accept(StageMessage message, long arrivedNanos) {
        switch (message) {
            case Open open -> onOpen(open);
            case Frames(List<Frame> frames) ->
                    frames.forEach(frame -> onFrame(frame, arrivedNanos));
            case DraftFrames(List<DraftFrame> frames) ->
                    frames.forEach(frame -> onDraftFrame(frame, arrivedNanos));
            case DraftsLost lost ->
                    ifCurrent(lost, s -> onDraftsLost(s, lost.line(), arrivedNanos));
            case CostSurvey survey ->
                    ifCurrent(
                            survey,
                            s -> surveyor.onSurvey(s, survey, arrivedNanos, nanoClock.getAsLong()));
            case Tokens(List<Token> tokens) -> onTokens(tokens, arrivedNanos);
            case Progress progress ->
                    ifCurrent(progress, s -> onProgress(s, progress, arrivedNanos));
            // Not counted as activity: the requester may itself be orphaned.
            case ResendRequest request ->
                    ifCurrent(request, s -> onResendRequest(s, request.position(), arrivedNanos));
            case Credit credit -> ifCurrent(credit, s -> onCredit(s, credit));
            case Close close -> onClose(close);
            case Failed failed ->
                    ifCurrent(failed, s -> onStageFailed(s, failed, nanoClock.getAsLong()));
            case Leaving leaving -> ifCurrent(leaving, s -> onWorkerLeaving(s, leaving.workerId()));
            case HandoverMessage handover -> onHandover(handover, arrivedNanos);
            case Probe probe -> onProbe(probe);
            case ProbeResponse response -> ifCurrent(response, s -> onProbeResponse(s, response));
        }
    }

    /** Starts a generation on this head, or reports to its sink why it cannot. */
    void start(GenerationStart requested) {
        Ticket ticket = requested.ticket().ticket();
        preemptFlexFor(ticket);
        StageSession existing = table.findIncludingCached(ticket.session());
        GenerationStart start = GenerationManager.resumeIfSameTurn(requested, existing);
        Problem problem = generations.validate(start, shape);
        if (problem == null) {
            problem =
                    existing == null
                            ? admission.checkAdmission(
                                    ticket, 0, start.prompt().length + start.committed().length)
                            : generations.checkNewerEpoch(existing, ticket);
        }
        if (problem != null) {
            GenerationManager.reject(start, problem);
            return;
        }
        Open open =
                generations.createOpen(
                        start, existing, existing == null ? table.findSharedPrefix(start) : null);
        StageSession session = existing;
        if (session == null) {
            forwardOpen(open);
            session = table.open(open, nanoClock.getAsLong());
        } else if (takeOver(session, open)) {
            forwardOpen(open);
            session.restoreKv();
        } else {
            GenerationManager.reject(start, admission.noCapacity(open));
            return;
        }
        long now = nanoClock.getAsLong(); // restoring the KV cache can take seconds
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
            migration.setPending(id, false, nanoClock.getAsLong()); // another head may have it
        }
    }

    /**
     * Handles a broken link. A head repairs the routes that use the worker; any other stage
     * notifies the heads and keeps its KV cache for a while. Each loss is reported only once per
     * route: if the head is unreachable too, the report comes back as another loss, and two lost
     * heads would be notified of each other forever.
     */
    void onPeerLost(String workerId, String reason) {
        Problem problem = lostProblem(workerId, reason);
        long now = nanoClock.getAsLong();
        handovers.onPeerLost(workerId);
        migration.onPeerLost(workerId, now);
        for (StageSession session : table.all()) {
            if (session.profile().standby()) {
                continue; // it is not part of a route yet
            }
            if (session.generation() != null) {
                onWorkerLost(session, workerId, problem, now);
            } else if (session.dependsOn(workerId) && session.markPeerLost(workerId, now)) {
                RouteStage head = session.ticket().head();
                if (!head.workerId().equals(workerId)) {
                    Failed failed = new Failed(session.id(), session.epoch(), problem, workerId);
                    outbox.send(head, failed);
                }
            }
        }
    }

    /** Handles the result of a request for a replacement route. */
    void onRerouted(RouteRequest request, RerouteResult result) {
        StageSession session = table.findIncludingCached(request.newest().ticket().session());
        long now = nanoClock.getAsLong();
        if (session != null && request.standby()) {
            replace(session, handovers.onRoute(session, result, now));
        } else if (session != null) {
            onRerouteResult(session, result, now);
        }
    }

    /** Resumes a generation that was waiting for draft tokens. */
    void onDraftReady(SessionId id) {
        StageSession session = table.find(id);
        if (session != null) {
            feed(session, nanoClock.getAsLong());
        }
    }

    /** Hands all idle-only work back to its gateways. */
    void preemptFlex() {
        table.flexSessions().forEach(this::preempt);
    }

    /** Stops accepting new sessions; cached ones may continue. */
    public void drain() {
        admission.drain();
        migration.onUnassigned(nanoClock.getAsLong());
    }

    /** Sets the lent memory that cached sessions may use. */
    public void setSpareBytes(long bytes) {
        table.setSpareBytes(bytes);
    }

    /** Sets the stage's share of the budget for received rows. */
    void setQueueBytes(long bytes) {
        flow.setQueueBytes(bytes);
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
            if (!session.state().isActive()) {
                continue; // an earlier session has preempted it
            }
            speculator.reportLoss(session);
            recompute(session, replay.continueResend(session, now));
            if (session.generation() != null) {
                monitorRoute(session, now);
                generations.withGeneration(session, generation -> generation.heartbeat(now));
                feed(session, now);
            } else if (session.profile().standby()) {
                tickStandby(session, idleNanos, now);
            } else if (now - session.lastActiveNanos() > idleNanos
                    || session.isAbandoned(now, limits.scaleTimeout(ORPHAN_TIMEOUT_NANOS))) {
                end(session, session.profile().cacheMillis());
            } else if (session.requestedFrom() != FrameRules.NO_REQUEST) {
                replay.requestFrom(session, session.requestedFrom(), now);
            }
        }
    }

    SessionTable table() {
        return table;
    }

    public List<StageSession> sessions() {
        return table.all();
    }

    List<StageSession> cachedSessions() {
        return table.cachedSessions();
    }

    /** Returns how long an idle stage may sleep before a cached session needs a tick. */
    long idleNanos() {
        return meter.awaitedSessions.get() > 0
                ? MigrationRequester.RETRY_NANOS
                : table.nanosToExpiry(nanoClock.getAsLong());
    }

    public int waitingRows() {
        return scheduler.waitingRows();
    }

    /** Fails all running sessions and clears the prefix cache. */
    void failAll(Problem problem) {
        for (StageSession session : table.all()) {
            outbox.send(fail(session, problem, session.self().workerId()));
        }
        table.clearCache();
    }

    // Opening sessions and queueing rows

    private void onOpen(Open open) {
        Ticket ticket = open.ticket().ticket();
        preemptFlexFor(ticket);
        StageSession existing = table.findIncludingCached(ticket.session());
        if (existing != null
                && ticket.epoch() == existing.epoch()
                && existing.upstream() != null
                && !existing.isCached()) {
            // A duplicate Open: repeat the reply.
            replay.reportHeld(existing, nanoClock.getAsLong());
            return;
        }
        boolean stale = existing != null && existing.isStaleEpoch(ticket.epoch());
        if (stale || shape.isHead() || open.stage() < 1 || open.stage() >= ticket.stages().size()) {
            // Only the head itself opens a head's sessions.
            meter.droppedMessages.incrementAndGet();
            return;
        }
        long now = nanoClock.getAsLong();
        boolean stoodBy = existing != null && existing.profile().standby();
        Problem problem =
                existing == null ? admission.checkOpen(open) : admission.reopen(existing, open);
        if (problem != null) {
            if (existing != null && !existing.isCached()) {
                cacheOrFree(existing, existing.profile().cacheMillis());
            }
            String self = ticket.stages().get(open.stage()).workerId();
            outbox.send(ticket.head(), new Failed(ticket.session(), ticket.epoch(), problem, self));
            return;
        }
        forwardOpen(open);
        StageSession session = existing == null ? table.open(open, now) : existing;
        if (session.isRenewedRoute()) {
            session.restoreKv();
            scheduler.remove(session);
            replay.reportHeld(session, nanoClock.getAsLong());
        }
        session.touch(nanoClock.getAsLong());
        if (stoodBy) {
            meter.handovers.incrementAndGet();
            meter.rowsHandedOver.addAndGet(session.held());
        }
    }

    /**
     * Forwards the {@code Open} before a long chat's KV cache is restored here, so that all stages
     * restore in parallel.
     */
    private void forwardOpen(Open open) {
        List<RouteStage> route = open.ticket().ticket().stages();
        int next = open.stage() + 1;
        if (next < route.size() && !open.profile().standby()) {
            outbox.send(route.get(next), open.forNextStage());
        }
    }

    private void onFrame(Frame received, long arrivedNanos) {
        StageSession session = findCurrent(received.session(), received.epoch());
        RouteStage sender = session == null ? null : session.upstream();
        if (session == null || sender == null) {
            return;
        }
        session.touch(arrivedNanos);
        Frame frame = session.cipher().decrypt(received);
        Problem problem = FrameTensors.validate(frame, shape, session);
        if (problem != null) {
            outbox.send(fail(session, problem, sender.workerId()));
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
                    if (session.waitingRows() == 0) {
                        // A non-causal image is computed whole, even if it exceeds the window.
                        outbox.send(sender, flow.credit(session, session.end()));
                    }
                    grow(session);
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

    private void onDraftFrame(DraftFrame frame, long arrivedNanos) {
        StageSession session = findCurrent(frame.session(), frame.epoch());
        RouteStage sender = session == null ? null : session.upstream();
        if (session == null || sender == null) {
            return;
        }
        session.touch(arrivedNanos);
        Problem problem = speculator.onFrame(session, frame);
        if (problem == null) {
            speculator.reportLoss(session);
            grow(session);
        } else {
            outbox.send(fail(session, problem, sender.workerId()));
        }
    }

    private void onDraftsLost(StageSession session, int line, long arrivedNanos) {
        generations.withGeneration(session, head -> head.onDraftsLost(line));
        feed(session, arrivedNanos);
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
        if (session.generation() == null && session.profile().standby()) {
            standby.report(session, nanoClock.getAsLong());
            return;
        }
        generations.withGeneration(
                session, head -> head.onProgress(progress.position(), nanoClock.getAsLong()));
        feed(session, arrivedNanos);
    }

    private void onResendRequest(StageSession session, int position, long arrivedNanos) {
        if (!replay.isAnswered(session, position, arrivedNanos)) {
            recompute(session, replay.resendFrom(session, position, nanoClock.getAsLong()));
        }
    }

    private void onCredit(StageSession session, Credit credit) {
        session.downstreamState().onCredit(credit.position(), credit.windowBytes());
        recompute(session, replay.continueResend(session, nanoClock.getAsLong()));
    }

    /** Feeds a head's tokens again from the position that its log could not replay, if any. */
    private void recompute(StageSession session, int position) {
        if (position != FrameRules.NO_REQUEST) {
            generations.withGeneration(session, head -> head.rewind(position));
            feed(session, nanoClock.getAsLong());
        }
    }

    private void onProbe(Probe probe) {
        Ticket ticket = probe.ticket().ticket();
        StageSession session = table.find(ticket.session());
        long now = nanoClock.getAsLong();
        if (session != null && session.epoch() == ticket.epoch()) {
            session.touch(now); // other stages may prefill or replay for hours
        }
        outbox.send(ticket.head(), probeResponses.of(probe, session, now));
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
        if (session == null || session.epoch() != epoch) {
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
        if (generation == null || !session.state().isActive()) {
            return;
        }
        if (!session.profile().standby()) {
            speculator.sync(session, generation);
            surveyor.startIfDue(session, generation, nanoClock.getAsLong());
        }
        if (speculator.reportLoss(session)) {
            speculator.sync(session, generation);
        }
        if (generation.isDone()) {
            meter.drafts.addAndGet(generation.drafts());
            meter.draftsAccepted.addAndGet(generation.draftsAccepted());
            GenerationEnd end = generation.end();
            if (end != null && !session.profile().standby()) {
                int cached = Math.min(end.reusedTokens(), end.promptTokens());
                meter.recordTurn(
                        cached,
                        end.promptTokens() - cached,
                        end.completionTokens(),
                        end.draftsAccepted());
            }
            endEverywhere(session);
            return;
        }
        generation.releaseImages(session.held());

        for (Chunk next = nextChunk(session, generation, arrivedNanos);
                next != null;
                next = nextChunk(session, generation, arrivedNanos)) {
            if (session.accept(GenerationManager.frame(session, next), arrivedNanos)) {
                scheduler.markReady(session);
            } else { // draft tokens did not fit in this stage, or it had to truncate further
                generation.rewind(session.end());
                speculator.sync(session, generation);
            }
        }
        grow(session);
    }

    /** Only one chunk is queued at a time, so that each is sized by the latest costs and load. */
    private @Nullable Chunk nextChunk(
            StageSession session, HeadGeneration generation, long nowNanos) {
        if (generation.unfedRows() == 0
                || (session.waitingRows() > 0 && session.end() == generation.fed())) {
            return null;
        }
        int drafts = generations.maxDrafts(table.size(), session);
        if (generation.unfedRows() == 1) {
            return generation.nextChunk(1, Integer.MAX_VALUE, drafts, nowNanos);
        }
        BatchSizer.Prefill plan = sizer.prefill(session, generation, table.all());
        return generation.nextChunk(plan.rows(), plan.windowRows(), drafts, nowNanos);
    }

    /** Reserves KV cells for a session's queued rows, preempting sessions until they fit. */
    private void grow(StageSession session) {
        for (StageSession victim = table.grow(session);
                victim != null;
                victim = session.state().isActive() ? table.grow(session) : null) {
            preempt(victim);
        }
    }

    /** Clears the stage of idle-only work, for a session of the other kind. */
    private void preemptFlexFor(Ticket ticket) {
        if (!ticket.kv().flex()) {
            preemptFlex();
        }
    }

    /**
     * Caches a session and hands it back to its gateway, which resumes it when there is room. It
     * reserves nothing in any stage meanwhile, so stages cannot deadlock.
     */
    private void preempt(StageSession session) {
        Problem problem = admission.preemption(session);
        meter.preemptions.incrementAndGet();
        String self = session.self().workerId();
        if (session.generation() == null) {
            outbox.send(List.of(failureReport(session, problem, self)));
            end(session, session.profile().cacheMillis());
        } else {
            generations.withGeneration(session, generation -> generation.fail(problem, self));
            feed(session, nanoClock.getAsLong());
        }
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
        boolean moved = table.reroute(existing, open);
        if (!moved && !existing.isCached()) {
            cacheOrFree(existing, existing.profile().cacheMillis());
        }
        return moved;
    }

    // Closing sessions

    /** Handles a {@code Close} from the upstream stage or the head. */
    private void onClose(Close close) {
        StageSession session = table.findIncludingCached(close.session());
        if (session == null || close.epoch() < session.epoch()) {
            return;
        }
        if (close.thisStageOnly()) {
            free(session);
        } else if (!session.isCached()) {
            end(session, close.cacheMillis());
        } else if (close.cacheMillis() == 0) {
            free(session);
        }
    }

    /**
     * Ends a head's session in all stages, caching it unless its rows may be wrong. Stages beyond a
     * broken link may miss the message.
     */
    private void endEverywhere(StageSession session) {
        List<RouteStage> stages = session.ticket().stages();
        HeadGeneration generation = session.generation();
        int cacheMillis = generation == null ? 0 : generation.cacheTtlMillis();
        end(session, cacheMillis);
        if (generation != null && generation.hasFailed() && !session.profile().standby()) {
            for (int i = 2; i < stages.size(); i++) {
                // A stage on this worker forwards the Close itself. Sending it from here would
                // unregister that stage's session before its own Close arrives.
                if (!stages.get(i - 1).workerId().equals(session.self().workerId())) {
                    outbox.send(
                            stages.get(i), new Close(session.id(), session.epoch(), cacheMillis));
                }
            }
        }
    }

    /** Frees or caches a session on this stage and all downstream stages. */
    private void end(StageSession session, int cacheMillis) {
        RouteStage next = session.forwardsTo();
        if (next != null) {
            outbox.send(next, new Close(session.id(), session.epoch(), cacheMillis));
        }
        cacheOrFree(session, cacheMillis);
    }

    /** Ends a session on this stage only. */
    private void cacheOrFree(StageSession session, int cacheMillis) {
        if (cacheMillis > 0 && session.state().isActive()) {
            int cappedMillis = Math.min(cacheMillis, PrefixCache.MAX_TTL_MILLIS);
            scheduler.remove(session);
            long now = nanoClock.getAsLong();
            table.moveToCache(session, now, now + TimeUnit.MILLISECONDS.toNanos(cappedMillis));
        } else {
            free(session);
        }
    }

    /**
     * Fails a session, and caches it unless its rows may be wrong.
     *
     * @param workerId the worker at fault
     * @return the messages that report the failure to the head and close the downstream stages
     */
    private List<Envelope> fail(StageSession session, Problem problem, String workerId) {
        List<Envelope> messages = new ArrayList<>();
        if (session.generation() != null) {
            generations.withGeneration(session, generation -> generation.fail(problem, workerId));
        } else {
            messages.add(failureReport(session, problem, workerId));
        }
        RouteStage next = session.forwardsTo();
        int cacheMillis =
                HeadGeneration.mayTaintCache(problem) ? 0 : session.profile().cacheMillis();
        if (next != null) {
            messages.add(new Envelope(next, new Close(session.id(), session.epoch(), cacheMillis)));
        }
        cacheOrFree(session, cacheMillis);
        return messages;
    }

    private static Envelope failureReport(StageSession session, Problem problem, String workerId) {
        return session.profile().standby()
                ? StandbyReplay.refusal(session)
                : new Envelope(
                        session.ticket().head(),
                        new Failed(session.id(), session.epoch(), problem, workerId));
    }

    /** Frees a session on this stage only. */
    private void free(StageSession session) {
        scheduler.remove(session);
        table.remove(session);
    }

    // Handovers

    private void onHandover(HandoverMessage message, long arrivedNanos) {
        if (message instanceof StandbyOpen) {
            preemptFlexFor(message.ticket().ticket());
        }
        StageSession session = table.findIncludingCached(message.ticket().ticket().session());
        long now = nanoClock.getAsLong();
        switch (message) {
            case StandbyOpen(Open open) -> onStandbyOpen(open, session);
            case StandbyRequest request when session != null ->
                    standby.serve(session, request, arrivedNanos, now);
            case StandbyRows rows when session != null ->
                    onStandbyRows(session, rows, arrivedNanos);
            case HandoverReport report when report.status() == HandoverReport.Status.LEAVING ->
                    onCachedStageLeaving(session, report);
            case HandoverReport report when session != null ->
                    replace(session, handovers.onReport(session, report, now));
            case HandoverReply reply when session != null ->
                    migration.setPending(session.id(), reply.pending(), now);
            case StandbyRequest _, StandbyRows _, HandoverReport _, HandoverReply _ ->
                    meter.droppedMessages.incrementAndGet();
        }
    }

    private void onStandbyOpen(Open received, @Nullable StageSession existing) {
        if (shape.isHead()
                || received.ticket().ticket().epoch() < 2
                || (existing != null && existing.epoch() >= received.ticket().ticket().epoch())) {
            meter.droppedMessages.incrementAndGet(); // the next route has overtaken it
            return;
        }
        Open open = StandbyReplay.localOpen(received);
        if ((existing == null ? admission.checkOpen(open) : admission.reopen(existing, open))
                != null) {
            outbox.send(List.of(StandbyReplay.refusal(received.ticket(), received.stage())));
            return;
        }
        StageSession session =
                existing == null ? table.open(open, nanoClock.getAsLong()) : existing;
        session.restoreKv();
        scheduler.remove(session);
        session.touch(nanoClock.getAsLong());
        standby.report(session, nanoClock.getAsLong());
    }

    private void onStandbyRows(StageSession session, StandbyRows rows, long arrivedNanos) {
        if (session.isCached() || !StandbyReplay.isNext(session, rows)) {
            meter.droppedMessages.incrementAndGet();
            return;
        }
        Frame frame = session.cipher().decrypt(rows.frame());
        Problem problem = FrameTensors.validate(frame, shape, session);
        if (problem != null) {
            outbox.send(fail(session, problem, ""));
        } else if (session.accept(frame, arrivedNanos)) {
            session.touch(arrivedNanos);
            scheduler.markReady(session);
            standby.pull(session, nanoClock.getAsLong());
        }
    }

    /** A standby that has caught up waits for the next round or the switch, and is then cached. */
    private void tickStandby(StageSession session, long idleNanos, long nowNanos) {
        long timeoutNanos =
                StandbyReplay.hasCaughtUp(session)
                        ? limits.scaleTimeout(ORPHAN_TIMEOUT_NANOS)
                        : idleNanos;
        if (nowNanos - session.lastActiveNanos() > timeoutNanos) {
            cacheOrFree(session, session.profile().cacheMillis());
        } else {
            standby.pull(session, nowNanos);
        }
    }

    private void onCachedStageLeaving(@Nullable StageSession session, HandoverReport report) {
        RouteStage leaving = report.ticket().ticket().stages().get(report.sender());
        if (session != null
                && session.ticket().hasStage(leaving)
                && !leaving.workerId().equals(session.self().workerId())) {
            onWorkerLeaving(session, leaving.workerId());
        } else {
            outbox.send(leaving, new HandoverReply(report.ticket(), report.sender(), false));
        }
    }

    /** The gateway moves a session whose head's own worker is leaving. */
    private void onWorkerLeaving(StageSession session, String workerId) {
        if (session.index() == 0
                && !session.profile().standby()
                && !workerId.equals(session.self().workerId())) {
            replace(session, handovers.onLeaving(session, workerId, nanoClock.getAsLong()));
        }
    }

    /** Asks for a route without these workers, whose successors are as ready as they can be. */
    private void replace(StageSession session, Set<String> leaving) {
        HeadGeneration generation = session.generation();
        if (generation != null && !generation.isDone() && !leaving.isEmpty()) {
            long now = nanoClock.getAsLong();
            applyRepair(session, generation.repair().onWorkersLeaving(leaving, now), now);
        }
    }

    // Failure detection and route repair, on the head

    private void onWorkerLost(
            StageSession session, String workerId, Problem reason, long nowNanos) {
        HeadGeneration generation = session.generation();
        if (generation != null && !generation.isDone()) {
            applyRepair(
                    session,
                    generation.repair().onWorkerLost(workerId, reason, nowNanos),
                    nowNanos);
        }
    }

    /** Handles a stage's failure by repairing the route or failing the generation. */
    private void onStageFailed(StageSession session, Failed failed, long nowNanos) {
        HeadGeneration generation = session.generation();
        if (generation == null) {
            return;
        }
        if (generation.shouldRepair(failed.problem())) {
            onWorkerLost(session, failed.workerId(), failed.problem(), nowNanos);
        } else {
            generations.withGeneration(
                    session, head -> head.fail(failed.problem(), failed.workerId()));
        }
        feed(session, nowNanos);
    }

    /** Runs failure detection and repair timeouts for a session's route. */
    private void monitorRoute(StageSession session, long nowNanos) {
        HeadGeneration generation = session.generation();
        if (generation == null || generation.isDone() || session.profile().standby()) {
            return;
        }
        applyRepair(session, generation.repair().tick(nowNanos), nowNanos);
        if (generation.repair().isInProgress() || generation.isDone()) {
            return;
        }
        switch (generation.routeMonitor().tick(nowNanos, meter.slowestBatchNanos(nowNanos))) {
            case RouteMonitor.Healthy _ -> {}
            case RouteMonitor.Retransmit _ -> {
                generation.retransmit();
                feed(session, nanoClock.getAsLong());
            }
            case RouteMonitor.Stalled(long millis) ->
                    generations.withGeneration(session, head -> head.failStalled(millis));
            case RouteMonitor.ProbeAll(int round) -> probe(session, round);
            case RouteMonitor.Lost(List<Integer> stages, String reason) -> {
                for (int stage : stages) {
                    String worker = session.ticket().stages().get(stage).workerId();
                    onWorkerLost(session, worker, lostProblem(worker, reason), nowNanos);
                }
            }
        }
    }

    private void onProbeResponse(StageSession session, ProbeResponse response) {
        HeadGeneration generation = session.generation();
        if (generation != null) {
            generation.routeMonitor().onProbeReply(response);
        }
    }

    private void onRerouteResult(StageSession session, RerouteResult result, long nowNanos) {
        HeadGeneration generation = session.generation();
        if (generation != null && !generation.isDone()) {
            applyRepair(session, generation.repair().onReply(result, nowNanos), nowNanos);
        }
    }

    /** Builds the error for a lost worker. */
    private static Problem lostProblem(String workerId, String reason) {
        return Problem.of(
                Problem.Kind.WORKER_LOST,
                "Worker %s was lost: %s. Another route may have capacity."
                        .formatted(workerId, reason));
    }

    private void applyRepair(StageSession session, RouteRepair.Action step, long nowNanos) {
        switch (step) {
            case RouteRepair.NoAction _ -> {}
            case RouteRepair.RequestRoute(SealedTicket newest, Set<String> lost, Problem cause) -> {
                LOG.info(
                        "session {}: requesting a route without {}: {}",
                        session.id(),
                        lost,
                        cause.message());
                routes.accept(
                        new RouteRequest(
                                newest, lost, cause, handovers.successors(session.id()), false));
            }
            case RouteRepair.Reopen reopen -> switchRoute(session, reopen, nowNanos);
            case RouteRepair.GiveUp(Problem problem, String workerId, boolean noSpare) -> {
                generations.withGeneration(
                        session, generation -> generation.giveUp(problem, workerId, noSpare));
                feed(session, nanoClock.getAsLong());
            }
        }
    }

    private void probe(StageSession session, int round) {
        List<RouteStage> stages = session.ticket().stages();
        onProbeResponse(
                session,
                probeResponses.of(session, session.epoch(), 0, round, nanoClock.getAsLong()));
        for (int stage = 1; stage < stages.size(); stage++) {
            outbox.send(stages.get(stage), new Probe(session.sealed(), stage, round));
        }
    }

    private void switchRoute(StageSession session, RouteRepair.Reopen step, long nowNanos) {
        SealedTicket next = step.next();
        Ticket old = session.ticket();
        HeadGeneration generation = session.generation();
        if (generation == null) {
            throw new IllegalStateException(
                    "cannot repair the route of a session without a generation");
        }
        CachedPrefix retention = session.retention().withPositions(generation.fixedPositions());
        Open open =
                Open.atHead(
                        next,
                        session.sampling(),
                        retention,
                        session.profile().withTokens(generation.fixedPositions() + 1),
                        generation.snapshotTokens().tokens());
        scheduler.remove(session);
        if (!table.reroute(session, open)) {
            // The new ticket reserves more cells than are free.
            preempt(session);
            return;
        }
        meter.repairs.incrementAndGet();
        handovers.onRouteSwitched(next.ticket());
        generations.withGeneration(
                session,
                running -> running.onRerouted(next, session.held(), step.repairNanos(), nowNanos));
        forwardOpen(open);
        closeDropped(old, next.ticket());
        feed(session, nanoClock.getAsLong());
    }

    /** Closes the session on the stages that the new route no longer uses. */
    private void closeDropped(Ticket old, Ticket next) {
        for (RouteStage stage : old.stages()) {
            if (!next.hasStage(stage)) {
                outbox.send(stage, new Close(old.session(), old.epoch(), 0, true));
            }
        }
    }
}
