package coop.sahkar.worker.engine.session;

import coop.sahkar.proto.KvTerms;
import coop.sahkar.proto.Problem;
import coop.sahkar.proto.SessionId;
import coop.sahkar.proto.Ticket;
import coop.sahkar.worker.boundarylog.BoundaryLog;
import coop.sahkar.worker.boundarylog.LogBudget;
import coop.sahkar.worker.boundarylog.LogStorage;
import coop.sahkar.worker.head.GenerationStart;
import coop.sahkar.worker.head.HeadGeneration;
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
import java.util.Objects;
import java.util.function.LongSupplier;
import java.util.function.Predicate;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * A stage's sessions and their KV cache reservations. On admission a session reserves one sequence,
 * and KV cells for its tokens and an allowance; the reservation then {@linkplain #grow grows}. A
 * ticket without expected tokens reserves every position that it allows. Cached sessions reserve
 * nothing.
 *
 * <p>A cached session is in the KV cache (resident), in memory or on disk. llama.cpp's cost per
 * token grows with the cells in use, so a finished session is offloaded at once if memory is free.
 * Otherwise it stays until its cells, its sequence or its memory are needed. It then moves to
 * whatever has space, and is dropped only if nothing has.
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

    /** The cells that sharing saved when cached sessions were last evicted to fit. */
    private int sharedCells;

    /** Null if this stage has no disk tier. */
    private @Nullable ShardCache disk;

    public SessionTable(Stage stage, EngineLimits limits, LogStorage logs, StageMetrics meter) {
        this.stage = stage;
        this.shape = stage.shape();
        this.sequences = new SequencePool(shape.maxSequences());
        this.limits = limits;
        this.logBudget = new LogBudget(logs);
        this.meter = meter;
        publishUsage();
    }

    /**
     * Gives a new table a disk tier, and caches the sessions that the shard's last stage has left
     * there. That stage must have had the same log storage.
     *
     * @param nanoClock extends the engine's deadline while disk I/O advances
     */
    public void attachDisk(ShardCache shard, LongSupplier nanoClock) {
        disk = shard;
        shard.expire(nanoClock.getAsLong());
        for (UnloadedSession saved : shard.attach(() -> meter.markBusy(0, nanoClock.getAsLong()))) {
            if (saved.log() != null) {
                saved.log().attach(logBudget);
            }
            prefixCache.add(StageSession.reload(saved, stage, sequences));
        }
        publishUsage();
    }

    /** Moves no more sessions to disk, for a stage whose KV cache can no longer be trusted. */
    public void detachDisk() {
        disk = null;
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
        if (mustStayPaused(ticket)) {
            return overloaded("Worker %s is not idle.".formatted(worker));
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

    /** Flex sessions run only while no other kind does. */
    private boolean mustStayPaused(Ticket ticket) {
        return ticket.kv().flex() && flexSessions().size() < sessions.size();
    }

    /** Returns a snapshot of the running sessions that are idle-only work. */
    public List<StageSession> flexSessions() {
        return sessions.values().stream().filter(session -> session.ticket().kv().flex()).toList();
    }

    /** Opens a session that has passed {@link #checkCapacity}. */
    public StageSession open(StageMessage.Open open, long nowNanos) {
        Ticket ticket = open.ticket().ticket();
        SharedPrefix prefix = open.cachedPrefix().sharedPrefix();
        StageSession source = prefix == null ? null : findIncludingCached(prefix.session());
        if (source != null) {
            source.kv().setPinned(true);
        }
        freeSequence(source);
        int cells = ticket.reservation(open.knownTokens());
        reclaimCells(cells);
        BoundaryLog log =
                open.stage() + 1 < ticket.stages().size() ? new BoundaryLog(logBudget) : null;
        StageSession session = new StageSession(stage, sequences, log, open, nowNanos);
        sessions.put(ticket.session(), session);
        copySharedPrefix(session, cells);
        if (source != null) {
            source.kv().setPinned(false);
        }
        reserve(session, cells, false);
        return session;
    }

    /**
     * Extends a session's reservation if its queued rows come near the end of it.
     *
     * @return null on success; otherwise the session to preempt first, which may be this one
     */
    public @Nullable StageSession grow(StageSession session) {
        if (sharedCells > 0 && countSharedCells() < sharedCells) {
            updateCells(); // a rewind computes shared positions again, in cells of its own
        }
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

    /**
     * Saves a recurrent state or a sliding window if the head asked for a checkpoint at the current
     * length.
     */
    public void checkpointIfDue(StageSession session) {
        if (session.profile().checkpoints().contains(session.held())) {
            checkpoint(session);
        }
    }

    /** Checkpoints share the prefix cache's memory, and those of running sessions come first. */
    private void checkpoint(StageSession session) {
        long others = runningBytes() - session.kv().memoryBytes();
        session.kv()
                .checkpoint(
                        prefixCache.maxBytes() - others,
                        disk != null && disk.isEnabled() ? disk : null);
        trimCache();
    }

    private long runningBytes() {
        return sessions.values().stream()
                .filter(session -> !session.kv().isOffloaded())
                .mapToLong(session -> session.kv().memoryBytes())
                .sum();
    }

    private long freeMemoryBytes() {
        return prefixCache.maxBytes() - runningBytes() - prefixCache.memoryBytes();
    }

    /** Enforces the limits on memory and on the number of cached sessions. */
    private void trimCache() {
        while (freeMemoryBytes() < 0
                && evictFromMemory(
                        prefixCache.cheapest(cached -> cached.kv().memoryBytes() > 0))) {}
        while (prefixCache.count() > PrefixCache.MAX_SESSIONS) {
            remove(Objects.requireNonNull(prefixCache.cheapest(_ -> true)));
        }
        publishUsage();
    }

    /**
     * Finds the prefix, shared with another session of the same account, that saves a new session's
     * stages the most rows; null for none. Always null in epoch 1, where stages do not report what
     * they hold.
     */
    public @Nullable SharedPrefix findSharedPrefix(GenerationStart start) {
        Ticket ticket = start.ticket().ticket();
        int maxShared = start.prompt().length + start.committed().length - 1;
        SharedPrefix best = null;
        long mostSaved = 0;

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
            long saved = common < SharedPrefix.MIN_POSITIONS ? 0 : rowsSaved(other, common, ticket);
            if (saved > 0 && saved >= mostSaved) {
                mostSaved = saved;

                best = new SharedPrefix(other.id(), other.epoch(), common);
            }
        }
        return best;
    }

    /**
     * Counts the rows that a route's stages can copy from a session at this head. A downstream
     * stage has them only if it is on that session's route too, and has computed them by now.
     */
    private static long rowsSaved(StageSession source, int common, Ticket route) {
        HeadGeneration running = source.generation();
        int downstream = running == null ? common : Math.min(common, running.ackedPositions());
        return common
                + downstream
                        * route.stages().stream().skip(1).filter(source.ticket()::hasStage).count();
    }

    /** Returns the cached sessions, oldest first, followed by the running ones. */
    private List<StageSession> cachedAndRunning() {
        return Stream.concat(prefixCache.all().stream(), sessions.values().stream()).toList();
    }

    /** Copies a new session's shared prefix from its source session, if that is still here. */
    private void copySharedPrefix(StageSession session, int cells) {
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
        if (other.kv().isOffloaded()) {
            freeCellsToRestore(Math.max(cells, other.kv().cellsToRestore(shared)));
        }
        if (shared > 0
                && findIncludingCached(other.id()) == other // that may have evicted it
                && session.copyPrefix(other, shared, this::reportProgress)) {
            meter.rowsReused.addAndGet(shared);
            checkpoint(session);
        }
    }

    private void reportProgress() {
        if (disk != null) {
            disk.reportProgress();
        }
    }

    /** True if two sessions belong to the same account, as far as a worker can tell. */
    private static boolean mayShare(Ticket one, Ticket other) {
        return !one.account().isEmpty() && one.account().equals(other.account());
    }

    /**
     * Frees a sequence for one more session, at the cost of a cached session or of drafts.
     *
     * @param needed a session to evict only if there is no other
     */
    private void freeSequence(@Nullable StageSession needed) {
        while (sessions.size() + prefixCache.residentCount() >= shape.maxSequences()) {
            if (!evictResident(cached -> cached != needed) && !evictResident(_ -> true)) {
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
        return Math.max(0, shape.kvCells() - reserved - prefixCache.residentCells());
    }

    /** The most leaves that a session's draft tree may have here. */
    public int draftBranches() {
        if (stage.draftsInPlace()) {
            return 1;
        }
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
                || (wasCached
                        && (sessions.size() >= shape.maxSequences() || mustStayPaused(ticket)))) {
            return false;
        }
        if (wasCached) {
            prefixCache.remove(session);
            if (session.kv().isOffloaded()) {
                session.kv().setPinned(true);
                freeSequence(null);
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
        int beyondReservation = session.kv().cellsToRestore(session.held()) - cells;
        if (beyondReservation > 0) {
            freeCellsToRestore(beyondReservation);
        }
        return true;
    }

    /** Moves a session to the prefix cache, where it stays until it expires or is evicted. */
    public void moveToCache(StageSession session, long nowNanos, long expiresAtNanos) {
        sessions.remove(session.id());
        session.touch(nowNanos);
        session.markCached(expiresAtNanos);
        // With a disk, a short session may displace others from memory, since they are not lost.
        long maxBytes =
                disk != null && disk.isEnabled()
                        ? Math.max(
                                freeMemoryBytes(),
                                Math.min(
                                        PrefixCache.MIN_BYTES,
                                        prefixCache.maxBytes() - runningBytes()))
                        : freeMemoryBytes();
        if (session.kv().canOffloadWithoutLoss()) {
            offload(session, kv -> kv.offload(maxBytes));
        }
        prefixCache.add(session);
        reserve(session, 0, false);
        trimCache();
    }

    /** Sets the unused lent memory that the prefix cache may use. */
    public void setSpareBytes(long bytes) {
        prefixCache.setSpareBytes(bytes);
        trimCache();
    }

    /** Moves a session's KV data and releases its sequence, if it had one; false if it stays. */
    private boolean offload(StageSession session, Predicate<SessionKv> move) {
        int sequence = session.kv().sequence();
        boolean moved = move.test(session.kv());
        if (moved && sequence != SessionKv.NO_SEQUENCE) {
            sequences.release(sequence);
        }
        return moved;
    }

    private boolean moveToDisk(StageSession session) {
        ShardCache target = disk;
        return target != null && target.isEnabled() && offload(session, kv -> kv.moveTo(target));
    }

    /**
     * Frees the sequence and cells of the cheapest resident session that matches; false for none.
     */
    private boolean evictResident(Predicate<StageSession> condition) {
        StageSession victim =
                prefixCache.cheapest(
                        cached -> !cached.kv().isOffloaded() && condition.test(cached));
        if (victim == null) {
            return false;
        }
        if (offload(victim, kv -> kv.offload(freeMemoryBytes() + kv.memoryBytes()))
                || moveToDisk(victim)
                || offload(victim, kv -> kv.offload(prefixCache.maxBytes() - runningBytes()))) {
            trimCache();
        } else {
            remove(victim);
        }
        return true;
    }

    /** Frees some or all of a cached session's memory; false if given null. */
    private boolean evictFromMemory(@Nullable StageSession victim) {
        if (victim != null
                && !moveToDisk(victim)
                && (victim.kv().isOffloaded() || !victim.kv().dropCheckpoint())) {
            remove(victim);
        }
        return victim != null;
    }

    /** Evicts resident sessions until this many cells are free beyond all reservations. */
    private void freeCells(int needed) {
        while (reserved + needed + prefixCache.residentCells() - countSharedCells()
                        > shape.kvCells()
                && evictResident(_ -> true)) {}
        sharedCells = countSharedCells();
    }

    private void freeCellsToRestore(int needed) {
        freeCells(needed);
        reclaimCells(needed);
    }

    /** Returns the cells that are counted twice, because two sessions share a prefix. */
    private int countSharedCells() {
        return cachedAndRunning().stream().mapToInt(session -> session.kv().sharedCells()).sum()
                / 2;
    }

    /** Evicts expired cached sessions. */
    public void expire(long nowNanos) {
        prefixCache.expired(nowNanos).forEach(this::remove);
    }

    /**
     * Empties the cache as the stage stops. What fits on disk waits there for the shard's next
     * stage.
     */
    public void clearCache() {
        // A full disk deletes its oldest files, so the most valuable sessions are written last.
        for (StageSession session : prefixCache.cheapestFirst()) {
            if (disk != null && moveToDisk(session)) {
                prefixCache.remove(session);
                disk.add(session.unload());
            } else {
                remove(session);
            }
        }
        publishUsage();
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
        updateCells();
    }

    private void updateCells() {
        freeCells(0);
        reclaimCells(0);
        sequences.share(
                sessions.size() + prefixCache.residentCount(), sessions.size(), unreservedCells());
        sessions.values()
                .forEach(session ->
                        session.draftTree().tree().returnIdleLanes(sequences.branchesPerTree()));
        publishUsage();
    }

    private void publishUsage() {
        meter.cachedSessions.set(prefixCache.count());
        meter.cachedCells.set(prefixCache.positions());
        meter.cachedBytes.set(prefixCache.memoryBytes());
        meter.kvReserved.set(reserved);
        meter.sessions.set(sessions.size());
        List<StageSession> flex = flexSessions();
        meter.standardSessions = sessions.size() - flex.size();
        meter.flex =
                new StageStats.Flex(
                        flex.size(),
                        flex.stream().mapToInt(StageSession::reservedCells).sum(),
                        shape.maxSequences());
    }

    Problem overloaded(String message) {
        return new Problem(
                Problem.Kind.OVERLOADED,
                message + " Try again in a moment.",
                "",
                limits.retryAfterMillis());
    }
}
