package coop.sahkar.worker.engine;

import coop.sahkar.proto.Problem;
import coop.sahkar.proto.RelayEndpoint;
import coop.sahkar.proto.RouteStage;
import coop.sahkar.proto.SealedTicket;
import coop.sahkar.proto.SessionId;
import coop.sahkar.proto.Ticket;
import coop.sahkar.worker.engine.batch.BatchScheduler;
import coop.sahkar.worker.engine.session.IncomingKvTransfer;
import coop.sahkar.worker.engine.session.Outbox;
import coop.sahkar.worker.engine.session.SessionTable;
import coop.sahkar.worker.engine.session.StageMetrics;
import coop.sahkar.worker.engine.session.StageSession;
import coop.sahkar.worker.head.HeadGeneration;
import coop.sahkar.worker.head.RerouteResult;
import coop.sahkar.worker.head.RouteMonitor;
import coop.sahkar.worker.head.RouteRepair;
import coop.sahkar.worker.stage.CachedPrefix;
import coop.sahkar.worker.stage.EngineLimits;
import coop.sahkar.worker.stage.StageMessage.Close;
import coop.sahkar.worker.stage.StageMessage.Failed;
import coop.sahkar.worker.stage.StageMessage.Open;
import coop.sahkar.worker.stage.StageMessage.Probe;
import coop.sahkar.worker.stage.StageMessage.ProbeResponse;
import java.util.List;
import java.util.Set;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Executes the decisions of {@link RouteMonitor} and {@link RouteRepair} for this head's sessions:
 * probes stages, requests replacement routes and reopens sessions on them.
 */
final class RouteRepairer {
    private static final Logger LOG = LoggerFactory.getLogger(RouteRepairer.class);

    /** Requests a replacement route; the result arrives through the engine's mailbox. */
    interface RouteRequester {
        void request(SessionId session, SealedTicket newest, Set<String> lost, Problem cause);
    }

    private final SessionTable table;
    private final BatchScheduler scheduler;
    private final Outbox outbox;
    private final GenerationManager generations;
    private final StageMetrics meter;
    private final EngineLimits limits;
    private final RouteRequester routes;
    private final Consumer<StageSession> feed;

    RouteRepairer(
            SessionTable table,
            BatchScheduler scheduler,
            Outbox outbox,
            GenerationManager generations,
            StageMetrics meter,
            EngineLimits limits,
            RouteRequester routes,
            Consumer<StageSession> feed) {
        this.table = table;
        this.scheduler = scheduler;
        this.outbox = outbox;
        this.generations = generations;
        this.meter = meter;
        this.limits = limits;
        this.routes = routes;
        this.feed = feed;
    }

    void onWorkerLost(StageSession session, String workerId, Problem reason, long nowNanos) {
        HeadGeneration generation = session.generation();
        if (generation != null && !generation.isDone()) {
            apply(session, generation.repair().onWorkerLost(workerId, reason, nowNanos), nowNanos);
        }
    }

    /** Handles a stage's failure by repairing the route or failing the generation. */
    void onStageFailed(StageSession session, Failed failed, long nowNanos) {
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
    }

    void onWorkerLeaving(StageSession session, String workerId, long nowNanos) {
        HeadGeneration generation = session.generation();
        if (generation != null && !generation.isDone()) {
            apply(session, generation.repair().onWorkerLeaving(workerId, nowNanos), nowNanos);
        }
    }

    /** Runs failure detection and repair timeouts for a session's route. */
    void tick(StageSession session, long nowNanos) {
        HeadGeneration generation = session.generation();
        if (generation == null || generation.isDone()) {
            return;
        }
        if (generation.repair().isInProgress()) {
            generation.resetStallTimer(nowNanos);
            apply(session, generation.repair().tick(nowNanos), nowNanos);
            return;
        }
        apply(session, generation.repair().tick(nowNanos), nowNanos);
        switch (generation.routeMonitor().tick(nowNanos, meter.slowestBatchNanos(nowNanos))) {
            case RouteMonitor.Healthy _ -> {}
            case RouteMonitor.Retransmit _ -> {
                generation.retransmit();
                feed.accept(session);
            }
            case RouteMonitor.ProbeAll(int round) -> probe(session, round);
            case RouteMonitor.Lost(List<Integer> stages, String reason) -> {
                for (int stage : stages) {
                    String worker = session.ticket().stages().get(stage).workerId();
                    onWorkerLost(session, worker, lostProblem(worker, reason), nowNanos);
                }
            }
        }
    }

    void onProbeAnswer(StageSession session, ProbeResponse answer) {
        HeadGeneration generation = session.generation();
        if (generation != null) {
            generation.routeMonitor().onProbeReply(answer);
        }
    }

    void onRerouteResult(StageSession session, RerouteResult result, long nowNanos) {
        HeadGeneration generation = session.generation();
        if (generation != null && !generation.isDone()) {
            apply(session, generation.repair().onReply(result, nowNanos), nowNanos);
        }
    }

    /** Builds the error for a lost worker. */
    static Problem lostProblem(String workerId, String reason) {
        return Problem.of(
                Problem.Kind.WORKER_LOST,
                "Worker %s was lost: %s. Another route may have capacity."
                        .formatted(workerId, reason));
    }

