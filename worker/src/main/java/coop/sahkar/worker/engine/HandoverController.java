package coop.sahkar.worker.engine;

import coop.sahkar.proto.Problem;
import coop.sahkar.proto.RouteStage;
import coop.sahkar.proto.SealedTicket;
import coop.sahkar.proto.SessionId;
import coop.sahkar.proto.Ticket;
import coop.sahkar.worker.engine.session.StageMetrics;
import coop.sahkar.worker.engine.session.StageSession;
import coop.sahkar.worker.head.HeadGeneration;
import coop.sahkar.worker.head.PastTurn;
import coop.sahkar.worker.head.RerouteResult;
import coop.sahkar.worker.head.RouteRequest;
import coop.sahkar.worker.stage.CachedPrefix;
import coop.sahkar.worker.stage.EngineLimits;
import coop.sahkar.worker.stage.HandoverMessage.HandoverReply;
import coop.sahkar.worker.stage.HandoverMessage.HandoverReport;
import coop.sahkar.worker.stage.HandoverMessage.StandbyOpen;
import coop.sahkar.worker.stage.Links;
import coop.sahkar.worker.stage.StageMessage.Open;
import java.util.Arrays;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/**
 * The head's side of a handover: before a leaving stage is replaced, its successors replay the
 * session while the old route keeps generating.
 *
 * <p>This works in rounds, like the pre-copy migration of a virtual machine. A round gets a ticket
 * for the next route, and has that route's new stages replay the positions that were fixed at its
 * start ({@link StandbyReplay}). When a round leaves few rows behind, or gains nothing, the route
 * is switched as for a repair. Each turn of a chat starts a new round, in which the successors keep
 * what they have, and a cached session is handed over in the same way.
 *
 * <p>If the successors cannot replay, the route is switched at once, and they recompute.
 */
final class HandoverController {
    /** Further sessions are switched without a replay; each handover keeps its session's tokens. */
    private static final int MAX_HANDOVERS = 32;

    /** Another round would not be faster than computing this many rows after the switch. */
    private static final int MAX_LAG_ROWS = 2;

    /** The rows that were generated during a round this short take no longer to replay. */
    private static final long SHORT_ROUND_NANOS = TimeUnit.MILLISECONDS.toNanos(500);

    private static final class Handover {
        final Set<String> leaving = new TreeSet<>();

        /** The positions that each standby stage has reported in this round, by its index. */
        final Map<Integer, Integer> held = new TreeMap<>();

        /** The next route, as of the latest round. */
        @Nullable Ticket route;

        /** The session's turn and tokens in the latest round. */
        int turn;

        int[] tokens = {};
        int target;

        /** The rows that the slowest standby stage lacked at the start of the round. */
        int roundRows;

        long roundStartNanos;
        long lastReportNanos;
        long lastNoticeNanos;
        boolean requesting;
        boolean abandoned;

        boolean isReplaying() {
            return held.values().stream().anyMatch(positions -> positions < target);
        }

        boolean isAbout(Ticket ticket) {
            return route != null
                    && route.epoch() == ticket.epoch()
                    && route.stages().equals(ticket.stages());
        }

        List<RouteStage> standbyStages() {
            Ticket next = route;
            return next == null
                    ? List.of()
                    : held.keySet().stream().map(next.stages()::get).toList();
        }
    }

    private final Map<SessionId, Handover> handovers = new LinkedHashMap<>();
    private final Links links;
    private final StageMetrics meter;
    private final Consumer<RouteRequest> routes;
    private final long timeoutNanos;

    HandoverController(
            Links links, StageMetrics meter, EngineLimits limits, Consumer<RouteRequest> routes) {
        this.links = links;
        this.meter = meter;
        this.routes = routes;
        this.timeoutNanos = limits.idleTimeoutNanos(0);
    }

    /**
     * Handles a stage's repeated notice that it is leaving.
     *
     * @return the workers to replace now; none while their successors are not ready
     */
    Set<String> onLeaving(StageSession session, String workerId, long nowNanos) {
        handovers.values().removeIf(old -> nowNanos - old.lastNoticeNanos > timeoutNanos);
        if (handovers.size() >= MAX_HANDOVERS && !handovers.containsKey(session.id())) {
            return release(session, Set.of(workerId));
        }
        Handover handover = handovers.computeIfAbsent(session.id(), _ -> new Handover());
        handover.leaving.add(workerId);
        handover.lastNoticeNanos = nowNanos;
        if (isCurrentRound(handover, session) && handover.isReplaying()) {
            if (nowNanos - handover.lastReportNanos > timeoutNanos) {
                abandon(handover);
            } else {
                reply(session, handover.leaving, true);
                return Set.of();
            }
        }
        int replayed = isCurrentRound(handover, session) ? handover.target : 0;
        if (handover.abandoned || fixedPositions(session) - replayed <= MAX_LAG_ROWS) {
            return release(session, handover.leaving);
        }
        requestRoute(session, handover);
        return Set.of();
    }

    /**
     * Starts a round on the route that the coordinator has returned; returns like {@link
     * #onLeaving}.
     */
    Set<String> onRoute(StageSession session, RerouteResult result, long nowNanos) {
        Handover handover = handovers.get(session.id());
        if (handover == null) {
            return Set.of();
        }
        handover.requesting = false;
        if (!(result instanceof RerouteResult.Found(SealedTicket next))
                || !next.ticket().head().workerId().equals(session.self().workerId())
                || next.ticket().stages().stream()
                        .anyMatch(stage -> handover.leaving.contains(stage.workerId()))) {
            reply(session, handover.leaving, false); // there is no successor to wait for
            return Set.of();
        }
        if (next.ticket().epoch() != session.epoch() + 1) {
            return Set.of(); // the session has moved on, and the next notice asks again
        }
        // Logged token ids are encrypted on routes with a tail key, and cannot be converted.
        if (next.ticket().tailKey().isEmpty() != session.ticket().tailKey().isEmpty()) {
            abandon(handover);
            return release(session, handover.leaving);
        }
        startRound(session, handover, next, nowNanos);
        return Set.of();
    }

