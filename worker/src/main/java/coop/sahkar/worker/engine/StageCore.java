package coop.sahkar.worker.engine;

import coop.sahkar.proto.Problem;
import coop.sahkar.proto.RouteStage;
import coop.sahkar.proto.SessionId;
import coop.sahkar.proto.Ticket;
import coop.sahkar.worker.engine.StageMessage.Close;
import coop.sahkar.worker.engine.StageMessage.Failed;
import coop.sahkar.worker.engine.StageMessage.Frame;
import coop.sahkar.worker.engine.StageMessage.Frames;
import coop.sahkar.worker.engine.StageMessage.KvChunk;
import coop.sahkar.worker.engine.StageMessage.KvRequest;
import coop.sahkar.worker.engine.StageMessage.Leaving;
import coop.sahkar.worker.engine.StageMessage.Open;
import coop.sahkar.worker.engine.StageMessage.Probe;
import coop.sahkar.worker.engine.StageMessage.ProbeResponse;
import coop.sahkar.worker.engine.StageMessage.Progress;
import coop.sahkar.worker.engine.StageMessage.ResendRequest;
import coop.sahkar.worker.engine.StageMessage.Token;
import coop.sahkar.worker.engine.StageMessage.Tokens;
import coop.sahkar.worker.head.Chunk;
import coop.sahkar.worker.head.GenerationStart;
import coop.sahkar.worker.head.HeadGeneration;
import coop.sahkar.worker.head.RerouteResult;
import java.util.List;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import java.util.function.LongSupplier;
import org.jspecify.annotations.Nullable;

/**
 * All that a stage does, without its thread: takes messages in, computes one batch at a time, sends
 * results on. The engine calls it from its one thread; a simulation calls it from its loop.
 */
final class StageCore {
    private static final long ORPHAN_NANOS =
            TimeUnit.MILLISECONDS.toNanos(EngineLimits.ORPHAN_MILLIS);

    private final StageShape shape;
    private final EngineLimits limits;
    private final LongSupplier nanoClock;
    private final StageMetrics meter;
    private final Outbox outbox;
    private final SessionTable table;
    private final BatchScheduler batches;
    private final GenerationManager heads;
    private final Admission admission;
    private final BatchExecutor work;
    private final ReplayHandler replay;
    private final RouteRepairer repairs;
    private final SessionCloser ends;
    private final KvTransferSender giving;
    private final KvTransferReceiver taking;
    private final MigrationRequester handOver;

    /**
     * @param nanoClock the clock of timeouts and timestamps
     * @param hardwareClock measures how long batches take
     */
    StageCore(
            LoadedStage loaded,
            BatchInput rows,
            Links links,
            EngineLimits limits,
            LogStorage logs,
            BatchPolicy wanted,
            StageMetrics meter,
            LongSupplier nanoClock,
            LongSupplier hardwareClock,
            RouteRepairer.RouteRequester routes) {
        Stage stage = loaded.stage();
        // To be rid of a wrong guess such a stage would compute everything again.
        BatchPolicy policy = stage.recurrent() ? wanted.withDrafts(0) : wanted;
        this.shape = stage.shape();
        this.limits = limits;
        this.nanoClock = nanoClock;
        this.meter = meter;
        this.outbox = new Outbox(links);
        this.table = new SessionTable(stage, limits, logs, meter);
        this.batches = new BatchScheduler(stage, policy, rows, hardwareClock);
        this.admission = new Admission(table, shape, limits);
        this.replay = new ReplayHandler(outbox, meter, limits, policy);
        this.heads = new GenerationManager(loaded.vocabulary(), policy, limits);
        this.work =
                new BatchExecutor(
                        stage,
                        rows,
                        table,
                        batches,
                        new BatchOutputSender(stage, outbox),
                        heads,
                        meter,
                        nanoClock,
                        hardwareClock,
                        this::accept,
                        this::refused);
        this.giving = new KvTransferSender(table, batches, outbox, stage, limits);
        this.taking = new KvTransferReceiver(table, stage, outbox, replay, meter, limits);
        this.ends = new SessionCloser(table, batches, outbox, heads, admission, giving, nanoClock);
        this.handOver = new MigrationRequester(table, outbox, heads);
        this.repairs =
                new RouteRepairer(
                        table,
                        batches,
                        outbox,
                        heads,
                        meter,
                        limits,
                        routes,
                        session -> feed(session, nanoClock.getAsLong()));
    }

