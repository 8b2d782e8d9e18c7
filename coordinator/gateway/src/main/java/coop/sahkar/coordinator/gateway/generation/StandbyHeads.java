package coop.sahkar.coordinator.gateway.generation;

import coop.sahkar.coordinator.gateway.generation.GenerationStateMachine.Checkpoint;
import coop.sahkar.coordinator.routing.EngineCriteria;
import coop.sahkar.coordinator.routing.PreferredStage;
import coop.sahkar.coordinator.routing.RepairQuery;
import coop.sahkar.coordinator.routing.RouteQuery;
import coop.sahkar.coordinator.routing.RouteResult;
import coop.sahkar.proto.RouteStage;
import coop.sahkar.proto.SealedTicket;
import coop.sahkar.proto.SessionId;
import coop.sahkar.proto.Ticket;
import coop.sahkar.proto.v1.GenerateRequest;
import coop.sahkar.proto.v1.GenerationEvent;
import io.grpc.Status;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.SequencedMap;
import java.util.Set;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/**
 * Prepares the successors of leaving heads, so that a handover does not stall its response.
 *
 * <p>A successor computes its layers in rounds ({@code Head.RunStandby}) while the leaving head
 * keeps generating. Each round adds the tokens that were generated during the previous one. The
 * successor takes over when few are missing, or when the rounds no longer get shorter.
 *
 * <p>A round can take longer than an agent's turns, so a standby belongs to the session and not to
 * a request. It catches up after a turn, and the next turn starts on it if it has. Every later
 * route of the session has a higher epoch than its rounds. Rounds are not metered. Thread-safe.
 */
final class StandbyHeads {
    /** A successor that lacks at most this many rows takes over. */
    static final int MAX_MISSING_ROWS = 4;

    /** After this many failed rounds, a successor takes over unprepared. */
    static final int MAX_FAILURES = 3;

    /** Sessions with a standby; the oldest is dropped first. */
    private static final int MAX_SESSIONS = 256;

    /**
     * What a standby must compute.
     *
     * @param route the route of the leaving head
     * @param tokens the length of the prompt and the committed tokens
     */
    record Target(
            Ticket route,
            GenerateRequest request,
            Checkpoint checkpoint,
            int tokens,
            long requestedAtMillis,
            int cacheMillis) {}

    private final GenerationRunner runner;
    private final SequencedMap<SessionId, Standby> standbys = new LinkedHashMap<>();

    StandbyHeads(GenerationRunner runner) {
        this.runner = runner;
    }

    /**
     * Starts a round if one is needed. Called periodically while a head is leaving.
     *
     * @param avoid the workers that must not take over, including the leaving one
     * @param engines the external engines that may take over
     * @return true if the handover should happen now
     */
    synchronized boolean prepare(Target target, Set<String> avoid, EngineCriteria engines) {
        Standby standby = standbys.computeIfAbsent(target.route().session(), _ -> new Standby());
        if (standbys.size() > MAX_SESSIONS) {
            standbys.pollFirstEntry().getValue().endRound();
        }
        standby.avoid = avoid;
        standby.engines = engines;
        standby.pending = null;
        if (standby.call != null
                && now() - standby.lastEventMillis > runner.timeouts().firstTokenMillis()) {
            standby.fail();
        }
        if (standby.failures >= MAX_FAILURES) {
            return true;
        }
        if (standby.call != null) {
            return false;
        }
        int missing = standby.missingRows(target);
        if (missing <= MAX_MISSING_ROWS
                || (missing < target.tokens() && missing >= standby.roundRows)) {
            // Before the first token, the other stages still need the leaving head's rows.
            return !target.checkpoint().committed().isEmpty();
        }
        standby.startRound(target);
        return standby.failures >= MAX_FAILURES;
    }

    /** Lets the session's standby, if it has one, catch up with the end of a turn. */
    synchronized void onTurnEnded(SessionId session, Supplier<Target> target) {
        Standby standby = standbys.get(session);
        if (standby != null) {
            standby.pending = target.get();
            standby.startPending();
        }
    }

    /** Ends the preparation unless this route still starts at the leaving head. */
    synchronized void onRoute(Ticket route) {
        Standby standby = standbys.get(route.session());
        if (standby == null) {
            return;
        }
        standby.pending = null;
        standby.endedTurnCached = false;
        if (!standby.avoid.contains(route.head().workerId())) {
            standbys.remove(route.session());
            standby.endRound();
        }
    }

    /** Makes a route that replaces the session's head prefer its standby. */
    synchronized RepairQuery applyTo(RepairQuery query) {
        Standby standby = standbys.get(query.current().session());
        return standby == null ? query : standby.applyTo(query);
    }

