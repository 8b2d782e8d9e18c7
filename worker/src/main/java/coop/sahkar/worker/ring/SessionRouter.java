package coop.sahkar.worker.ring;

import coop.sahkar.proto.Problem;
import coop.sahkar.proto.RouteStage;
import coop.sahkar.proto.SealedTicket;
import coop.sahkar.proto.SessionId;
import coop.sahkar.proto.Span;
import coop.sahkar.proto.Ticket;
import coop.sahkar.worker.stage.HandoverMessage;
import coop.sahkar.worker.stage.Sampling;
import coop.sahkar.worker.stage.StageInbox;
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
import java.util.Comparator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.SequencedMap;
import java.util.function.Function;
import java.util.function.Predicate;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * Admits sessions and routes ring messages to a worker's stages: a message and the time go in,
 * {@link Action}s come out. It has no threads, clock or I/O, never calls a stage's inbox, and is
 * not thread-safe. {@link SessionDirectory} drives it in a worker, and the simulator drives it on
 * virtual time. The driver verifies the signature and expiry of tickets.
 *
 * <p>At each local stage, a session is CLOSED (it has no entry), OPEN in the session's newest
 * epoch, or SUPERSEDED: open in an older epoch, while the new route also includes this stage but
 * has not reached it yet. "Open" below is an {@link Open} message or {@link #admitHead}.
 *
 * <pre>
 * from        trigger                                  to          actions
 * CLOSED      open                                     OPEN        Deliver (not for a head)
 * CLOSED      open: shard not served, worker full      CLOSED      Refuse
 * any         open: stale epoch, expired ticket        unchanged   Refuse
 * any         open: not authorized by the ticket       unchanged   Reject
 * OPEN        open, same epoch                         OPEN        Deliver; for a head, Refuse
 * not CLOSED  open, newer epoch                        OPEN        Deliver (not for a head)
 * OPEN        another stage opens a newer epoch whose
 *             route includes this stage                SUPERSEDED
 *             route omits this stage                   CLOSED      Evict
 * not CLOSED  Close received                           CLOSED      Deliver
 * not CLOSED  Close sent downstream, generation ended,
 *             shard unregistered, idle timeout         CLOSED
 * </pre>
 *
 * <p>Other session messages are delivered if the stage is open in exactly their epoch, and are
 * dropped otherwise. Probes and the messages of a handover carry a ticket and need no open session.
 */
public final class SessionRouter {
    /** An action that the driver must perform. */
    public sealed interface Action {}

    /** Offer the message to a stage, and stop reading from the sender until it is accepted. */
    public record Deliver(StageInbox inbox, StageMessage message) implements Action {}

    /**
     * Offer the message once, to free the KV cache of a stage that the new route omits. If the
     * mailbox is full, the stage's idle timeout frees it instead.
     */
    public record Evict(StageInbox inbox, Close close) implements Action {}

    /** The session cannot be served here; notify its head. */
    public record Refuse(RouteStage head, Failed failure) implements Action {}

    /** The request is malformed or not authorized by its ticket; close the sender's link. */
    public record Reject(Problem problem) implements Action {}

    private static final int MAX_HANDOVER_TICKETS = 64;

    private record ModelSpan(String modelId, Span span) {}

    private record Shard(StageShape shape, StageInbox inbox) {}

    private final String workerId;
    private final int maxSessions;
    private final long idleMillis;
    private final Map<ModelSpan, Shard> shards = new LinkedHashMap<>();
    private final Map<SessionId, SessionStages> sessions = new LinkedHashMap<>();

    /** The tickets of recent handovers, which have no open session but may need a relay. */
    private final SequencedMap<SessionId, SealedTicket> handoverTickets = new LinkedHashMap<>();

    /** Creates a router without shards. */
    public SessionRouter(RingOptions options) {
        this.workerId = options.workerId();
        this.maxSessions = options.maxSessions();
        this.idleMillis = options.sessionIdleMillis();
    }

    /** Routes sessions for this model and span to {@code inbox}. */
    public void register(String modelId, StageShape shape, StageInbox inbox) {
        shards.put(new ModelSpan(modelId, shape.span()), new Shard(shape, inbox));
    }

    /** Removes a shard and its sessions. */
    public void unregister(String modelId, Span span) {
        shards.remove(new ModelSpan(modelId, span));
        for (SessionId id : List.copyOf(sessions.keySet())) {
            removeIf(id, s -> s.ticket.modelId().equals(modelId) && s.shape.span().equals(span));
        }
    }

    /**
     * Admits a session whose head is this worker, replacing any earlier epoch. It is admitted
     * unless the result is a {@link Refuse} or a {@link Reject}.
     */
    public List<Action> admitHead(SealedTicket sealed, long nowMillis) {
        return admit(sealed, 0, workerId, null, nowMillis);
    }

    /**
     * Routes a message from a peer.
     *
     * @param block the first layer of the target stage, or {@link SessionStages#ANY}
     * @param sender the worker at the other end of the link
     */
    public List<Action> onMessage(StageMessage message, int block, String sender, long nowMillis) {
        return switch (message) {
            case Open open -> onOpen(open, sender, nowMillis);
            case Probe probe -> List.of(onProbe(probe, sender, nowMillis));
            case HandoverMessage handover -> onHandover(handover, sender);
            case Frames(List<Frame> frames) ->
                    split(frames, f -> find(f.session(), f.epoch(), block, nowMillis), Frames::new);
            case Tokens(List<Token> tokens) ->
                    split(tokens, t -> find(t.session(), t.epoch(), block, nowMillis), Tokens::new);
            case DraftFrames(List<DraftFrame> frames) ->
                    split(
                            frames,
                            f -> find(f.session(), f.epoch(), block, nowMillis),
                            DraftFrames::new);
            case DraftsLost m -> deliver(m, find(m.session(), m.epoch(), block, nowMillis));
            case CostSurvey m -> deliver(m, find(m.session(), m.epoch(), block, nowMillis));
            case Progress m -> deliver(m, find(m.session(), m.epoch(), block, nowMillis));
            case ResendRequest m -> deliver(m, find(m.session(), m.epoch(), block, nowMillis));
            case Credit m -> deliver(m, find(m.session(), m.epoch(), block, nowMillis));
            case Failed m -> deliver(m, find(m.session(), m.epoch(), block, nowMillis));
            case Leaving m -> deliver(m, find(m.session(), m.epoch(), block, nowMillis));
            case ProbeResponse m -> deliver(m, find(m.session(), m.epoch(), block, nowMillis));
            case Close close -> {
                RingSession session = find(close.session(), close.epoch(), block, nowMillis);
                if (session != null) {
                    remove(session);
                }
                yield deliver(close, session);
            }
        };
    }

    /** Refuses to open a session whose ticket is authentic, for example because it has expired. */
    Action refuseOpen(Ticket ticket, int stage, String sender, Problem problem) {
        return checkRoute(ticket, stage, sender)
                .<Action>map(Reject::new)
                .orElseGet(() -> refuse(ticket, problem));
    }

    /**
     * Handles a close message sent by a local stage: removes the stage directly upstream of the
     * receiver, unless a later epoch has started.
     *
     * @param firstBlock the first layer of the receiving stage
     */
    public void onCloseSent(SessionId id, int epoch, int firstBlock) {
        removeIf(id, s -> s.shape.span().end() == firstBlock && s.ticket.epoch() <= epoch);
    }

    /** Removes a session whose head is this worker, unless a later epoch has started. */
    public void removeHead(SessionId id, int epoch) {
        removeIf(id, session -> session.stage == 0 && session.ticket.epoch() <= epoch);
    }

    /** Removes one stage of a session. */
    public void remove(RingSession ended) {
        removeIf(ended.ticket.session(), ended::equals);
    }

    /**
     * Returns the sessions whose idle timeout has expired. The driver offers each one's {@link
     * RingSession#closeMessage} to its stage, and calls {@link #remove} if it is accepted.
     */
    public List<RingSession> idleSessions(long nowMillis) {
        return sessions.values().stream()
                .flatMap(stages -> stages.all().stream())
                .filter(session ->
                        session.ticket.stages().size() > 1) // a lone head gets no messages
                .filter(session -> session.lastUsedMillis < nowMillis - idleMillis)
                .toList();
    }

    /**
     * Returns the session if it is open in exactly this epoch, and restarts its idle timeout;
     * otherwise null.
     *
     * @param firstBlock the first layer of the target stage, or {@link SessionStages#ANY}
     */
    public @Nullable RingSession find(SessionId id, int epoch, int firstBlock, long nowMillis) {
        SessionStages stages = sessions.get(id);
        RingSession session = stages == null ? null : stages.find(epoch, firstBlock);
        if (session != null) {
            session.lastUsedMillis = nowMillis;
        }
        return session;
    }

    /** Remembers the ticket of a handover message that a local stage sends. */
    void onHandoverSent(SealedTicket sealed) {
        handoverTickets.putLast(sealed.ticket().session(), sealed);
        if (handoverTickets.size() > MAX_HANDOVER_TICKETS) {
            handoverTickets.pollFirstEntry();
        }
    }

    /** Returns the latest-expiring ticket whose route includes the peer; null if there is none. */
    @Nullable SealedTicket findTicketFor(String peerId) {
        Stream<SealedTicket> open =
                sessions.values().stream()
                        .flatMap(stages -> stages.all().stream())
                        .map(session -> session.sealed);
        return Stream.concat(open, handoverTickets.values().stream())
                .filter(sealed ->
                        sealed.ticket().stages().stream()
                                .anyMatch(stage -> stage.workerId().equals(peerId)))
                .max(Comparator.comparingLong(sealed -> sealed.ticket().expiresAtMillis()))
                .orElse(null);
    }

    /** Returns the inboxes of all registered shards. */
    public List<StageInbox> inboxes() {
        return shards.values().stream().map(Shard::inbox).toList();
    }

    public int sessionCount() {
        return sessions.size();
    }

    private List<Action> onOpen(Open open, String sender, long nowMillis) {
        Optional<Problem> invalid = checkDownstream(open.stage());
        if (invalid.isPresent()) {
            return List.of(new Reject(invalid.get()));
        }
        return admit(open.ticket(), open.stage(), sender, open, nowMillis);
    }

    /** Checks the stage index of a session that a peer opens. */
    static Optional<Problem> checkDownstream(int stage) {
        return stage >= 1
                ? Optional.empty()
                : Optional.of(
                        Problem.of(
                                Problem.Kind.PROTOCOL,
                                "Only coordinators open sessions at stage 0; the stage was %s."
                                        .formatted(Integer.toUnsignedString(stage))));
    }

    /**
     * Checks that the ticket assigns this stage to this worker and the previous one to the sender.
     */
    Optional<Problem> checkRoute(Ticket ticket, int stage, String sender) {
        if (stage >= ticket.stages().size()) {
            return Optional.of(
                    Problem.of(Problem.Kind.PROTOCOL, "The route has no stage " + stage + "."));
        }
        String assignedWorker = ticket.stages().get(stage).workerId();
        if (!assignedWorker.equals(workerId)) {
            return Optional.of(
                    Problem.of(
                            Problem.Kind.UNAUTHORIZED,
                            "The ticket names worker %s for stage %d; this is worker %s."
                                    .formatted(assignedWorker, stage, workerId)));
        }
        if (stage > 0 && !ticket.stages().get(stage - 1).workerId().equals(sender)) {
            return Optional.of(
                    Problem.of(
                            Problem.Kind.UNAUTHORIZED,
                            "Worker %s tried to open a session that only the previous stage may open."
                                    .formatted(sender)));
        }
        return Optional.empty();
    }

    /**
     * Opens a session at one stage.
     *
     * @param open the message to deliver once admitted; null for a head
     */
    private List<Action> admit(
            SealedTicket sealed, int stage, String sender, @Nullable Open open, long nowMillis) {
        Ticket ticket = sealed.ticket();
        Optional<Problem> unauthorized = checkRoute(ticket, stage, sender);
        if (unauthorized.isPresent()) {
            return List.of(new Reject(unauthorized.get()));
        }
        Shard shard = shardAt(ticket, stage);
        if (shard == null || shard.shape().blockCount() != ticket.blockCount()) {
            return List.of(refuse(ticket, shardMissing(ticket, stage)));
        }
        if (open != null) {
            Sampling sampling = open.sampling();
            Optional<Problem> invalid =
                    SamplingAdapter.check(sampling, shard.shape().vocabularySize());
            if (invalid.isPresent()) {
                return List.of(new Reject(invalid.get()));
            }
        }
        if (sessions.size() >= maxSessions && !sessions.containsKey(ticket.session())) {
            return List.of(refuse(ticket, overloaded()));
        }
        SessionStages before = sessions.getOrDefault(ticket.session(), SessionStages.NONE);
        int block = shard.shape().span().first();
        if (open != null && before.find(ticket.epoch(), block) != null) {
            return deliver(open, find(ticket.session(), ticket.epoch(), block, nowMillis));
        }
        if (before.epoch() > ticket.epoch() || before.find(ticket.epoch(), block) != null) {
            return List.of(refuse(ticket, staleEpoch(before.epoch())));
        }
        List<Action> actions =
                add(
                        before,
                        new RingSession(sealed, stage, shard.shape(), shard.inbox(), nowMillis));
        if (open != null) {
            actions.add(new Deliver(shard.inbox(), open));
        }
        return actions;
    }

    /** Adds a stage to a session and evicts the stages that its route omits. */
    private List<Action> add(SessionStages before, RingSession opened) {
        SessionStages after = before.with(opened);
        sessions.put(opened.ticket.session(), after);
        List<Action> evictions = new ArrayList<>();
        for (RingSession session : before.all()) {
            if (after.all().stream().noneMatch(s -> s.inbox.equals(session.inbox))) {
                evictions.add(new Evict(session.inbox, session.closeMessage()));
            }
        }
        return evictions;
    }

    /** Only the head of the ticket's route may probe a stage, which restarts the idle timeout. */
    private Action onProbe(Probe probe, String sender, long nowMillis) {
        Ticket ticket = probe.ticket().ticket();
        if (probe.stage() == 0
                || !isStageOf(workerId, ticket, probe.stage())
                || !ticket.head().workerId().equals(sender)) {
            return new Reject(
                    Problem.of(
                            Problem.Kind.UNAUTHORIZED,
                            "The ticket does not allow worker %s to probe this stage."
                                    .formatted(sender)));
        }
        int block = ticket.stages().get(probe.stage()).span().first();
        var _ = find(ticket.session(), ticket.epoch(), block, nowMillis);
        Shard shard = shardAt(ticket, probe.stage());
        return shard == null
                ? refuse(ticket, shardMissing(ticket, probe.stage()))
                : new Deliver(shard.inbox(), probe);
    }

    /** Sender and receiver must be the stages of the ticket's route that the message names. */
    private List<Action> onHandover(HandoverMessage message, String sender) {
        Ticket ticket = message.ticket().ticket();
        if (!isStageOf(sender, ticket, message.sender())
                || !isStageOf(workerId, ticket, message.receiver())) {
            return List.of(
                    new Reject(
                            Problem.of(
                                    Problem.Kind.UNAUTHORIZED,
                                    "The ticket does not allow worker %s to take part in this handover."
                                            .formatted(sender))));
        }
        Shard shard = shardAt(ticket, message.receiver());
        if (shard != null && message instanceof HandoverMessage.StandbyOpen(Open open)) {
            Optional<Problem> invalid =
                    SamplingAdapter.check(open.sampling(), shard.shape().vocabularySize());
            if (invalid.isPresent()) {
                return List.of(new Reject(invalid.get()));
            }
        }
        return shard == null ? List.of() : List.of(new Deliver(shard.inbox(), message));
    }

    /**
     * Returns a stage of a ticket's route that is not open, to validate its rows; null if it is not
     * served.
     */
    @Nullable RingSession standbyStage(SealedTicket sealed, int stage) {
        Shard shard =
                isStageOf(workerId, sealed.ticket(), stage)
                        ? shardAt(sealed.ticket(), stage)
                        : null;
        return shard == null
                ? null
                : new RingSession(sealed, stage, shard.shape(), shard.inbox(), 0);
    }

    private static boolean isStageOf(String worker, Ticket ticket, int stage) {
        return stage >= 0
                && stage < ticket.stages().size()
                && ticket.stages().get(stage).workerId().equals(worker);
    }

    private @Nullable Shard shardAt(Ticket ticket, int stage) {
        return shards.get(new ModelSpan(ticket.modelId(), ticket.stages().get(stage).span()));
    }

    private static List<Action> deliver(StageMessage message, @Nullable RingSession session) {
        return session == null ? List.of() : List.of(new Deliver(session.inbox, message));
    }

    /** Splits a batch into one message per run of consecutive items for the same stage. */
    private static <T> List<Action> split(
            List<T> items,
            Function<T, @Nullable RingSession> sessionOf,
            Function<List<T>, StageMessage> toMessage) {
        List<Action> deliveries = new ArrayList<>(1);
        List<T> run = new ArrayList<>(items.size());
        StageInbox target = null;
        for (T item : items) {
            RingSession session = sessionOf.apply(item);
            if (session == null) {
                continue;
            }
            if (target != null && !target.equals(session.inbox)) {
                deliveries.add(new Deliver(target, toMessage.apply(run)));
                run = new ArrayList<>();
            }
            run.add(item);
            target = session.inbox;
        }
        if (target != null) {
            deliveries.add(new Deliver(target, toMessage.apply(run)));
        }
        return deliveries;
    }

    private void removeIf(SessionId id, Predicate<RingSession> filter) {
        sessions.computeIfPresent(id, (_, stages) -> stages.without(filter));
    }

    private Refuse refuse(Ticket ticket, Problem problem) {
        return new Refuse(
                ticket.head(), new Failed(ticket.session(), ticket.epoch(), problem, workerId));
    }

    private static Problem staleEpoch(int epoch) {
        return Problem.of(
                Problem.Kind.UNAUTHORIZED,
                "The session is already in epoch %d; this ticket is stale.".formatted(epoch));
    }

    private Problem shardMissing(Ticket ticket, int stage) {
        return Problem.of(
                Problem.Kind.MODEL_INCOMPLETE,
                "Worker %s does not currently serve layers %s of model %s; request a new route."
                        .formatted(workerId, ticket.stages().get(stage).span(), ticket.modelId()));
    }

    private Problem overloaded() {
        return Problem.of(
                Problem.Kind.OVERLOADED,
                "Worker %s has %d sessions open and takes no more; try again later."
                        .formatted(workerId, maxSessions));
    }
}
