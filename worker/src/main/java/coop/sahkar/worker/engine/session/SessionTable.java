package coop.sahkar.worker.engine.session;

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
 * A stage's sessions and their KV cache reservations. On admission a session reserves one sequence
 * and a KV cell for each position its ticket allows, so it cannot run out of capacity later. Cached
 * sessions reserve nothing and are evicted on demand.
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

    /** Returns why a session cannot be admitted; null if it can. */
    @Nullable Problem checkCapacity(Ticket ticket, int index) {
        String worker = ticket.stages().get(index).workerId();
        int free = shape.kvCells() - reserved;
        if (ticket.maxPositions() > shape.kvCells()) {
            return Problem.of(
                    Problem.Kind.CONTEXT_LENGTH_EXCEEDED,
                    "The session needs %d tokens of KV cache; worker %s has %d in total."
                            .formatted(ticket.maxPositions(), worker, shape.kvCells()));
        }
        if (ticket.maxPositions() > free) {
            return overloaded(
                    "Worker %s has %d tokens of KV cache free and the session needs %d."
                            .formatted(worker, free, ticket.maxPositions()));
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
        reclaimCells(ticket.maxPositions());
        BoundaryLog log =
                open.stage() + 1 < ticket.stages().size() ? new BoundaryLog(logBudget) : null;
        StageSession session = new StageSession(stage, sequences, log, open, nowNanos);
        copySharedPrefix(session);
        sessions.put(ticket.session(), session);
        reserve(ticket.maxPositions());
        return session;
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
                            : Math.min(
                                    maxShared,
                                    Math.min(other.committedEnd(), past.commonPrefixLength(start)));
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
        int shared = Math.min(prefix.positions(), other.committedEnd());
        if (shared > 0 && session.kv().copyPrefix(other.kv(), shared)) {
            session.adoptPositions(shared, other.tokens(shared));
            meter.rowsReused.addAndGet(shared);
        }
    }

    /** True if two sessions belong to the same account, as far as a worker can tell. */
    private static boolean mayShare(Ticket one, Ticket other) {
        return !one.account().isEmpty() && one.account().equals(other.account());
    }

    /** Frees a sequence for one more session, at the cost of a cached session or of drafts. */
    private void freeSequence() {
        while (sessions.size() + prefixCache.residentCount() >= shape.maxSequences()) {
            if (!evict(prefixCache.oldestResident())) {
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
        int reservedBefore = wasCached ? 0 : session.ticket().maxPositions();
        int delta = open.ticket().ticket().maxPositions() - reservedBefore;
        if (delta > shape.kvCells() - reserved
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
        reserve(delta);
        return true;
    }

    /**
     * Moves a finished session to the prefix cache, where it stays until it expires or is evicted.
     */
    public void moveToCache(StageSession session, long expiresAtNanos) {
        sessions.remove(session.id());
        session.markCached(expiresAtNanos);
        offload(session, prefixCache.maxBytes());
        prefixCache.add(session);
        reserve(-session.ticket().maxPositions());
        while (evict(prefixCache.nextToEvict(shape.kvCells()))) {}
    }

    /** Sets the unused lent memory that the prefix cache may use. */
    public void setSpareBytes(long bytes) {
        prefixCache.setSpareBytes(bytes);
        while (evict(prefixCache.nextToEvict(shape.kvCells()))) {}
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
        while (prefixCache.count() > 0) {
            remove(prefixCache.oldest());
        }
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
        reserve(wasCached ? 0 : -session.ticket().maxPositions());
    }

    private void reserve(int delta) {
        reserved += delta;
        while (reserved + prefixCache.residentCells() > shape.kvCells()
                && evict(prefixCache.oldestResident())) {}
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

    private Problem overloaded(String message) {
        return new Problem(
                Problem.Kind.OVERLOADED,
                message + " Try again in a moment.",
                "",
                limits.retryAfterMillis());
    }
}
