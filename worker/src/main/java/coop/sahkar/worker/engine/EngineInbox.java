package coop.sahkar.worker.engine;

import coop.sahkar.proto.Problem;
import coop.sahkar.proto.SealedTicket;
import coop.sahkar.proto.SessionId;
import coop.sahkar.worker.head.GenerationStart;
import coop.sahkar.worker.head.RouteProvider;
import java.util.Set;

/** The mailbox of an engine as others see it, whoever empties it. */
public abstract sealed class EngineInbox implements StageInbox permits StageEngine, SteppedEngine {
    /** What the engine has not taken yet. */
    final Mailbox mailbox;

    private final RouteProvider rerouting;

    EngineInbox(EngineLimits limits, RouteProvider rerouting) {
        this.mailbox = new Mailbox(limits.mailboxMessages(), limits.mailboxRows());
        this.rerouting = rerouting;
    }

    /**
     * A probe waits until the engine has done what it is at. So that nobody takes the worker for
     * lost meanwhile, however long that is, whoever brings the probe says what the stage does.
     */
    static void vouch(StageMessage message, StageMetrics meter, Links links, long nowNanos) {
        if (message instanceof StageMessage.Probe probe && meter.busy(nowNanos)) {
            links.send(probe.ticket().ticket().head(), StageMessage.ProbeResponse.computing(probe));
        }
    }

    @Override
    public final void peerLost(String workerId, String reason) {
        mailbox.put(new EngineEvent.PeerLost(workerId, reason));
    }

    /**
     * Runs a generation from this head. Its sink hears everything else.
     *
     * @return false when the mailbox is full or the engine is closed; the sink hears nothing then
     */
    public final boolean start(GenerationStart start) {
        return mailbox.offer(new EngineEvent.Start(start)) == Mailbox.OfferResult.TAKEN;
    }

    /**
     * Gives a generation up and frees its KV in all stages. Its sink need not hear of it.
     *
     * @param epoch in which it was started here
     */
    public final void cancel(SessionId session, int epoch) {
        mailbox.put(new EngineEvent.Cancel(session, epoch));
    }

    /** A draft model has made a guess that a session's generation waits for. */
    public final void drafted(SessionId session) {
        mailbox.put(new EngineEvent.DraftReady(session));
    }

    /**
     * Lets sessions that rest have so much memory from here on: no shard needs it now.
     *
     * @param bytes little is theirs anyway
     */
    public final void spare(long bytes) {
        mailbox.put(new EngineEvent.SpareMemory(bytes));
    }

    /** Takes no new sessions from here on; those that run may end. */
    public final void drain() {
        mailbox.put(new EngineEvent.Drain());
    }

    /** Has sessions that run here led to other workers, from here on, where there are any. */
    public final void leave() {
        mailbox.put(new EngineEvent.Leave());
    }

    /** Asks for another route; the answer comes back through the mailbox. */
    final void ask(SessionId session, SealedTicket newest, Set<String> lost, Problem why) {
        rerouting.ask(
                newest,
                lost,
                why,
                answer -> mailbox.put(new EngineEvent.Rerouted(session, answer)));
    }
}