    /** Handles the report of a stage of the next route; returns like {@link #onLeaving}. */
    Set<String> onReport(StageSession session, HandoverReport report, long nowNanos) {
        Handover handover = handovers.get(session.id());
        if (handover == null
                || !isCurrentRound(handover, session)
                || !handover.isReplaying()
                || !handover.isAbout(report.ticket().ticket())) {
            return Set.of();
        }
        if (report.status() == HandoverReport.Status.REFUSED) {
            abandon(handover);
            return release(session, handover.leaving);
        }
        handover.lastReportNanos = nowNanos;
        handover.held.replace(report.sender(), report.held());
        handover.roundRows = Math.max(handover.roundRows, handover.target - report.held());
        if (handover.isReplaying()) {
            return Set.of();
        }
        int lag = fixedPositions(session) - handover.target;
        if (lag <= MAX_LAG_ROWS
                || lag >= handover.roundRows
                || nowNanos - handover.roundStartNanos < SHORT_ROUND_NANOS) {
            return release(session, handover.leaving);
        }
        requestRoute(session, handover);
        return Set.of();
    }

    /** Lets the next notice start a round with other successors, if this worker was one. */
    void onPeerLost(String workerId) {
        for (Handover handover : handovers.values()) {
            if (handover.standbyStages().stream().anyMatch(s -> s.workerId().equals(workerId))) {
                handover.route = null;
            }
        }
    }

    /** Returns the workers that have replayed a session, which any new route should use. */
    List<String> successors(SessionId session) {
        Handover handover = handovers.get(session);
        return handover == null
                ? List.of()
                : handover.standbyStages().stream().map(RouteStage::workerId).distinct().toList();
    }

    /** Ends a session's handover if its new route has none of the leaving workers. */
    void onRouteSwitched(Ticket next) {
        Handover handover = handovers.get(next.session());
        if (handover != null
                && next.stages().stream()
                        .map(RouteStage::workerId)
                        .noneMatch(handover.leaving::contains)) {
            handovers.remove(next.session());
            meter.handoverFailures.addAndGet(handover.abandoned ? 1 : 0);
        }
    }

    private void requestRoute(StageSession session, Handover handover) {
        if (!handover.requesting) {
            handover.requesting = true;
            String message = "Worker %s is leaving.".formatted(String.join(", ", handover.leaving));
            routes.accept(
                    new RouteRequest(
                            session.sealed(),
                            new TreeSet<>(handover.leaving),
                            Problem.of(Problem.Kind.WORKER_LOST, message),
                            successors(session.id()),
                            true));
        }
    }

    private void startRound(
            StageSession session, Handover handover, SealedTicket next, long nowNanos) {
        PastTurn past = session.pastTurn();
        if (past == null) {
            return;
        }
        int target = fixedPositions(session);
        Open open =
                Open.atHead(
                        next,
                        session.sampling(),
                        reusablePrefix(session, handover, past, target),
                        session.profile().withTokens(target + 1).forStandby(),
                        past.tokens());
        handover.route = next.ticket();
        handover.turn = session.turn();
        handover.tokens = past.tokens();
        handover.target = target;
        handover.roundRows = 0;
        handover.roundStartNanos = nowNanos;
        handover.lastReportNanos = nowNanos;
        handover.held.clear();
        List<RouteStage> stages = next.ticket().stages();
        for (int stage = 1; stage < stages.size(); stage++) {
            if (!session.ticket().hasStage(stages.get(stage))) {
                handover.held.put(stage, 0);
                links.send(stages.get(stage), new StandbyOpen(open.forStage(stage)));
            }
        }
    }

    /**
     * What the successors may keep, even if they have missed turns that were shorter than a round.
     */
    private static CachedPrefix reusablePrefix(
            StageSession session, Handover handover, PastTurn past, int target) {
        if (handover.turn == 0 || handover.turn == session.turn() || !past.tiles().isEmpty()) {
            return session.retention().withPositions(target);
        }
        int mismatch = Arrays.mismatch(handover.tokens, past.tokens());
        int common = mismatch < 0 ? target : Math.min(mismatch, target);
        return new CachedPrefix(session.turn(), target, handover.turn, common);
    }

    private static void abandon(Handover handover) {
        handover.abandoned = true;
        handover.route = null;
    }

    private Set<String> release(StageSession session, Set<String> leaving) {
        reply(session, leaving, false);
        return new TreeSet<>(leaving);
    }

    /** A running session keeps the leaving stages waiting by itself. */
    private void reply(StageSession session, Set<String> leaving, boolean pending) {
        List<RouteStage> stages = session.ticket().stages();
        for (int stage = 1; stage < stages.size() && session.isCached(); stage++) {
            if (leaving.contains(stages.get(stage).workerId())) {
                links.send(stages.get(stage), new HandoverReply(session.sealed(), stage, pending));
            }
        }
    }

    private static boolean isCurrentRound(Handover handover, StageSession session) {
        return handover.route != null && handover.route.epoch() == session.epoch() + 1;
    }

    private static int fixedPositions(StageSession session) {
        HeadGeneration generation = session.generation();
        if (generation != null) {
            return generation.fixedPositions();
        }
        PastTurn past = session.pastTurn();
        return past == null ? 0 : Math.min(session.held(), past.tokens().length - 1);
    }
}
