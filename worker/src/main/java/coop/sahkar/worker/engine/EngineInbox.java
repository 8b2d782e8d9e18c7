package coop.sahkar.worker.engine;

import coop.sahkar.proto.SessionId;
import coop.sahkar.proto.Ticket;
import coop.sahkar.worker.engine.session.StageMetrics;
import coop.sahkar.worker.head.GenerationStart;
import coop.sahkar.worker.head.RouteProvider;
import coop.sahkar.worker.head.RouteRequest;
import coop.sahkar.worker.stage.EngineLimits;
import coop.sahkar.worker.stage.Links;
import coop.sahkar.worker.stage.StageInbox;
import coop.sahkar.worker.stage.StageMessage;

/** The producer side of an engine's mailbox, shared by the threaded and the simulated engine. */
public abstract sealed class EngineInbox implements StageInbox permits StageEngine, SteppedEngine {
    /** Messages that the engine has not taken yet. */
    final Mailbox mailbox;

    private final RouteProvider rerouting;

    EngineInbox(EngineLimits limits, RouteProvider rerouting) {
        this.mailbox = new Mailbox(limits.mailboxMessages(), limits.queueBytes());
        this.rerouting = rerouting;
    }

    /**
     * Answers a probe on the delivering thread if the engine is busy. The probe would otherwise
     * wait for the current batch, and the head could declare this worker lost in the meantime.
     */
    static void answerProbeIfBusy(
            StageMessage message, StageMetrics meter, Links links, long nowNanos) {
        if (message instanceof StageMessage.Probe probe && meter.isBusy(nowNanos)) {
            links.send(probe.ticket().ticket().head(), StageMessage.ProbeResponse.computing(probe));
        }
    }

    @Override
    public final void onPeerLost(String workerId, String reason) {
        mailbox.put(new EngineEvent.PeerLost(workerId, reason));
    }

    /**
     * Starts a generation on this head; all further events go to its sink.
     *
     * @return false if the mailbox is full or the engine is closed, in which case the sink is not
     *     called
     */
    public final boolean start(GenerationStart start) {
        onArrival(start.ticket().ticket());
        return mailbox.offer(new EngineEvent.Start(start)) == Mailbox.OfferResult.ACCEPTED;
    }

    /** Runs on the caller's thread, before a new session is queued. */
    protected void onArrival(Ticket ticket) {}

    /**
     * Cancels a generation; the stages may cache what they have computed. Its sink may not be
     * notified.
     *
     * @param epoch the epoch in which it was started on this head
     */
    public final void cancel(SessionId session, int epoch) {
        mailbox.put(new EngineEvent.Cancel(session, epoch));
    }

    /**
     * Signals that the draft model has produced a token that the session's generation waits for.
     */
    public final void onDraftReady(SessionId session) {
        mailbox.put(new EngineEvent.DraftReady(session));
    }

    /**
     * Sets the memory that no shard needs and that cached sessions may use.
     *
     * @param bytes a small minimum is always available
     */
    public final void setSpareBytes(long bytes) {
        mailbox.put(new EngineEvent.SpareMemory(bytes));
    }

    /** Sets this stage's share of the worker's budget for received rows. */
    public final void setQueueBytes(long bytes) {
        mailbox.setMaxBytes(bytes);
        mailbox.put(new EngineEvent.QueueBudget(bytes));
    }

    /** Returns the bytes of the received rows that have yet to be computed. */
    public final long queuedBytes() {
        return mailbox.queuedBytes();
    }

    /** Stops accepting new sessions; running ones may finish. */
    public final void drain() {
        mailbox.put(new EngineEvent.Drain());
    }

    /** Starts migrating running sessions to other workers, where there are any. */
    public final void leave() {
        mailbox.put(new EngineEvent.Leave());
    }

    /** Requests a replacement route; the result arrives through the mailbox. */
    final void requestRoute(RouteRequest request) {
        rerouting.requestRoute(
                request, result -> mailbox.put(new EngineEvent.Rerouted(request, result)));
    }
}
