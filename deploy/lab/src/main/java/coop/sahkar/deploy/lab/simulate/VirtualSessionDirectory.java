package coop.sahkar.deploy.lab.simulate;

import coop.sahkar.model.store.piece.ShardKey;
import coop.sahkar.proto.Problem;
import coop.sahkar.proto.RouteStage;
import coop.sahkar.proto.SealedTicket;
import coop.sahkar.proto.SessionId;
import coop.sahkar.worker.ring.AddressedMessage;
import coop.sahkar.worker.ring.RingOptions;
import coop.sahkar.worker.ring.RingSession;
import coop.sahkar.worker.ring.SessionRouter;
import coop.sahkar.worker.ring.SessionRouter.Action;
import coop.sahkar.worker.ring.SessionRouter.Deliver;
import coop.sahkar.worker.stage.Links;
import coop.sahkar.worker.stage.StageInbox;
import coop.sahkar.worker.stage.StageMessage;
import coop.sahkar.worker.stage.StageMessage.Close;
import coop.sahkar.worker.stage.StageMessage.Failed;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import org.jspecify.annotations.Nullable;

/**
 * Drives the production {@link SessionRouter} over the simulated network and clock. Tickets are not
 * signed and do not expire.
 */
final class VirtualSessionDirectory implements Links {
    private final VirtualWorker worker;
    private final VirtualRing ring;
    private final SessionRouter router;

    VirtualSessionDirectory(VirtualWorker worker, VirtualRing ring) {
        this.worker = worker;
        this.ring = ring;
        this.router = new SessionRouter(RingOptions.defaults(worker.id));
    }

    void register(VirtualStage stage) {
        router.register(stage.shard().key.modelId(), stage.model().shape(), stage);
    }

    void unregister(ShardKey key) {
        router.unregister(key.modelId(), key.span());
    }

    /** Sends a message from a local stage. */
    @Override
    public void send(RouteStage to, StageMessage message) {
        if (message instanceof Close close) {
            router.onCloseSent(close.session(), close.epoch(), to.span().first());
        }
        ring.send(worker, to.workerId(), to.span().first(), message);
    }

    /** Without a rate, a head would fill a slow link with drafts that no real one sends. */
    @Override
    public double nanosPerByte(RouteStage to) {
        return ring.hasRealSize() ? 1e9 / RealSize.UPLINK_BYTES_PER_SECOND : 0;
    }

    @Override
    public boolean isCongested(RouteStage to) {
        return ring.find(worker, to.workerId()).filter(VirtualLink::isCongested).isPresent();
    }

    @Override
    public boolean isDelivering(RouteStage to) {
        return ring.find(worker, to.workerId()).filter(VirtualLink::isDelivering).isPresent();
    }

    /** Removes a session whose head is this worker, unless a later epoch has started. */
    void forget(SessionId session, int epoch) {
        router.removeHead(session, epoch);
    }

    /** Notifies all stages that the link to another worker broke. */
    void onPeerLost(String workerId, String reason) {
        router.inboxes().forEach(inbox -> inbox.onPeerLost(workerId, reason));
    }

    /** Admits a session whose head is this worker; returns the problem if it is refused. */
    Optional<Problem> admitHead(SealedTicket ticket) {
        List<Action> actions = router.admitHead(ticket, ring.nowMillis());
        for (Action action : actions) {
            if (action instanceof SessionRouter.Refuse refusal) {
                return Optional.of(refusal.failure().problem());
            }
            // A repair can return a route with another head; the caller handles that as a failure.
            if (action instanceof SessionRouter.Reject(Problem problem)) {
                return Optional.of(problem);
            }
        }
        var _ = perform(actions);
        return Optional.empty();
    }

    /** The local stage that is the session's head in this epoch, or null. */
    @Nullable VirtualStage find(SessionId session, int epoch) {
        RingSession head = router.find(session, epoch, 0, ring.nowMillis());
        return head == null ? null : (VirtualStage) head.inbox();
    }

    /** Routes a message from another worker; returns the deliveries that its link must make. */
    List<Deliver> receive(AddressedMessage addressed, String sender) {
        return perform(
                router.onMessage(
                        addressed.message(), addressed.firstBlock(), sender, ring.nowMillis()));
    }

    /** Closes idle sessions periodically until the worker dies. */
    void sweepIdleSessions() {
        for (RingSession session : router.idleSessions(ring.nowMillis())) {
            if (session.inbox().offer(session.closeMessage())) {
                router.remove(session);
            }
        }
        worker.schedule(RingOptions.SWEEP_INTERVAL_MILLIS, this::sweepIdleSessions);
    }

    private List<Deliver> perform(List<Action> actions) {
        List<Deliver> deliveries = new ArrayList<>();
        for (Action action : actions) {
            switch (action) {
                case Deliver delivery -> deliveries.add(delivery);
                case SessionRouter.Evict(StageInbox inbox, Close close) -> inbox.offer(close);
                case SessionRouter.Refuse(RouteStage head, Failed failure) -> send(head, failure);
                case SessionRouter.Reject(Problem problem) ->
                        throw new InvariantViolation(
                                worker.id + " rejects a correct peer: " + problem.message());
            }
        }
        return deliveries;
    }
}