    private void apply(StageSession session, RouteRepair.Action step, long nowNanos) {
        switch (step) {
            case RouteRepair.NoAction _ -> {}
            case RouteRepair.RequestRoute(SealedTicket newest, Set<String> lost, Problem cause) -> {
                LOG.info(
                        "session {}: requesting a route without {}: {}",
                        session.id(),
                        lost,
                        cause.message());
                routes.request(session.id(), newest, lost, cause);
            }
            case RouteRepair.Reopen reopen -> reopen(session, reopen, nowNanos);
            case RouteRepair.GiveUp(Problem problem, String workerId, boolean noSpare) -> {
                generations.withGeneration(
                        session, generation -> generation.giveUp(problem, workerId, noSpare));
                feed.accept(session);
            }
        }
    }

    private void probe(StageSession session, int round) {
        List<RouteStage> stages = session.ticket().stages();
        onProbeAnswer(session, probeAnswer(session, session.epoch(), 0, round, meter));
        for (int stage = 1; stage < stages.size(); stage++) {
            outbox.send(stages.get(stage), new Probe(session.sealed(), stage, round));
        }
    }

    /** Builds the answer to a probe, whether or not its session is open on this stage. */
    static ProbeResponse probeAnswer(
            Probe probe, @Nullable StageSession session, StageMetrics meter) {
        int epoch = probe.ticket().ticket().epoch();
        return session == null
                ? unknownSessionAnswer(probe)
                : probeAnswer(session, epoch, probe.stage(), probe.round(), meter);
    }

    /**
     * Reports a stage's progress on an open session. Draft tokens do not count: they differ each
     * time a row is fed again, which is not progress.
     */
    private static ProbeResponse probeAnswer(
            StageSession session, int epoch, int stage, int round, StageMetrics meter) {
        IncomingKvTransfer transfer = session.incomingTransfer();
        int firstDraft = session.drafts().first();
        return new ProbeResponse(
                session.id(),
                epoch,
                stage,
                round,
                session.epoch() == epoch,
                transfer == null
                        ? Math.min(session.held(), firstDraft)
                        : transfer.positionsReceived(),
                Math.min(session.end(), firstDraft),
                session.isFlowing(),
                Math.min(session.sentEnd(), firstDraft),
                meter.lastDecodeMicros(),
                meter.averageDecodeMicros());
    }

    private static ProbeResponse unknownSessionAnswer(Probe probe) {
        Ticket ticket = probe.ticket().ticket();
        return new ProbeResponse(
                ticket.session(),
                ticket.epoch(),
                probe.stage(),
                probe.round(),
                false,
                0,
                0,
                true,
                0,
                0,
                0);
    }

    private void reopen(StageSession session, RouteRepair.Reopen step, long nowNanos) {
        SealedTicket next = step.next();
        SealedTicket previous = session.sealed();
        Ticket old = previous.ticket();
        HeadGeneration generation = session.generation();
        if (generation == null) {
            throw new IllegalStateException(
                    "cannot repair the route of a session without a generation");
        }
        CachedPrefix retention = session.retention().withPositions(generation.fixedPositions());
        boolean hasLeavingWorker =
                old.stages().stream()
                        .map(RouteStage::workerId)
                        .anyMatch(step.leavingWorkers()::contains);
        Open open =
                new Open(
                        next, 0, session.sampling(), retention, hasLeavingWorker ? previous : null);
        scheduler.remove(session);
        if (!table.reroute(session, open)) {
            throw new IllegalStateException(
                    "the session's new route needs more KV cache than is free");
        }
        meter.repairs.incrementAndGet();
        generations.withGeneration(
                session,
                running -> running.onRerouted(next, session.held(), step.repairNanos(), nowNanos));
        if (next.ticket().stages().size() > 1) {
            outbox.send(next.ticket().stages().get(1), open.forNextStage());
        }
        closeDropped(old, next.ticket(), step.leavingWorkers(), retention.positions());
        feed.accept(session);
    }

    /** Closes the session on the stages that the new route no longer uses. */
    private void closeDropped(Ticket old, Ticket next, Set<String> leavingWorkers, int positions) {
        for (RouteStage stage : old.stages()) {
            boolean kept =
                    next.stages().stream()
                            .filter(other -> other.workerId().equals(stage.workerId()))
                            .anyMatch(other -> other.span().equals(stage.span()));
            if (!kept) {
                int millis =
                        leavingWorkers.contains(stage.workerId())
                                ? kvRetentionMillis(stage, next, positions)
                                : 0;
                outbox.send(stage, new Close(old.session(), old.epoch(), millis, true));
            }
        }
    }

    /**
     * How long a leaving stage keeps its KV cache. The timeout is stretched only if a successor
     * will request the cache; otherwise it always runs out, and would only delay the leave.
     */
    private int kvRetentionMillis(RouteStage leavingStage, Ticket next, int positions) {
        boolean requested =
                positions >= KvTransferReceiver.MIN_POSITIONS
                        && !RelayEndpoint.relayed(leavingStage.endpoint())
                        && next.stages().stream()
                                .filter(stage -> stage.span().equals(leavingStage.span()))
                                .anyMatch(stage -> !RelayEndpoint.relayed(stage.endpoint()));
        return requested
                ? Math.toIntExact(limits.scaleTimeout(KvTransferSender.RETENTION_MILLIS))
                : KvTransferSender.RETENTION_MILLIS;
    }
}
