package coop.sahkar.worker.ring;

import coop.sahkar.proto.PoolClock;
import coop.sahkar.proto.Problem;
import coop.sahkar.proto.SealedTicket;
import coop.sahkar.proto.SessionId;
import coop.sahkar.proto.Span;
import coop.sahkar.proto.Ticket;
import coop.sahkar.proto.Tickets;
import coop.sahkar.proto.v1.SignedTicket;
import coop.sahkar.worker.stage.Sampling;
import coop.sahkar.worker.stage.StageInbox;
import coop.sahkar.worker.stage.StageMessage;
import coop.sahkar.worker.stage.StageShape;
import java.security.PublicKey;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Function;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;

/**
 * Routes session messages to this worker's stages. The shard host registers shards, and sessions
 * are admitted by ticket. Thread-safe.
 */
public final class SessionDirectory {
    private final String workerId;
    private final int maxSessions;
    private final long idleMillis;
    private final Function<String, @Nullable PublicKey> keys;
    private final PoolClock clock;
    private final Map<ShardKey, Shard> shards = new ConcurrentHashMap<>();
    private final Map<SessionId, SessionStages> sessions = new ConcurrentHashMap<>();

    private record ShardKey(String modelId, Span span) {}

    private record Shard(StageShape shape, StageInbox inbox) {}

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

    /** The result of looking up the target stage of a probe or KV request. */
    sealed interface StageLookup {}

    /** The stage is served here. */
    record StageFound(SealedTicket ticket, StageInbox inbox) implements StageLookup {}

    /** The stage is no longer served here; the sender should be notified. */
    record StageMissing(SealedTicket ticket, Problem problem) implements StageLookup {}

    /** The ticket does not authorize the sender. */
    record Unauthorized(Problem problem) implements StageLookup {}

    /**
     * Creates an empty directory.
     *
     * @param keys returns the public key for a key ID, or null if unknown
     * @param clock used to expire tickets and idle sessions
     */
    public SessionDirectory(
            RingOptions options, Function<String, @Nullable PublicKey> keys, PoolClock clock) {
        this.workerId = options.workerId();
        this.maxSessions = options.maxSessions();
        this.idleMillis = options.sessionIdleMillis();
        this.keys = keys;
        this.clock = clock;
    }

    /** Routes sessions for this model and span to {@code inbox}. */
    public void register(String modelId, StageShape shape, StageInbox inbox) {
        shards.put(new ShardKey(modelId, shape.span()), new Shard(shape, inbox));
    }

    /** Removes a shard and its sessions. */
    public void unregister(String modelId, Span span) {
        shards.remove(new ShardKey(modelId, span));
        for (SessionId id : sessions.keySet()) {
            removeIf(id, s -> s.ticket.modelId().equals(modelId) && s.shape.span().equals(span));
        }
    }

    /**
     * Verifies a ticket whose head is this worker and admits its session, replacing any earlier
     * epoch.
     */
    public Admission admitHead(SignedTicket wire) {
        return admit(wire, 0, workerId, null);
    }

    /** Verifies a ticket whose head is this worker without admitting its session. */
    public Admission verifyHead(SignedTicket wire) {
        return switch (Tickets.open(wire, keys, clock.earliestUnixMillis())) {
            case Tickets.Refused refused -> new Invalid(refused.problem());
            case Tickets.Expired(SealedTicket sealed, Problem problem) ->
                    new Denied(sealed, problem);
            case Tickets.Valid(SealedTicket sealed) ->
                    checkRoute(sealed.ticket(), 0, workerId)
                            .<Admission>map(Invalid::new)
                            .orElseGet(() -> new Admitted(sealed));
        };
    }

    /**
     * Verifies a ticket forwarded by another worker and admits its session.
     *
     * @param stage this worker's stage index in the route
     * @param sender the forwarding worker; must be the previous stage
     */
    Admission admitDownstream(SignedTicket wire, int stage, String sender, Sampling sampling) {
        if (stage < 1) {
            return new Invalid(
                    Problem.of(
                            Problem.Kind.PROTOCOL,
                            "Only coordinators open sessions at stage 0; the stage was %s."
                                    .formatted(Integer.toUnsignedString(stage))));
        }
        return admit(wire, stage, sender, sampling);
    }

    /**
     * Finds the stage that a head is probing. The session need not be open here.
     *
     * @param sender must be the head of the ticket's route
     */
    StageLookup lookUpForProbe(SignedTicket wire, int stage, String sender) {
        return switch (Tickets.open(wire, keys, clock.earliestUnixMillis())) {
            case Tickets.Refused refused -> new Unauthorized(refused.problem());
            case Tickets.Expired(SealedTicket sealed, Problem _) ->
                    lookUpForProbe(sealed, stage, sender);
            case Tickets.Valid(SealedTicket sealed) -> lookUpForProbe(sealed, stage, sender);
        };
    }