    /** Takes a message from a peer. */
    void accept(StageMessage message, long arrivedNanos) {
        switch (message) {
            case Open open -> onOpen(open);
            case Frames(List<Frame> frames) ->
                    frames.forEach(frame -> onFrame(frame, arrivedNanos));
            case Tokens(List<Token> tokens) -> onTokens(tokens, arrivedNanos);
            case Progress progress -> ifKnown(progress, s -> onProgress(s, progress, arrivedNanos));
            case ResendRequest need -> // no sign of life: who asks may itself have been left behind
                    ifKnown(need, s -> resend(s, need.position(), nanoClock.getAsLong()));
            case Close close -> ends.closed(close);
            case Failed failed -> ifKnown(failed, s -> onFailed(s, failed));
            case Leaving leaving ->
                    ifKnown(
                            leaving,
                            s -> repairs.leaves(s, leaving.workerId(), nanoClock.getAsLong()));
            case Probe probe -> onProbe(probe);
            case ProbeResponse answer -> ifKnown(answer, s -> repairs.probeAnswered(s, answer));
            case KvRequest wanted -> giving.wanted(wanted, nanoClock.getAsLong());
            case KvChunk part -> ifKnown(part, s -> taking.came(s, part, nanoClock.getAsLong()));
        }
    }

    /** Runs a generation from this head; its sink hears if that cannot be. */
    void start(GenerationStart wanted) {
        Ticket ticket = wanted.ticket().ticket();
        StageSession known = table.known(ticket.session());
        GenerationStart start = GenerationManager.goingOn(wanted, known);
        Problem problem = heads.fault(start, shape);
        if (problem == null) {
            problem = known == null ? admission.refusal(ticket, 0) : heads.older(known, ticket);
        }
        if (problem != null) {
            GenerationManager.refuse(start, problem);
            return;
        }
        long now = nanoClock.getAsLong();
        Open open = heads.opening(start, known, known == null ? table.beginning(start) : null);
        StageSession session = known;
        if (session == null) {
            openNext(open);
            session = table.open(open, now);
        } else if (takeOver(session, open)) {
            openNext(open);
            session.wake();
        } else {
            GenerationManager.refuse(start, admission.noRoom(ticket));
            return;
        }
        HeadGeneration generation = heads.generation(start, session.held(), now);
        session.drive(generation);
        heads.tell(session, HeadGeneration::begin);
        feed(session, now);
    }

    /** Nobody wants this generation, as it was started in {@code epoch}, any more. */
    void cancel(SessionId id, int epoch) {
        StageSession session = table.find(id);
        HeadGeneration generation = session == null ? null : session.generation();
        if (session != null && generation != null && generation.startedIn() == epoch) {
            heads.tell(session, HeadGeneration::cancel);
            feed(session, nanoClock.getAsLong());
        }
    }

    /**
     * A link broke. A head repairs the routes that have the worker behind it; any other stage tells
     * the heads, and keeps what it holds for a while. It tells a head once of each loss on a route:
     * where the way to the head is lost too, saying so comes back here as another loss, and two
     * lost heads would be told of each other without end.
     */
    void peerLost(String workerId, String reason) {
        Problem problem = RouteRepairer.lostProblem(workerId, reason);
        long now = nanoClock.getAsLong();
        for (StageSession session : table.all()) {
            taking.lost(session, workerId, now);
            if (session.generation() != null) {
                repairs.lost(session, workerId, problem, now);
            } else if (session.gift() == null
                    && session.needs(workerId)
                    && session.orphan(workerId, now)) {
                RouteStage head = session.ticket().head();
                if (!head.workerId().equals(workerId)) {
                    Failed failed = new Failed(session.id(), session.epoch(), problem, workerId);
                    outbox.send(head, failed);
                }
            }
        }
    }

    /** What asking for another route came to. */
    void rerouted(SessionId id, RerouteResult answer) {
        StageSession session = table.find(id);
        if (session != null) {
            repairs.answered(session, answer, nanoClock.getAsLong());
        }
    }

    /** A session's generation may have the drafts that it waits for. */
    void drafted(SessionId id) {
        StageSession session = table.find(id);
        if (session != null) {
            feed(session, nanoClock.getAsLong());
        }
    }

    /** Lets no new sessions in from here on. */
    void drain() {
        admission.drain();
        table.dropResting();
    }

