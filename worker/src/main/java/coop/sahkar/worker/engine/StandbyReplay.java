package coop.sahkar.worker.engine;

import coop.sahkar.proto.RouteStage;
import coop.sahkar.proto.SealedTicket;
import coop.sahkar.proto.SessionId;
import coop.sahkar.proto.Ticket;
import coop.sahkar.worker.boundarylog.BoundaryLog;
import coop.sahkar.worker.engine.session.Envelope;
import coop.sahkar.worker.engine.session.FrameRules;
import coop.sahkar.worker.engine.session.StageSession;
import coop.sahkar.worker.stage.EngineLimits;
import coop.sahkar.worker.stage.FrameSlicer;
import coop.sahkar.worker.stage.HandoverMessage.HandoverReport;
import coop.sahkar.worker.stage.HandoverMessage.HandoverReport.Status;
import coop.sahkar.worker.stage.HandoverMessage.StandbyRequest;
import coop.sahkar.worker.stage.HandoverMessage.StandbyRows;
import coop.sahkar.worker.stage.Links;
import coop.sahkar.worker.stage.StageMessage.Frame;
import coop.sahkar.worker.stage.StageMessage.Open;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.SequencedMap;
import java.util.concurrent.TimeUnit;

/**
 * Moves the rows of a {@linkplain HandoverController handover}. A standby stage pulls them one
 * frame at a time, which is its flow control. The previous stage of the next route serves them from
 * its boundary log, whether its own session is running, cached or itself a standby.
 */
final class StandbyReplay {
    /** Maximum sessions whose last reply is remembered. */
    private static final int MAX_REPLIES = 64;

    private record Reply(int first, long sentNanos) {}

    private final SequencedMap<SessionId, Reply> replies = new LinkedHashMap<>();
    private final Links links;
    private final FlowControl flow;
    private final int frameRows;
    private final long retryNanos;

    StandbyReplay(Links links, FlowControl flow, EngineLimits limits, int frameRows) {
        this.links = links;
        this.flow = flow;
        this.frameRows = frameRows;
        this.retryNanos =
                TimeUnit.MILLISECONDS.toNanos(limits.scaleTimeout(limits.resendRetryMillis()));
    }

    /**
     * Returns the message with which a standby session is opened. It stays in the epoch of the
     * running route, so that any later route takes it over.
     */
    static Open localOpen(Open open) {
        SealedTicket sealed = open.ticket();
        Ticket ticket =
                sealed.ticket().withRoute(sealed.ticket().epoch() - 1, sealed.ticket().stages());
        return new Open(
                new SealedTicket(ticket, sealed.bytes(), sealed.signature(), sealed.keyId()),
                open.stage(),
                open.sampling(),
                open.cachedPrefix(),
                open.secrets(),
                open.profile().forStandby());
    }

    /** Returns the ticket of a standby session as it was signed. */
    private static SealedTicket signedTicket(StageSession session) {
        SealedTicket sealed = session.sealed();
        Ticket ticket = sealed.ticket().withRoute(session.epoch() + 1, sealed.ticket().stages());
        return new SealedTicket(ticket, sealed.bytes(), sealed.signature(), sealed.keyId());
    }

    static Envelope refusal(StageSession session) {
        return refusal(signedTicket(session), session.index());
    }

    static Envelope refusal(SealedTicket ticket, int stage) {
        return new Envelope(
                ticket.ticket().head(), new HandoverReport(ticket, stage, Status.REFUSED, 0));
    }

    /** True if a standby session holds all that its round asks for. */
    static boolean hasCaughtUp(StageSession session) {
        return session.held() >= session.retention().positions();
    }

    /** Reports a standby session's position to the head, and asks for more rows. */
    void report(StageSession session, long nowNanos) {
        links.send(
                session.ticket().head(),
                new HandoverReport(
                        signedTicket(session), session.index(), Status.REPLAYING, session.held()));
        pull(session, nowNanos);
    }