    private StageLookup lookUpForProbe(SealedTicket sealed, int stage, String sender) {
        Ticket ticket = sealed.ticket();
        boolean authorized =
                stage > 0
                        && stage < ticket.stages().size()
                        && ticket.stages().get(stage).workerId().equals(workerId)
                        && ticket.head().workerId().equals(sender);
        if (!authorized) {
            return new Unauthorized(
                    Problem.of(
                            Problem.Kind.UNAUTHORIZED,
                            "The ticket does not allow worker %s to probe this stage."
                                    .formatted(sender)));
        }
        Span span = ticket.stages().get(stage).span();
        Shard shard = shards.get(new ShardKey(ticket.modelId(), span));
        return shard == null
                ? new StageMissing(sealed, shardMissing(sealed, span))
                : new StageFound(sealed, shard.inbox());
    }

    /**
     * Finds the local stage whose KV cache is requested by its replacement in a new route.
     *
     * @param sender must be the worker of that stage in the ticket's route
     */
    StageLookup lookUpForKvRequest(SignedTicket wire, int stage, String sender) {
        SealedTicket sealed = verifyIgnoringExpiry(wire);
        boolean authorized =
                sealed != null
                        && stage > 0
                        && stage < sealed.ticket().stages().size()
                        && sealed.ticket().stages().get(stage).workerId().equals(sender);
        if (sealed == null || !authorized) {
            return new Unauthorized(
                    Problem.of(
                            Problem.Kind.UNAUTHORIZED,
                            "The ticket does not allow worker %s to request this KV cache."
                                    .formatted(sender)));
        }
        Span span = sealed.ticket().stages().get(stage).span();
        Shard shard = shards.get(new ShardKey(sealed.ticket().modelId(), span));
        return shard == null
                ? new StageMissing(sealed, shardMissing(sealed, span))
                : new StageFound(sealed, shard.inbox());
    }

    /** Returns the ticket if a coordinator signed it, even if it has expired; otherwise null. */
    @Nullable SealedTicket verifyIgnoringExpiry(SignedTicket wire) {
        return switch (Tickets.open(wire, keys, clock.earliestUnixMillis())) {
            case Tickets.Refused _ -> null;
            case Tickets.Expired(SealedTicket sealed, Problem _) -> sealed;
            case Tickets.Valid(SealedTicket sealed) -> sealed;
        };
    }

    private Admission admit(
            SignedTicket wire, int stage, String sender, @Nullable Sampling sampling) {
        return switch (Tickets.open(wire, keys, clock.earliestUnixMillis())) {
            case Tickets.Refused refused -> new Invalid(refused.problem());
            case Tickets.Expired(SealedTicket sealed, Problem problem) ->
                    checkRoute(sealed.ticket(), stage, sender)
                            .<Admission>map(Invalid::new)
                            .orElseGet(() -> new Denied(sealed, problem));
            case Tickets.Valid(SealedTicket sealed) ->
                    checkRoute(sealed.ticket(), stage, sender)
                            .<Admission>map(Invalid::new)
                            .orElseGet(() -> addSession(sealed, stage, sampling));
        };
    }

