package coop.sahkar.worker.ring;

import coop.sahkar.proto.PoolClock;
import coop.sahkar.proto.Problem;
import coop.sahkar.proto.SealedTicket;
import coop.sahkar.proto.SessionId;
import coop.sahkar.proto.Span;
import coop.sahkar.proto.Ticket;
import coop.sahkar.proto.Tickets;
import coop.sahkar.proto.v1.SignedTicket;
import coop.sahkar.worker.ring.SessionRouter.Action;
import coop.sahkar.worker.stage.StageInbox;
import coop.sahkar.worker.stage.StageMessage;
import coop.sahkar.worker.stage.StageShape;
import java.security.PublicKey;
import java.util.List;
import java.util.Optional;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;

/**
 * Drives the {@link SessionRouter} in a worker: adds the clock, ticket verification and a lock.
 * Thread-safe. Signatures are verified and stages are called outside the lock.
 */
public final class SessionDirectory {
    private final String workerId;
    private final Function<String, @Nullable PublicKey> keys;
    private final PoolClock clock;
    private final TailKey tailKey = new TailKey();
    private final SessionRouter router; // guarded by this

    /** The result of admitting a session. */
    public sealed interface Admission {}

    /** The session is admitted. */
    public record Admitted(SealedTicket ticket) implements Admission {}

    /** The ticket is authentic but cannot be served here; the head should be notified. */
    public record Denied(SealedTicket ticket, Problem problem) implements Admission {}

    /**
     * The ticket is not authentic or does not authorize the request, or the request is malformed.
     */
    public record Invalid(Problem problem) implements Admission {}

    /**
     * Creates an empty directory.
     *
     * @param keys returns the public key for a key ID, or null if unknown
     * @param clock used to expire tickets and idle sessions
     */
    public SessionDirectory(
            RingOptions options, Function<String, @Nullable PublicKey> keys, PoolClock clock) {
        this.workerId = options.workerId();
        this.keys = keys;
        this.clock = clock;
        this.router = new SessionRouter(options);
    }

    /** The key with which this worker's tail stages receive their sessions. */
    public TailKey tailKey() {
        return tailKey;
    }

    /** Routes sessions for this model and span to {@code inbox}. */
    public synchronized void register(String modelId, StageShape shape, StageInbox inbox) {
        router.register(modelId, shape, inbox);
    }

    /** Removes a shard and its sessions. */
    public synchronized void unregister(String modelId, Span span) {
        router.unregister(modelId, span);
    }

    /**
     * Verifies a ticket whose head is this worker and admits its session, replacing any earlier
     * epoch.
     */
    public Admission admitHead(SignedTicket wire) {
        return switch (verify(wire)) {
            case Tickets.Refused refused -> new Invalid(refused.problem());
            case Tickets.Expired(SealedTicket sealed, Problem problem) ->
                    admission(sealed, refuseOpen(sealed.ticket(), 0, workerId, problem));
            case Tickets.Valid(SealedTicket sealed) -> admission(sealed, admitVerified(sealed));
        };
    }

    private synchronized List<Action> admitVerified(SealedTicket sealed) {
        return router.admitHead(sealed, clock.monotonicMillis());
    }

    private static Admission admission(SealedTicket sealed, List<Action> actions) {
        for (Action action : actions) {
            switch (action) {
                case SessionRouter.Reject(Problem problem) -> {
                    return new Invalid(problem);
                }
                case SessionRouter.Refuse refusal -> {
                    return new Denied(sealed, refusal.failure().problem());
                }
                case SessionRouter.Evict(StageInbox inbox, StageMessage.Close close) ->
                        inbox.offer(close);
                case SessionRouter.Deliver _ ->
                        throw new IllegalStateException("unexpected action for a head: " + action);
            }
        }
        return new Admitted(sealed);
    }

    /** Verifies a ticket whose head is this worker without admitting its session. */
    public Admission verifyHead(SignedTicket wire) {
        return switch (verify(wire)) {
            case Tickets.Refused refused -> new Invalid(refused.problem());
            case Tickets.Expired(SealedTicket sealed, Problem problem) ->
                    new Denied(sealed, problem);
            case Tickets.Valid(SealedTicket sealed) ->
                    checkRoute(sealed.ticket(), 0, workerId)
                            .<Admission>map(Invalid::new)
                            .orElseGet(() -> new Admitted(sealed));
        };
    }

    /** Checks a ticket's signature and expiry. */
    Tickets.Opened verify(SignedTicket wire) {
        return Tickets.open(wire, keys, clock.earliestUnixMillis());
    }

    private synchronized Optional<Problem> checkRoute(Ticket ticket, int stage, String sender) {
        return router.checkRoute(ticket, stage, sender);
    }

    synchronized List<Action> onMessage(StageMessage message, int firstBlock, String sender) {
        return router.onMessage(message, firstBlock, sender, clock.monotonicMillis());
    }

    synchronized List<Action> refuseOpen(Ticket ticket, int stage, String sender, Problem problem) {
        return List.of(router.refuseOpen(ticket, stage, sender, problem));
    }

    synchronized void onCloseSent(SessionId id, int epoch, int firstBlock) {
        router.onCloseSent(id, epoch, firstBlock);
    }

    synchronized void onHandoverSent(SealedTicket ticket) {
        router.onHandoverSent(ticket);
    }

    synchronized @Nullable RingSession find(SessionId id, int epoch, int firstBlock) {
        return router.find(id, epoch, firstBlock, clock.monotonicMillis());
    }

    synchronized @Nullable RingSession standbyStage(SealedTicket sealed, int stage) {
        return router.standbyStage(sealed, stage);
    }

    synchronized @Nullable SealedTicket findTicketFor(String peerId) {
        return router.findTicketFor(peerId);
    }

    /** Removes a session whose head is this worker, unless a later epoch has started. */
    public synchronized void remove(SessionId id, int epoch) {
        router.removeHead(id, epoch);
    }

    public synchronized int sessionCount() {
        return router.sessionCount();
    }

    /** Closes idle sessions to free their KV cache. */
    void closeIdleSessions() {
        List<RingSession> idle;
        synchronized (this) {
            idle = router.idleSessions(clock.monotonicMillis());
        }
        for (RingSession session : idle) {
            if (session.inbox.offer(session.closeMessage())) {
                synchronized (this) {
                    router.remove(session);
                }
            }
        }
    }

    /** Notifies every local stage that a worker is unreachable. */
    void onPeerLost(String lostWorkerId, String reason) {
        List<StageInbox> inboxes;
        synchronized (this) {
            inboxes = router.inboxes();
        }
        inboxes.forEach(inbox -> inbox.onPeerLost(lostWorkerId, reason));
    }
}
