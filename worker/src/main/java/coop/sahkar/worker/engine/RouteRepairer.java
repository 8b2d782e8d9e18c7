package coop.sahkar.worker.engine;

import coop.sahkar.proto.Problem;
import coop.sahkar.proto.RelayEndpoint;
import coop.sahkar.proto.RouteStage;
import coop.sahkar.proto.SealedTicket;
import coop.sahkar.proto.SessionId;
import coop.sahkar.proto.Ticket;
import coop.sahkar.worker.engine.StageMessage.Close;
import coop.sahkar.worker.engine.StageMessage.Failed;
import coop.sahkar.worker.engine.StageMessage.Open;
import coop.sahkar.worker.engine.StageMessage.Probe;
import coop.sahkar.worker.engine.StageMessage.ProbeResponse;
import coop.sahkar.worker.head.HeadGeneration;
import coop.sahkar.worker.head.RerouteResult;
import coop.sahkar.worker.head.RouteMonitor;
import coop.sahkar.worker.head.RouteRepair;
import java.util.List;
import java.util.Set;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Carries out what {@link RouteMonitor} and {@link RouteRepair} say of the sessions that this head
 * drives: probes stages, asks for routes, opens the ring anew.
 */
final class RouteRepairer {
    private static final Logger LOG = LoggerFactory.getLogger(RouteRepairer.class);

    /** Asks for another route; the answer comes back through the engine's mailbox. */
    interface RouteRequester {
        void ask(SessionId session, SealedTicket newest, Set<String> lost, Problem why);
    }

    private final SessionTable table;
    private final BatchScheduler batches;
    private final Outbox outbox;
    private final GenerationManager heads;
    private final StageMetrics meter;
    private final EngineLimits limits;
    private final RouteRequester routes;
    private final Consumer<StageSession> feed;

    RouteRepairer(
            SessionTable table,
            BatchScheduler batches,
            Outbox outbox,
            GenerationManager heads,
            StageMetrics meter,
            EngineLimits limits,
            RouteRequester routes,
            Consumer<StageSession> feed) {
        this.table = table;
        this.batches = batches;
        this.outbox = outbox;
        this.heads = heads;
        this.meter = meter;
        this.limits = limits;
        this.routes = routes;
        this.feed = feed;
    }

    /** A worker of a session's route is lost. */
    void lost(StageSession session, String workerId, Problem what, long nowNanos) {
        HeadGeneration generation = session.generation();
        if (generation != null && !generation.over()) {
            carryOut(session, generation.repair().lost(workerId, what, nowNanos), nowNanos);
        }
    }

    /** A stage cannot go on with a session: the route is repaired, or the generation fails. */
    void failed(StageSession session, Failed failed, long nowNanos) {
        HeadGeneration generation = session.generation();
        if (generation == null) {
            return;
        }
        if (generation.repairs(failed.problem())) {
            lost(session, failed.workerId(), failed.problem(), nowNanos);
        } else {
            heads.tell(session, head -> head.fail(failed.problem(), failed.workerId()));
        }
    }

    /** A worker of a session's route is about to leave. */
    void leaves(StageSession session, String workerId, long nowNanos) {
        HeadGeneration generation = session.generation();
        if (generation != null && !generation.over()) {
            carryOut(session, generation.repair().leaves(workerId, nowNanos), nowNanos);
        }
    }

    /** Looks after a session's route as time goes by. */
    void look(StageSession session, long nowNanos) {
        HeadGeneration generation = session.generation();
        if (generation == null || generation.over()) {
            return;
        }
        if (generation.repair().underway()) {
            generation.waits(nowNanos);
            carryOut(session, generation.repair().look(nowNanos), nowNanos);
            return;
        }
        carryOut(session, generation.repair().look(nowNanos), nowNanos);
        switch (generation.watch().look(nowNanos, meter.slowestBatchNanos(nowNanos))) {
            case RouteMonitor.Healthy _ -> {}
            case RouteMonitor.Retransmit _ -> {
                generation.nudge();
                feed.accept(session);
            }
            case RouteMonitor.ProbeAll(int round) -> probe(session, round);
            case RouteMonitor.Lost(List<Integer> stages, String what) -> {
                for (int stage : stages) {
                    String worker = session.ticket().stages().get(stage).workerId();
                    lost(session, worker, lostProblem(worker, what), nowNanos);
                }
            }
        }
    }

    /** A stage answers a probe. */
    void probeAnswered(StageSession session, ProbeResponse answer) {
        HeadGeneration generation = session.generation();
        if (generation != null) {
            generation.watch().answered(answer);
        }
    }

    /** What asking for a route came to. */
    void answered(StageSession session, RerouteResult answer, long nowNanos) {
        HeadGeneration generation = session.generation();
        if (generation != null && !generation.over()) {
            carryOut(session, generation.repair().answered(answer, nowNanos), nowNanos);
        }
    }