    /**
     * Checks that the ticket assigns this stage to this worker and the previous one to the sender.
     */
    private Optional<Problem> checkRoute(Ticket ticket, int stage, String sender) {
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

    private Admission addSession(SealedTicket sealed, int stage, @Nullable Sampling sampling) {
        Ticket ticket = sealed.ticket();
        Span span = ticket.stages().get(stage).span();
        Shard shard = shards.get(new ShardKey(ticket.modelId(), span));
        if (shard == null || shard.shape().blockCount() != ticket.blockCount()) {
            return new Denied(sealed, shardMissing(sealed, span));
        }
        if (sampling != null) {
            Optional<Problem> invalid =
                    SamplingAdapter.check(sampling, shard.shape().vocabularySize());
            if (invalid.isPresent()) {
                return new Invalid(invalid.get());
            }
        }
        if (sessions.size() >= maxSessions && !sessions.containsKey(ticket.session())) {
            return new Denied(sealed, overloaded());
        }
        RingSession session =
                new RingSession(
                        sealed, stage, shard.shape(), shard.inbox(), clock.monotonicMillis());
        List<RingSession> displaced = new ArrayList<>();
        SessionStages current =
                sessions.compute(
                        ticket.session(), (_, existing) -> withStage(existing, session, displaced));
        displaced.forEach(SessionDirectory::closeDisplaced);
        boolean reopened = stage > 0 && current.find(ticket.epoch(), session.firstBlock()) != null;
        return current.all().contains(session) || reopened
                ? new Admitted(sealed)
                : new Denied(sealed, staleEpoch(current.epoch()));
    }

    /**
     * Adds a stage to a session, unless its epoch is stale or the stage is already open.
     *
     * @param displaced receives the stages that are no longer part of the session
     */
    private static SessionStages withStage(
            @Nullable SessionStages existing, RingSession opened, List<RingSession> displaced) {
        SessionStages before = existing == null ? SessionStages.NONE : existing;
        int epoch = opened.ticket.epoch();
        if (before.epoch() > epoch || before.find(epoch, opened.firstBlock()) != null) {
            return before;
        }
        SessionStages after = before.with(opened);
        for (RingSession session : before.all()) {
            if (after.all().stream().noneMatch(s -> s.inbox.equals(session.inbox))) {
                displaced.add(session);
            }
        }
        return after;
    }

    /** Frees the KV cache of a stage because the new route uses another shard of this worker. */
    private static void closeDisplaced(RingSession displaced) {
        Ticket old = displaced.ticket;
        // If the mailbox is full, the idle timeout drops the session instead.
        displaced.inbox.offer(new StageMessage.Close(old.session(), old.epoch()));
    }

    private static Problem staleEpoch(int epoch) {
        return Problem.of(
                Problem.Kind.UNAUTHORIZED,
                "The session is already in epoch %d; this ticket is stale.".formatted(epoch));
    }

    private Problem shardMissing(SealedTicket sealed, Span span) {
        return Problem.of(
                Problem.Kind.MODEL_INCOMPLETE,
                "Worker %s does not currently serve layers %s of model %s; request a new route."
                        .formatted(workerId, span, sealed.ticket().modelId()));
    }

    private Problem overloaded() {
        return Problem.of(
                Problem.Kind.OVERLOADED,
                "Worker %s has %d sessions open and takes no more; try again later."
                        .formatted(workerId, maxSessions));
    }

    /**
     * Returns the session if it is open on this worker in exactly this epoch; otherwise null.
     *
     * @param firstBlock the first block of the target stage, or {@link SessionStages#ANY}
     */
    @Nullable RingSession find(SessionId id, int epoch, int firstBlock) {
        SessionStages stages = sessions.get(id);
        RingSession session = stages == null ? null : stages.find(epoch, firstBlock);
        if (session != null) {
            session.lastUsedMillis = clock.monotonicMillis();
        }
        return session;
    }

    /** Returns the latest-expiring ticket whose route includes the peer; null if there is none. */
    @Nullable SealedTicket findTicketFor(String peerId) {
        return sessions.values().stream()
                .flatMap(stages -> stages.all().stream())
                .map(session -> session.sealed)
                .filter(sealed ->
                        sealed.ticket().stages().stream()
                                .anyMatch(stage -> stage.workerId().equals(peerId)))
                .max(Comparator.comparingLong(sealed -> sealed.ticket().expiresAtMillis()))
                .orElse(null);
    }

    /** Removes a session whose head is this worker, unless a later epoch has started. */
    public void remove(SessionId id, int epoch) {
        removeIf(id, session -> session.stage == 0 && session.ticket.epoch() <= epoch);
    }

    /** Removes one stage of a session. */
    void remove(RingSession ended) {
        removeIf(ended.ticket.session(), ended::equals);
    }

    /**
     * Called when a local stage sends a close message. Removes the local stage directly upstream of
     * the receiver, unless a later epoch has started.
     *
     * @param firstBlock the first block of the receiving stage
     */
    void onCloseSent(SessionId id, int epoch, int firstBlock) {
        removeIf(
                id,
                session ->
                        session.shape.span().end() == firstBlock
                                && session.ticket.epoch() <= epoch);
    }

    private void removeIf(SessionId id, Predicate<RingSession> filter) {
        sessions.computeIfPresent(id, (_, stages) -> stages.without(filter));
    }

    public int sessionCount() {
        return sessions.size();
    }

    /** Closes idle sessions to free their KV cache. */
    void closeIdleSessions() {
        long cutoffMillis = clock.monotonicMillis() - idleMillis;
        for (SessionId id : sessions.keySet()) {
            removeIf(
                    id,
                    session ->
                            session.lastUsedMillis < cutoffMillis
                                    && session.inbox.offer(
                                            new StageMessage.Close(id, session.ticket.epoch())));
        }
    }

    /** Notifies every local stage that a worker is unreachable. */
    void onPeerLost(String lostWorkerId, String reason) {
        for (Shard shard : shards.values()) {
            shard.inbox().onPeerLost(lostWorkerId, reason);
        }
    }
}