    /** So much lent memory is to spare for sessions that rest. */
    void spare(long bytes) {
        table.spare(bytes);
    }

    /** Has the sessions that run here led elsewhere, from here on, where there is anywhere. */
    void leave() {
        handOver.begin(nanoClock.getAsLong());
    }

    /** Looks after what time has made of sessions. */
    void tick() {
        long now = nanoClock.getAsLong();
        long idleNanos = limits.idleNanos(meter.slowestBatchNanos(now));
        table.expire(now);
        handOver.look(now);
        for (StageSession session : table.all()) {
            OutgoingKvTransfer gift = session.gift();
            if (gift != null) {
                giving.look(session, gift, now);
                continue;
            }
            taking.look(session, now);
            if (replay.goesOn(session)) {
                resend(session, session.behind().resendFrom(), now);
            }
            if (session.generation() != null) {
                repairs.look(session, now);
                heads.tell(session, generation -> generation.checkStall(now));
                feed(session, now);
            } else if (now - session.activeNanos() > idleNanos
                    || session.abandoned(now, limits.stretch(ORPHAN_NANOS))) {
                ends.end(session, null, 0);
            } else if (session.asked() != FrameRules.NOTHING_ASKED) {
                replay.ask(session, session.asked(), now);
            }
        }
    }

    /** Whether a batch can be computed. */
    boolean ready() {
        return !batches.empty();
    }

    List<StageSession> sessions() {
        return table.all();
    }

    List<StageSession> resting() {
        return table.resting();
    }

    /** When idle: how long there is nothing to look after. */
    long idleNanos() {
        return table.nanosToExpiry(nanoClock.getAsLong());
    }

    int waitingRows() {
        return batches.waitingRows();
    }

    /** How batches are computed. */
    BatchExecutor work() {
        return work;
    }

    /** What can wait until no rows do. */
    void rest() {
        heads.tellReaders();
    }

    /** Ends everything without success. */
    void failAll(Problem problem) {
        for (StageSession session : table.all()) {
            ends.fail(session, problem, session.self().workerId(), null);
        }
        table.dropResting();
    }

    private void onOpen(Open open) {
        Ticket ticket = open.ticket().ticket();
        StageSession known = table.known(ticket.session());
        if (known != null
                && ticket.epoch() == known.epoch()
                && known.upstream() != null
                && !known.resting()) {
            if (known.arrival() == null) {
                replay.report(known, nanoClock.getAsLong()); // said twice: the answer is the same
            }
            return;
        }
        boolean older = known != null && known.hasSeen(ticket.epoch());
        if (older || shape.head() || open.stage() < 1 || open.stage() >= ticket.stages().size()) {
            // A head opens its sessions itself; nobody else does.
            meter.dropped.incrementAndGet();
            return;
        }
        if (known != null && known.gift() != null && known.kv().isParked()) {
            ends.free(known); // it has come back, but what it held is on its way elsewhere
            known = null;
        }
        long now = nanoClock.getAsLong();
        Problem problem =
                known == null
                        ? admission.open(open, now, this::openNext)
                        : admission.reopen(known, open, now, this::openNext);
        if (problem == null) {
            StageSession opened = table.find(ticket.session());
            if (opened != null && opened.renewed()) {
                opened.wake();
                batches.forget(opened);
                taking.opened(opened, open, now);
            }
            return;
        }
        if (known != null) {
            ends.free(known);
        }
        String self = ticket.stages().get(open.stage()).workerId();
        outbox.send(ticket.head(), new Failed(ticket.session(), ticket.epoch(), problem, self));
    }

    /**
     * The stage behind is told before a long chat is brought back here, so that all stages do that
     * at the same time.
     */
    private void openNext(Open open) {
        List<RouteStage> route = open.ticket().ticket().stages();
        int next = open.stage() + 1;
        if (next < route.size()) {
            outbox.send(route.get(next), open.behind());
        }
    }