    /** Asks for the next frame, unless one is on its way or enough rows are queued. */
    void pull(StageSession session, long nowNanos) {
        RouteStage upstream = session.upstream();
        int first = session.end();
        int target = session.retention().positions();
        if (upstream == null || first >= target) {
            return;
        }
        int rows = rowsPerFrame(upstream);
        long waited = nowNanos - session.requestedAtNanos();
        if (session.waitingRows() <= rows
                && FrameRules.shouldRequest(first, session.requestedFrom(), waited, retryNanos)) {
            session.markRequested(first, nowNanos);
            links.send(
                    upstream,
                    new StandbyRequest(
                            signedTicket(session),
                            session.index(),
                            session.turn(),
                            first,
                            Math.min(target, first + rows)));
        }
    }

    /**
     * True if these are the next rows of a standby session, even if they are of its previous turn.
     */
    static boolean isNext(StageSession session, StandbyRows rows) {
        Frame frame = rows.frame();
        int validEnd =
                Math.min(
                        session.retention().positions(),
                        session.retention().reusablePositions(rows.turn()));
        return session.profile().standby()
                && rows.ticket().ticket().stages().get(rows.sender()).equals(session.upstream())
                && frame.firstPosition() == session.end()
                && frame.endPosition() <= validEnd;
    }

    /**
     * Serves a request from a session's log. Rows that are yet to be computed are requested again.
     */
    void serve(StageSession session, StandbyRequest request, long arrivedNanos, long nowNanos) {
        Ticket next = request.ticket().ticket();
        RouteStage requester = next.stages().get(request.sender());
        BoundaryLog log = session.log();
        int validEnd =
                request.turn() == session.turn()
                        ? request.end()
                        : Math.min(
                                request.end(),
                                session.retention().reusablePositions(request.turn()));
        if (log == null
                || !next.account().equals(session.ticket().account())
                || request.first() >= validEnd
                || isAnswered(request, requester, arrivedNanos)) {
            return;
        }
        boolean computed = request.first() < log.end();
        int rows = Math.min(rowsPerFrame(requester), validEnd - request.first());
        List<Frame> frames =
                computed
                        ? log.replayFrom(
                                request.first(),
                                next.epoch(),
                                rows,
                                (long) rows * flow.rowBytes(requester))
                        : List.of();
        Frame found =
                frames.stream()
                        .filter(f -> f.endPosition() > request.first())
                        .findFirst()
                        .orElse(null);
        if (found != null) {
            Frame part =
                    FrameSlicer.slice(
                            found, request.first(), Math.min(found.endPosition(), validEnd));
            Frame frame = FrameSlicer.join(List.of(part), next.epoch(), false, 0);
            links.send(
                    requester,
                    new StandbyRows(
                            request.ticket(),
                            request.receiver(),
                            request.turn(),
                            session.cipher().encrypt(frame)));
            replies.putLast(next.session(), new Reply(request.first(), nowNanos));
            if (replies.size() > MAX_REPLIES) {
                replies.pollFirstEntry();
            }
        } else if (computed || (session.isCached() && !session.profile().standby())) {
            Envelope refusal = refusal(request.ticket(), request.receiver());
            links.send(refusal.to(), refusal.message());
        }
    }

    /** True if a request was repeated while its rows were on their way. */
    private boolean isAnswered(StandbyRequest request, RouteStage requester, long arrivedNanos) {
        Reply last = replies.get(request.ticket().ticket().session());
        return last != null
                && last.first() == request.first()
                && (arrivedNanos - last.sentNanos() < 0 || links.isDelivering(requester));
    }

    /** Two frames fit in a window: one is computed while the next travels. */
    private int rowsPerFrame(RouteStage peer) {
        return Math.clamp(flow.windowBytes() / 2 / flow.rowBytes(peer), 1, frameRows);
    }
}
