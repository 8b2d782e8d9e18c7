package coop.sahkar.worker.engine.session;

import coop.sahkar.proto.KvTerms;
import coop.sahkar.proto.Problem;
import coop.sahkar.proto.SessionId;
import coop.sahkar.proto.Ticket;
import coop.sahkar.worker.boundarylog.BoundaryLog;
import coop.sahkar.worker.boundarylog.LogBudget;
import coop.sahkar.worker.boundarylog.LogStorage;
import coop.sahkar.worker.head.GenerationStart;
import coop.sahkar.worker.head.PastTurn;
import coop.sahkar.worker.stage.EngineLimits;
import coop.sahkar.worker.stage.SequencePool;
import coop.sahkar.worker.stage.SharedPrefix;
import coop.sahkar.worker.stage.Stage;
import coop.sahkar.worker.stage.StageMessage;
import coop.sahkar.worker.stage.StageShape;
import java.util.Comparator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * A stage's sessions and their KV cache reservations. On admission a session reserves one sequence,
 * and KV cells for its tokens and an allowance; the reservation then {@linkplain #grow grows}. A
 * route with an older worker reserves every position that its ticket allows. Cached sessions
 * reserve nothing and are evicted on demand.
 */
public final class SessionTable {
    private final Stage stage;
    private final StageShape shape;
    private final EngineLimits limits;
    private final LogBudget logBudget;
    private final StageMetrics meter;
    private final Map<SessionId, StageSession> sessions = new LinkedHashMap<>();
    private final PrefixCache prefixCache = new PrefixCache();
    private final SequencePool sequences;
    private int reserved;

    public SessionTable(Stage stage, EngineLimits limits, LogStorage logs, StageMetrics meter) {
        this.stage = stage;
        this.shape = stage.shape();
        this.sequences = new SequencePool(shape.maxSequences());
        this.limits = limits;
        this.logBudget = new LogBudget(logs);
        this.meter = meter;
    }

    /** Returns the running session; null if there is none. */
    public @Nullable StageSession find(SessionId id) {
        return sessions.get(id);
    }

    /** Returns the running or cached session; null if there is none. */
    public @Nullable StageSession findIncludingCached(SessionId id) {
        StageSession session = sessions.get(id);
        return session == null ? prefixCache.find(id) : session;
    }

    /** Returns a snapshot of the running sessions, safe to iterate while removing. */
    public List<StageSession> all() {
        return List.copyOf(sessions.values());
    }

    /** The number of running sessions. */
    public int size() {
        return sessions.size();
    }

    public List<StageSession> cachedSessions() {
        return prefixCache.all();
    }

    /** Returns why a session with this many tokens cannot be admitted; null if it can. */
    @Nullable Problem checkCapacity(Ticket ticket, int index, int tokens) {
        String worker = ticket.stages().get(index).workerId();
        int free = shape.kvCells() - reserved;
        if (ticket.maxPositions() > shape.kvCells()) {
            return Problem.of(
                    Problem.Kind.CONTEXT_LENGTH_EXCEEDED,
                    "The session needs %d tokens of KV cache; worker %s has %d in total."
                            .formatted(ticket.maxPositions(), worker, shape.kvCells()));
        }
        if (ticket.reservation(tokens) > free) {
            return overloaded(
                    "Worker %s has %d tokens of KV cache free and the session needs %d."
                            .formatted(worker, free, ticket.reservation(tokens)));
        }
        if (sessions.size() >= shape.maxSequences()) {
            return overloaded(
                    "Worker %s is at its limit of %d sessions.".formatted(worker, sessions.size()));
        }
        return null;
    }

    /** Opens a session that has passed {@link #checkCapacity}. */
    public StageSession open(StageMessage.Open open, long nowNanos) {
        Ticket ticket = open.ticket().ticket();
        freeSequence();
        int cells = ticket.reservation(open.knownTokens());
        reclaimCells(cells);
        BoundaryLog log =
                open.stage() + 1 < ticket.stages().size() ? new BoundaryLog(logBudget) : null;
        StageSession session = new StageSession(stage, sequences, log, open, nowNanos);
        sessions.put(ticket.session(), session);
        copySharedPrefix(session);
        reserve(session, cells, false);
        return session;
    }

    /**
     * Extends a session's reservation if its queued rows come near the end of it.
     *
     * @return null on success; otherwise the session to preempt first, which may be this one
     */
    public @Nullable StageSession grow(StageSession session) {
        Ticket ticket = session.ticket();
        int margin = KvTerms.allowance(ticket.maxPositions()) / 2;
        int needed = Math.min(ticket.maxPositions(), session.end() + margin);
        if (needed <= session.reservedCells()) {
            return null;
        }
        int available = shape.kvCells() - reserved + session.reservedCells();
        if (needed > available) {
            return preemptionVictim(session);
        }
        reserve(session, Math.min(available, ticket.reservation(needed)), true);
        return null;
    }

    /**
     * Returns the session whose account uses the most cells. A session is safe until it has used
     * the allowance that it was admitted with, so every admission makes progress.
     */
    private StageSession preemptionVictim(StageSession grower) {
        StageSession victim = grower;
        for (StageSession other : sessions.values()) {
            boolean eligible =
                    other.hasGrown() && other.ticket().kv().grows() && other.state().isActive();
            if (eligible && accountCells(other) > accountCells(victim)) {
                victim = other;
            }
        }
        return victim;
    }

    private static long accountCells(StageSession session) {
        return (long) session.reservedCells()
                * Math.max(1, session.ticket().kv().runningSessions());
    }

    /** Saves a hybrid model's state if the head asked for a checkpoint at the current length. */
    public void checkpointIfDue(StageSession session) {
        if (session.profile().checkpoints().contains(session.held())) {
            checkpoint(session);
        }
    }

    /** Checkpoints share the prefix cache's memory, and those of running sessions come first. */
    private void checkpoint(StageSession session) {
        long others = runningBytes() - session.kv().offloadedBytes();
        session.kv().checkpoint(prefixCache.maxBytes() - others);
        trimCache();
    }

    private long runningBytes() {
        return sessions.values().stream()
                .filter(session -> !session.kv().isOffloaded())
                .mapToLong(session -> session.kv().offloadedBytes())
                .sum();
    }

    private void trimCache() {
        while (evict(prefixCache.nextToEvict(shape.kvCells(), runningBytes()))) {}
    }

    /**
     * Finds the longest prefix that a new session shares with another session of the same account;
     * null for none. Always null in epoch 1, where stages do not report what they hold.
     */
    public @Nullable SharedPrefix findSharedPrefix(GenerationStart start) {
        Ticket ticket = start.ticket().ticket();
        int maxShared = start.prompt().length + start.committed().length - 1;
        SharedPrefix best = null;
        for (StageSession other :
                ticket.epoch() > 1 ? cachedAndRunning() : List.<StageSession>of()) {
            PastTurn past = mayShare(other.ticket(), ticket) ? other.pastTurn() : null;
            int common =
                    past == null
                            ? 0
                            : other.kv()
                                    .separablePrefix(
                                            Math.min(maxShared, past.commonPrefixLength(start)),
                                            other.committedEnd());
            if (common >= (best == null ? SharedPrefix.MIN_POSITIONS : best.positions())) {
                best = new SharedPrefix(other.id(), other.epoch(), common);
            }
        }
        return best;
    }

    /** Returns the cached sessions, oldest first, followed by the running ones. */
    private List<StageSession> cachedAndRunning() {
        return Stream.concat(prefixCache.all().stream(), sessions.values().stream()).toList();
    }

    /** Copies a new session's shared prefix from its source session, if that is still here. */
    private void copySharedPrefix(StageSession session) {
        SharedPrefix prefix = session.retention().sharedPrefix();
        if (prefix == null || !session.isRenewedRoute()) {
            return;
        }
        StageSession other = findIncludingCached(prefix.session());
        if (other == null
                || other.epoch() != prefix.epoch()
                || !mayShare(other.ticket(), session.ticket())) {
            return;
        }
        int shared = other.kv().separablePrefix(prefix.positions(), other.committedEnd());
        if (shared > 0 && session.kv().copyPrefix(other.kv(), other.held(), shared)) {
            session.adoptPositions(shared, other.tokens(shared));
            meter.rowsReused.addAndGet(shared);
            checkpoint(session);
        }
    }

    /** True if two sessions belong to the same account, as far as a worker can tell. */
    private static boolean mayShare(Ticket one, Ticket other) {
        return !one.account().isEmpty() && one.account().equals(other.account());
    }

    /** Frees a sequence for one more session, at the cost of a cached session or of drafts. */
    private void freeSequence() {
        while (sessions.size() + prefixCache.residentCount() >= shape.maxSequences()) {
            if (!evict(prefixCache.cheapestResident())) {
                throw new IllegalStateException("more sessions than sequences");
            }
        }
        if (sequences.isExhausted()) {
            SessionDrafts widest =
                    sessions.values().stream()
                            .map(StageSession::draftTree)
                            .max(Comparator.comparingInt(drafts -> drafts.tree().laneCount()))
                            .orElseThrow();
            widest.tree().returnIdleLanes(0);
            if (sequences.isExhausted()) {
                widest.release();
            }
        }
    }

    /**
     * Drops draft trees that exceed their reservation, if that many more cells are to be reserved.
     */
    private void reclaimCells(int needed) {
        List<SessionDrafts> borrowers =
                sessions.values().stream()
                        .map(StageSession::draftTree)
                        .filter(drafts -> drafts.borrowedCells() > 0)
                        .toList();
        if (borrowers.stream().mapToInt(SessionDrafts::borrowedCells).sum() + needed
                > unreservedCells()) {
            borrowers.forEach(SessionDrafts::release);
        }
    }

    private int unreservedCells() {
        return shape.kvCells() - reserved - prefixCache.residentCells();
    }

    /** The most leaves that a session's draft tree may have here. */
    public int draftBranches() {
        return stage.supportsDraftTrees()
                ? Math.min(sequences.branchesPerTree(), stage.recurrent() ? 1 : Integer.MAX_VALUE)
                : 0;
    }

    /**
     * Moves a session to a newer route; false if capacity is lacking. Call {@link
     * StageSession#restoreKv} before it computes, since its KV data may be offloaded.
     */
    public boolean reroute(StageSession session, StageMessage.Open open) {
        boolean wasCached = session.isCached();
        Ticket ticket = open.ticket().ticket();
        // A repair keeps what the session has, so that it cannot fail for lack of an allowance.
        boolean keepsCells =
                !wasCached
                        && ticket.kv().grows()
                        && open.knownTokens() <= session.reservedCells()
                        && open.cachedPrefix().turn() == session.turn();
        int cells =
                keepsCells
                        ? Math.min(session.reservedCells(), ticket.maxPositions())
                        : ticket.reservation(open.knownTokens());
        if (cells - session.reservedCells() > shape.kvCells() - reserved
                || (wasCached && sessions.size() >= shape.maxSequences())) {
            return false;
        }
        if (wasCached) {
            prefixCache.remove(session);
            if (session.kv().isOffloaded()) {
                freeSequence();
                session.kv().assignSequence(sequences.acquire());
            }
            sessions.put(session.id(), session);
        }
        session.reroute(open);
        if (wasCached) {
            meter.rowsReused.addAndGet(session.held());
        } else {
            meter.reopened.incrementAndGet();
        }
        reserve(session, cells, keepsCells && session.hasGrown());
        return true;
    }

    /** Moves a session to the prefix cache, where it stays until it expires or is evicted. */
    public void moveToCache(StageSession session, long nowNanos, long expiresAtNanos) {
        sessions.remove(session.id());
        session.touch(nowNanos);
        session.markCached(expiresAtNanos);
        offload(session, prefixCache.maxBytes() - runningBytes());
        prefixCache.add(session);
        reserve(session, 0, false);
        trimCache();
    }

    /** Sets the unused lent memory that the prefix cache may use. */
    public void setSpareBytes(long bytes) {
        prefixCache.setSpareBytes(bytes);
        trimCache();
    }

    /** Offloads a session's KV data, unless that needs more than {@code maxBytes}. */
    public void offload(StageSession session, long maxBytes) {
        int sequence = session.kv().sequence();
        session.kv().offload(maxBytes);
        if (session.kv().isOffloaded()) {
            sequences.release(sequence);
        }
    }

    /** Evicts a cached session; false if given null. */
    private boolean evict(@Nullable StageSession victim) {
        if (victim != null) {
            remove(victim);
        }
        return victim != null;
    }

    /** Evicts expired cached sessions. */
    public void expire(long nowNanos) {
        prefixCache.expired(nowNanos).forEach(this::remove);
    }

    /** Evicts all cached sessions. */
    public void clearCache() {
        prefixCache.all().forEach(this::remove);
    }

    /** Returns the time until a cached session expires; {@code Long.MAX_VALUE} if there is none. */
    public long nanosToExpiry(long nowNanos) {
        return prefixCache.nanosToExpiry(nowNanos);
    }

    /** Frees all of a session's resources. Idempotent. */
    public void remove(StageSession session) {
        boolean wasCached = session.isCached();
        boolean removed =
                wasCached ? prefixCache.remove(session) : sessions.remove(session.id(), session);
        if (!removed) {
            return;
        }
        int sequence = session.kv().sequence();
        session.close();
        if (sequence != SessionKv.NO_SEQUENCE) {
            sequences.release(sequence);
        }
        reserve(session, 0, false);
    }

    private void reserve(StageSession subject, int cells, boolean grown) {
        reserved += cells - subject.reservedCells();
        subject.setReservation(cells, grown);
        while (reserved + prefixCache.residentCells() > shape.kvCells()
                && evict(prefixCache.cheapestResident())) {}
        reclaimCells(0);
        sequences.share(
                sessions.size() + prefixCache.residentCount(), sessions.size(), unreservedCells());
        sessions.values()
                .forEach(session ->
                        session.draftTree().tree().returnIdleLanes(sequences.branchesPerTree()));
        meter.cachedSessions.set(prefixCache.count());
        meter.cachedCells.set(prefixCache.positions());
        meter.cachedBytes.set(prefixCache.offloadedBytes());
        meter.kvReserved.set(reserved);
        meter.sessions.set(sessions.size());
    }

    Problem overloaded(String message) {
        return new Problem(
                Problem.Kind.OVERLOADED,
                message + " Try again in a moment.",
                "",
                limits.retryAfterMillis());
    }
}