    private void onFrame(Frame frame, long arrivedNanos) {
        StageSession session = known(frame.session(), frame.epoch());
        if (session == null || session.upstream() == null) {
            return;
        }
        session.touch(arrivedNanos);
        Problem problem = FrameTensors.problem(frame, shape, session);
        if (problem != null) {
            RouteStage sender = session.ticket().stages().get(session.index() - 1);
            ends.fail(session, problem, sender.workerId(), null);
            return;
        }
        switch (FrameRules.onFrame(
                session.epoch(),
                session.end(),
                session.asked(),
                frame.epoch(),
                frame.firstPosition())) {
            case FrameRules.Compute _ -> {
                int fits = session.drafts().wrongFrom(frame);
                if (fits == frame.firstPosition() && session.accept(frame, arrivedNanos)) {
                    batches.ready(session);
                } else {
                    int lacking = Math.min(fits, session.end());
                    replay.ask(session, lacking, nanoClock.getAsLong());
                }
            }
            case FrameRules.RequestFrom(int position) ->
                    replay.ask(session, position, nanoClock.getAsLong());
            case FrameRules.Wait _ -> meter.waited.incrementAndGet();
            case FrameRules.Stale _ -> meter.dropped.incrementAndGet();
        }
    }

    private void onTokens(List<Token> tokens, long arrivedNanos) {
        for (int i = 0; i < tokens.size(); i++) {
            Token token = tokens.get(i);
            StageSession session = known(token.session(), token.epoch());
            if (session == null) {
                continue;
            }
            hear(session, token);
            int next = i + 1;
            if (next == tokens.size() || !tokens.get(next).session().equals(token.session())) {
                feed(session, arrivedNanos); // not before it has heard all that the trip brought
            }
        }
    }

    /** Tells a generation of its token, but does not feed what it has next. */
    void hear(StageSession session, Token token) {
        meter.came(session, token);
        heads.tell(session, head -> head.onToken(token, nanoClock.getAsLong()));
        heads.tellLater(session);
    }

    private void onProgress(StageSession session, Progress progress, long arrivedNanos) {
        heads.tell(session, head -> head.onProgress(progress.position(), nanoClock.getAsLong()));
        feed(session, arrivedNanos);
    }

    private void resend(StageSession session, int position, long nowNanos) {
        if (!replay.answer(session, position, nowNanos)) {
            heads.tell(session, head -> head.rewind(position));
            feed(session, nowNanos);
        }
    }

    private void onFailed(StageSession session, Failed failed) {
        long now = nanoClock.getAsLong();
        repairs.failed(session, failed, now);
        feed(session, now);
    }

    private void onProbe(Probe probe) {
        Ticket ticket = probe.ticket().ticket();
        ProbeResponse answer = RouteRepairer.answer(probe, table.find(ticket.session()), meter);
        outbox.send(ticket.head(), answer);
    }

    private void ifKnown(StageMessage.SessionMessage message, Consumer<StageSession> what) {
        StageSession session = known(message.session(), message.epoch());
        if (session != null) {
            what.accept(session);
        }
    }

    /** The session a message is for; null, and counted, if it is not here on this route. */
    private @Nullable StageSession known(SessionId id, int epoch) {
        StageSession session = table.find(id);
        if (session == null || session.epoch() != epoch || session.gift() != null) {
            meter.dropped.incrementAndGet();
            return null;
        }
        return session;
    }

    /**
     * Puts the rows a generation has next before its own stage, or ends the session if it is over.
     */
    void feed(StageSession session, long arrivedNanos) {
        HeadGeneration generation = session.generation();
        if (generation == null) {
            return;
        }
        if (generation.over()) {
            meter.drafts.addAndGet(generation.drafts());
            meter.draftsRight.addAndGet(generation.draftsRight());
            ends.endEverywhere(session);
            return;
        }
        int drafts = heads.mostDrafts(table.all().size(), session);
        for (Chunk next = generation.next(drafts, arrivedNanos);
                next != null;
                next = generation.next(drafts, arrivedNanos)) {
            if (session.accept(GenerationManager.frame(session, next), arrivedNanos)) {
                batches.ready(session);
            } else { // drafts that this stage had no room for, or more had to be forgotten
                generation.rewind(session.end());
            }
        }
    }

    private void refused(BatchSlice slice, Exception why) {
        StageSession session = slice.session();
        ends.fail(session, BatchOutputSender.refusal(slice, why), session.self().workerId(), null);
    }

    /** Goes over to a newer route that a coordinator has opened here; false without room. */
    private boolean takeOver(StageSession known, Open open) {
        Problem replaced =
                Problem.of(Problem.Kind.CANCELLED, "A newer route has taken the session over.");
        heads.tell(known, generation -> generation.fail(replaced, ""));
        batches.forget(known);
        if (!table.reroute(known, open)) {
            ends.free(known);
            return false;
        }
        return true;
    }
}