    /**
     * Makes a session's next turn start at its standby, if that has caught up or the head is gone.
     */
    synchronized RouteQuery applyTo(RouteQuery query) {
        SessionId session = query.session();
        Standby standby = session == null ? null : standbys.get(session);
        Ticket prepared = standby == null ? null : standby.ticket;
        if (standby == null || prepared == null) {
            return query;
        }
        RouteStage head = prepared.head();
        boolean caughtUp = standby.call == null && standby.endedTurnCached;
        List<PreferredStage> prefer =
                query.prefer().stream()
                        .map(stage ->
                                stage.span() != null
                                                && stage.span().isHead()
                                                && (caughtUp
                                                        || runner.pool()
                                                                .routes()
                                                                .isGone(stage.workerId()))
                                        ? new PreferredStage(
                                                head.workerId(), head.span(), stage.cachedTokens())
                                        : stage)
                        .toList();
        return query.resuming(
                prepared.session(), Math.max(query.epoch(), prepared.epoch()), prefer);
    }

    private long now() {
        return runner.time().monotonicMillis();
    }

    /** The successor of one session's head. Guarded by the enclosing object. */
    private final class Standby implements HeadCall.Receiver {
        Set<String> avoid = Set.of();
        EngineCriteria engines = EngineCriteria.NONE;

        /** The ticket of the latest round; null before the first. */
        @Nullable Ticket ticket;

        /** The running round; null between rounds. */
        @Nullable HeadCall call;

        /** The end of a turn, to compute after the running round. */
        @Nullable Target pending;

        /** Whether the latest round covers the end of the session's latest turn. */
        boolean endedTurnCached;

        /** The turn and the length that the latest round reaches; 0 after a failure. */
        int turn;

        int tokens;

        /** The rows that the latest round had to compute. */
        int roundRows;

        int failures;
        long lastEventMillis;

        /** Another turn may differ anywhere, which only a round finds out. */
        int missingRows(Target target) {
            return target.tokens() - (turn == target.checkpoint().firstEpoch() ? tokens : 0);
        }

        RepairQuery applyTo(RepairQuery query) {
            Ticket prepared = ticket;
            return prepared == null
                    ? query
                    : new RepairQuery(
                            query.current(),
                            query.lost(),
                            Math.max(query.epoch(), prepared.epoch() + 1),
                            query.headPolicy(),
                            Set.of(prepared.head().workerId()),
                            query.engines());
        }

        void startPending() {
            Target target = pending;
            if (call == null && target != null) {
                pending = null;
                if (failures < MAX_FAILURES) {
                    startRound(target);
                }
                endedTurnCached = call != null;
            }
        }

        /** Does nothing if no other head is available. */
        void startRound(Target target) {
            Ticket route = target.route();
            RepairQuery query =
                    new RepairQuery(
                            route,
                            avoid,
                            route.epoch() + 1,
                            RepairQuery.HeadPolicy.MAY_REPLACE,
                            Set.of(),
                            engines);
            if (!(runner.pool().repairs().repair(applyTo(query))
                    instanceof RouteResult.Found(var found))) {
                return;
            }
            SealedTicket sealed = found.ticket();
            if (found.engine().isPresent()) {
                runner.pool().routes().release(sealed.ticket());
                failures = MAX_FAILURES; // an engine takes over without preparation
                return;
            }
            RouteStage head = sealed.ticket().head();
            boolean sameHead = ticket != null && ticket.head().equals(head);
            roundRows = sameHead ? missingRows(target) : target.tokens();
            turn = target.checkpoint().firstEpoch();
            tokens = target.tokens();
            ticket = sealed.ticket();
            endedTurnCached = false;
            lastEventMillis = now();
            HeadCall round =
                    new HeadCall(head.workerId(), runner.address(head), this, runner.time());
            call = round;
            try {
                round.requestNext();
                round.startStandby(
                        runner.heads().get(round.workerId(), round.endpoint()),
                        HeadRequests.run(
                                sealed,
                                target.request(),
                                target.checkpoint(),
                                target.requestedAtMillis(),
                                target.cacheMillis()));
            } catch (IllegalArgumentException | IllegalStateException unreachable) {
                fail();
            }
        }

        void fail() {
            failures++;
            tokens = 0;
            endedTurnCached = false;
            pending = null;
            endRound();
        }

        void endRound() {
            HeadCall round = call;
            call = null;
            if (round != null && ticket != null) {
                round.abandon("the standby round has ended");
                runner.pool().routes().release(ticket);
            }
        }

        @Override
        public void onEvent(HeadCall source, GenerationEvent event) {
            synchronized (StandbyHeads.this) {
                if (!source.equals(call)) {
                    return;
                }
                lastEventMillis = now();
                if (event.hasFailed()) {
                    fail();
                } else if (event.hasFinished()) {
                    endRound();
                    startPending();
                } else {
                    source.requestNext();
                }
            }
        }

        @Override
        public void onClose(HeadCall source, Status status) {
            synchronized (StandbyHeads.this) {
                if (source.equals(call)) {
                    fail();
                }
            }
        }
    }
}