    /** How a worker's loss is told. */
    static Problem lostProblem(String workerId, String what) {
        return Problem.of(
                Problem.Kind.WORKER_LOST,
                "Worker %s was lost: %s. Another route may have room.".formatted(workerId, what));
    }

    private void carryOut(StageSession session, RouteRepair.Action step, long nowNanos) {
        switch (step) {
            case RouteRepair.NoAction _ -> {}
            case RouteRepair.RequestRoute(SealedTicket newest, Set<String> lost, Problem why) -> {
                LOG.info(
                        "session {}: asks for a route without {}: {}",
                        session.id(),
                        lost,
                        why.message());
                routes.ask(session.id(), newest, lost, why);
            }
            case RouteRepair.Reopen reopen -> reopen(session, reopen, nowNanos);
            case RouteRepair.GiveUp(Problem problem, String workerId, boolean noSpare) -> {
                heads.tell(session, generation -> generation.giveUp(problem, workerId, noSpare));
                feed.accept(session);
            }
        }
    }

    private void probe(StageSession session, int round) {
        List<RouteStage> stages = session.ticket().stages();
        probeAnswered(session, answer(session, session.epoch(), 0, round, meter));
        for (int stage = 1; stage < stages.size(); stage++) {
            outbox.send(stages.get(stage), new Probe(session.sealed(), stage, round));
        }
    }

    /** The answer to a probe, whether or not its session is open here. */
    static ProbeResponse answer(Probe probe, @Nullable StageSession session, StageMetrics meter) {
        int epoch = probe.ticket().ticket().epoch();
        return session == null
                ? unknown(probe)
                : answer(session, epoch, probe.stage(), probe.round(), meter);
    }

    /**
     * How far a stage is with a session that is open in it. Drafts do not count: there are others
     * each time a row is fed again, and that is no progress.
     */
    private static ProbeResponse answer(
            StageSession session, int epoch, int stage, int round, StageMetrics meter) {
        IncomingKvTransfer arrival = session.arrival();
        int guessed = session.drafts().first();
        return new ProbeResponse(
                session.id(),
                epoch,
                stage,
                round,
                session.epoch() == epoch,
                arrival == null ? Math.min(session.held(), guessed) : arrival.positionsCome(),
                Math.min(session.end(), guessed),
                session.flowing(),
                Math.min(session.sentEnd(), guessed),
                meter.lastDecodeMicros(),
                meter.usualDecodeMicros());
    }

    /** The answer of a stage that has not heard of the session. */
    private static ProbeResponse unknown(Probe probe) {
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

    private void reopen(StageSession session, RouteRepair.Reopen how, long nowNanos) {
        SealedTicket next = how.next();
        SealedTicket before = session.sealed();
        Ticket old = before.ticket();
        HeadGeneration generation = session.generation();
        if (generation == null) {
            throw new IllegalStateException("a route is repaired where no generation runs");
        }
        CachedPrefix keep = session.keep().with(generation.fixedPositions());
        boolean leaves =
                old.stages().stream().map(RouteStage::workerId).anyMatch(how.leavers()::contains);
        Open open = new Open(next, 0, session.sampling(), keep, leaves ? before : null);
        batches.forget(session);
        if (!table.reroute(session, open)) {
            throw new IllegalStateException("the next route of a session needs more room");
        }
        meter.repairs.incrementAndGet();
        heads.tell(
                session,
                running -> running.rerouted(next, session.held(), how.repairNanos(), nowNanos));
        if (next.ticket().stages().size() > 1) {
            outbox.send(next.ticket().stages().get(1), open.behind());
        }
        closeDropped(old, next.ticket(), how.leavers(), keep.positions());
        feed.accept(session);
    }

    /** Ends the session where the new route does not go. */
    private void closeDropped(Ticket old, Ticket next, Set<String> leavers, int positions) {
        for (RouteStage stage : old.stages()) {
            boolean kept =
                    next.stages().stream()
                            .filter(other -> other.workerId().equals(stage.workerId()))
                            .anyMatch(other -> other.span().equals(stage.span()));
            if (!kept) {
                int millis =
                        leavers.contains(stage.workerId()) ? keepMillis(stage, next, positions) : 0;
                outbox.send(stage, new Close(old.session(), old.epoch(), millis, true));
            }
        }
    }

    /**
     * How long a leaving stage keeps its KV cache. The timeout is stretched only if a successor
     * will request the cache; otherwise it always runs out, and would only delay the leave.
     */
    private int keepMillis(RouteStage leaver, Ticket next, int positions) {
        boolean requested =
                positions >= KvTransferReceiver.LEAST_POSITIONS
                        && !RelayEndpoint.relayed(leaver.endpoint())
                        && next.stages().stream()
                                .filter(stage -> stage.span().equals(leaver.span()))
                                .anyMatch(stage -> !RelayEndpoint.relayed(stage.endpoint()));
        return requested
                ? Math.toIntExact(limits.stretch(KvTransferSender.KEPT_MILLIS))
                : KvTransferSender.KEPT_MILLIS;
    }
}
