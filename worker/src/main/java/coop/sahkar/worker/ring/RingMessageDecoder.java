package coop.sahkar.worker.ring;

import coop.sahkar.proto.HiddenCodec;
import coop.sahkar.proto.HiddenStates;
import coop.sahkar.proto.Limits;
import coop.sahkar.proto.Margins;
import coop.sahkar.proto.Problem;
import coop.sahkar.proto.RouteStage;
import coop.sahkar.proto.SealedTicket;
import coop.sahkar.proto.SessionId;
import coop.sahkar.proto.Tickets;
import coop.sahkar.proto.Wire;
import coop.sahkar.proto.v1.CloseSession;
import coop.sahkar.proto.v1.CostSurvey;
import coop.sahkar.proto.v1.DraftFrame;
import coop.sahkar.proto.v1.DraftFrames;
import coop.sahkar.proto.v1.DraftsLost;
import coop.sahkar.proto.v1.Frame;
import coop.sahkar.proto.v1.Frames;
import coop.sahkar.proto.v1.Handover;
import coop.sahkar.proto.v1.NeedFrom;
import coop.sahkar.proto.v1.OpenSession;
import coop.sahkar.proto.v1.Probe;
import coop.sahkar.proto.v1.ProbeAnswer;
import coop.sahkar.proto.v1.Progress;
import coop.sahkar.proto.v1.RingMessage;
import coop.sahkar.proto.v1.RowCredit;
import coop.sahkar.proto.v1.SamplingMessage;
import coop.sahkar.proto.v1.SessionFailed;
import coop.sahkar.proto.v1.StageLeaving;
import coop.sahkar.proto.v1.TailSecrets;
import coop.sahkar.proto.v1.Token;
import coop.sahkar.proto.v1.Tokens;
import coop.sahkar.worker.ring.SessionRouter.Action;
import coop.sahkar.worker.stage.HandoverMessage;
import coop.sahkar.worker.stage.Links;
import coop.sahkar.worker.stage.MtpDrafts;
import coop.sahkar.worker.stage.StageInbox;
import coop.sahkar.worker.stage.StageMessage;
import coop.sahkar.worker.stage.StageMessage.Activity;
import coop.sahkar.worker.stage.TailSecrets.Encrypted;
import coop.sahkar.worker.stage.TailSecrets.TokenKey;
import coop.sahkar.worker.stage.TokenLogprob;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import org.jspecify.annotations.Nullable;

/**
 * Decodes a peer's messages, validates every number against the limits and the session's ticket,
 * and passes them to the {@link SessionRouter}. Messages for a finished session or another epoch
 * are dropped without error, because they occur normally whenever a session ends.
 */
public final class RingMessageDecoder {
    private final SessionDirectory directory;
    private final Links links;
    private final RingCounters counters;
    private final String workerId;

    public RingMessageDecoder(
            String workerId, SessionDirectory directory, Links links, RingCounters counters) {
        this.workerId = workerId;
        this.directory = directory;
        this.links = links;
        this.counters = counters;
    }

    /**
     * Decodes one message.
     *
     * @param sender the worker at the other end of the link
     * @param codec the link's negotiated codec; F32 and Q8 frames are valid on any link
     */
    public List<Delivery> read(RingMessage wire, String sender, HiddenCodec codec)
            throws LinkViolation {
        int block = wire.hasFirstBlock() ? wire.getFirstBlock() : SessionStages.ANY;
        return switch (wire.getMessageCase()) {
            case OPEN -> open(wire.getOpen(), sender);
            case FRAMES -> route(frames(wire.getFrames(), block, sender, codec), block, sender);
            case TOKENS -> route(tokens(wire.getTokens(), block, sender), block, sender);
            case PROGRESS -> route(progress(wire.getProgress(), block, sender), block, sender);
            case NEED_FROM -> route(needFrom(wire.getNeedFrom(), block, sender), block, sender);
            case CREDIT -> route(credit(wire.getCredit(), block, sender), block, sender);
            case HANDOVER -> route(handover(wire.getHandover(), sender, codec), block, sender);
            case CLOSE -> route(close(wire.getClose(), block, sender), block, sender);
            case FAILED -> route(failed(wire.getFailed(), block, sender), block, sender);
            case LEAVING -> route(leaving(wire.getLeaving(), block, sender), block, sender);
            case PROBE -> route(probe(wire.getProbe()), block, sender);
            case PROBE_ANSWER ->
                    route(probeAnswer(wire.getProbeAnswer(), block, sender), block, sender);
            case DRAFT_FRAMES ->
                    route(draftFrames(wire.getDraftFrames(), block, sender), block, sender);
            case COST_SURVEY -> route(survey(wire.getCostSurvey(), block, sender), block, sender);
            case DRAFTS_LOST ->
                    route(draftsLost(wire.getDraftsLost(), block, sender), block, sender);
            case SIGNAL -> List.of();
            case HELLO -> throw new LinkViolation("Worker " + sender + " sent a second hello.");
            case KV_WANTED, KV_PART, MESSAGE_NOT_SET ->
                    throw new LinkViolation("Worker " + sender + " sent an unrecognized message.");
        };
    }

    /** Routes a decoded message; null stands for one whose session is not open. */
    private List<Delivery> route(@Nullable StageMessage message, int block, String sender)
            throws LinkViolation {
        return message == null ? List.of() : perform(directory.onMessage(message, block, sender));
    }

    /** Performs the router's actions, except for the deliveries, which it returns. */
    private List<Delivery> perform(List<Action> actions) throws LinkViolation {
        List<Delivery> deliveries = new ArrayList<>(actions.size());
        for (Action action : actions) {
            switch (action) {
                case SessionRouter.Deliver(StageInbox inbox, StageMessage message) ->
                        deliveries.add(new Delivery(inbox, message));
                case SessionRouter.Evict(StageInbox inbox, StageMessage.Close close) ->
                        inbox.offer(close);
                case SessionRouter.Refuse(RouteStage head, StageMessage.Failed failure) ->
                        links.send(head, failure);
                case SessionRouter.Reject(Problem problem) -> throw new LinkViolation(problem);
            }
        }
        return deliveries;
    }

    private List<Delivery> open(OpenSession wire, String sender) throws LinkViolation {

        int stage = wire.getStage();
        Optional<Problem> invalidStage = SessionRouter.checkDownstream(stage);
        if (invalidStage.isPresent()) {
            throw new LinkViolation(invalidStage.get());
        }
        List<Action> actions =
                switch (directory.verify(wire.getTicket())) {
                    case Tickets.Refused refused -> throw new LinkViolation(refused.problem());
                    case Tickets.Expired(SealedTicket sealed, Problem expiry) ->
                            directory.refuseOpen(sealed.ticket(), stage, sender, expiry);
                    case Tickets.Valid(SealedTicket sealed) -> admit(wire, sealed, sender);
                };
        if (actions.stream().anyMatch(SessionRouter.Refuse.class::isInstance)) {
            counters.refusedSessions.increment();
        }
        return perform(actions);
    }

    /** Admits a session with a valid ticket. */
    private List<Action> admit(OpenSession wire, SealedTicket sealed, String sender)
            throws LinkViolation {
        StageMessage.Open open = readOpen(wire, sealed);
        if (open != null) {
            return directory.onMessage(open, SessionStages.ANY, sender);
        }
        Problem problem =
                Problem.of(
                        Problem.Kind.WORKER_LOST,
                        "Worker %s cannot decrypt the session's parameters; it may have restarted. Request a new route."
                                .formatted(workerId));
        return directory.refuseOpen(sealed.ticket(), wire.getStage(), sender, problem);
    }

    /** Only the tail decrypts the secrets; null if it cannot. */
    private StageMessage.@Nullable Open readOpen(OpenSession wire, SealedTicket sealed)
            throws LinkViolation {
        SamplingMessage sampling = wire.getSampling();
        boolean encrypted = !wire.getTailSecrets().isEmpty();
        TokenKey key = null;
        if (encrypted && wire.getStage() == sealed.ticket().stages().size() - 1) {
            TailSecrets secrets =
                    directory.tailKey().decrypt(wire.getTailSecrets(), sealed).orElse(null);
            if (secrets == null || secrets.getTokenKey().size() != TokenKey.KEY_BYTES) {
                return null;
            }
            sampling = secrets.getSampling();
            key =
                    new TokenKey(
                            secrets.getTokenKey(),
                            secrets.getPrefixList().stream().mapToInt(Integer::intValue).toArray());
        }
        return new StageMessage.Open(
                sealed,
                wire.getStage(),
                SamplingAdapter.fromWire(sampling).under(sealed.ticket()),
                CachedPrefixAdapter.read(wire, sealed.ticket()),
                encrypted && key == null ? new Encrypted(wire.getTailSecrets()) : key,
                CachedPrefixAdapter.readProfile(wire, sealed.ticket()));
    }

    /** The router checks who may send the message. */
    private @Nullable StageMessage handover(Handover wire, String sender, HiddenCodec codec)
            throws LinkViolation {
        Tickets.Opened opened = directory.verify(wire.getTicket());
        SealedTicket ticket = authentic(opened);
        if (wire.hasOpen()) {
            StageMessage.Open open =
                    opened instanceof Tickets.Valid ? readOpen(wire.getOpen(), ticket) : null;
            return open == null ? null : new HandoverMessage.StandbyOpen(open);
        }
        if (!wire.hasRows()) {
            return HandoverAdapter.fromWire(wire, ticket, sender);
        }
        RingSession stage = directory.standbyStage(ticket, wire.getSender() + 1);
        Frame rows = wire.getRows().toBuilder().clearWantToken().clearDrafts().build();
        return stage == null
                ? null
                : new HandoverMessage.StandbyRows(
                        ticket,
                        wire.getSender(),
                        wire.getTurn(),
                        frame(rows, stage, sender, codec));
    }

    private StageMessage probe(Probe wire) throws LinkViolation {
        return new StageMessage.Probe(
                authentic(directory.verify(wire.getTicket())), wire.getStage(), wire.getRound());
    }

    /** Returns a ticket that a coordinator has signed, even if it has expired. */
    private static SealedTicket authentic(Tickets.Opened opened) throws LinkViolation {
        return switch (opened) {
            case Tickets.Refused refused -> throw new LinkViolation(refused.problem());
            case Tickets.Expired(SealedTicket sealed, Problem _) -> sealed;
            case Tickets.Valid(SealedTicket sealed) -> sealed;
        };
    }

    private @Nullable StageMessage probeAnswer(ProbeAnswer wire, int block, String sender)
            throws LinkViolation {
        RingSession session =
                find(wire.getSessionHigh(), wire.getSessionLow(), wire.getEpoch(), block);
        if (session == null) {
            return null;
        }
        session.requireStage(wire.getStage(), sender, "a probe reply");
        requirePosition(wire.getHeld(), 0, session, sender);
        requirePosition(wire.getQueued(), 0, session, sender);
        requirePosition(wire.getSent(), 0, session, sender);
        return new StageMessage.ProbeResponse(
                session.ticket.session(),
                wire.getEpoch(),
                wire.getStage(),
                wire.getRound(),
                wire.getOpen(),
                wire.getHeld(),
                wire.getQueued(),
                wire.getFlowing(),
                wire.getSent(),
                Math.max(0, wire.getBatchMicros()),
                Math.max(0, wire.getUsualMicros()),
                wire.getComputing() ? Activity.COMPUTING : activity(wire));
    }

    private static Activity activity(ProbeAnswer wire) {
        return switch (wire.getActivity()) {
            case STAGE_ACTIVITY_IDLE, STAGE_ACTIVITY_UNSPECIFIED, UNRECOGNIZED -> Activity.IDLE;
            case STAGE_ACTIVITY_WORKING -> Activity.WORKING;
            case STAGE_ACTIVITY_AWAITING_CREDIT -> Activity.AWAITING_CREDIT;
        };
    }

    private @Nullable StageMessage frames(Frames wire, int block, String sender, HiddenCodec codec)
            throws LinkViolation {
        requireBatch(wire.getFramesCount(), sender);
        List<StageMessage.Frame> batch = new ArrayList<>(wire.getFramesCount());
        for (Frame frame : wire.getFramesList()) {
            RingSession session =
                    find(frame.getSessionHigh(), frame.getSessionLow(), frame.getEpoch(), block);
            if (session == null) {
                continue;
            }
            session.requirePrevious(sender, "frames");
            batch.add(frame(frame, session, sender, codec));
        }
        return batch.isEmpty() ? null : new StageMessage.Frames(batch);
    }

    private static StageMessage.Frame frame(
            Frame wire, RingSession session, String sender, HiddenCodec linkCodec)
            throws LinkViolation {
        HiddenCodec codec = Wire.fromWire(wire.getCodec()).orElse(null);
        if (codec == null || (codec == HiddenCodec.F16 && linkCodec != HiddenCodec.F16)) {
            throw new LinkViolation(
                    "Worker %s sent a frame in codec %s on a link that agreed on %s."
                            .formatted(sender, wire.getCodec(), linkCodec));
        }
        int count = wire.getTokensCount();
        int expected;
        try {
            expected = HiddenStates.bytes(codec, count, session.shape.width());
        } catch (IllegalArgumentException e) {
            throw new LinkViolation("Worker " + sender + " sent a bad frame: " + e.getMessage());
        }
        if (wire.getHidden().size() != expected) {
            throw new LinkViolation(
                    "Worker %s sent a frame of %d bytes for %d positions of width %d; expected %d."
                            .formatted(
                                    sender,
                                    wire.getHidden().size(),
                                    count,
                                    session.shape.width(),
                                    expected));
        }
        requirePosition(wire.getFirstPosition(), count, session, sender);
        int[] tokens = new int[count];
        for (int i = 0; i < count; i++) {
            tokens[i] = token(wire.getTokens(i), session, sender);
        }
        return new StageMessage.Frame(
                session.ticket.session(),
                session.ticket.epoch(),
                wire.getFirstPosition(),
                tokens,
                wire.getWantToken(),
                codec,
                wire.getHidden().asReadOnlyByteBuffer(),
                Math.max(0, wire.getComputedMicros()),
                drafts(wire, sender),
                wire.getCameTrueList().stream().mapToInt(Integer::intValue).toArray(),
                Math.max(0, wire.getChunkEnd()));
    }

    private @Nullable StageMessage draftFrames(DraftFrames wire, int block, String sender)
            throws LinkViolation {
        requireBatch(wire.getFramesCount(), sender);
        List<StageMessage.DraftFrame> batch = new ArrayList<>(wire.getFramesCount());
        for (DraftFrame frame : wire.getFramesList()) {
            RingSession session =
                    find(frame.getSessionHigh(), frame.getSessionLow(), frame.getEpoch(), block);
            if (session != null) {
                batch.add(DraftAdapter.fromWire(frame, session, sender));
            }
        }
        return batch.isEmpty() ? null : new StageMessage.DraftFrames(batch);
    }

    private @Nullable StageMessage survey(CostSurvey wire, int block, String sender)
            throws LinkViolation {
        RingSession session =
                find(wire.getSessionHigh(), wire.getSessionLow(), wire.getEpoch(), block);
        return session == null ? null : CostAdapter.fromWire(wire, session, sender);
    }

    private @Nullable StageMessage draftsLost(DraftsLost wire, int block, String sender)
            throws LinkViolation {
        RingSession session =
                find(wire.getSessionHigh(), wire.getSessionLow(), wire.getEpoch(), block);
        return session == null ? null : DraftAdapter.fromWire(wire, session, sender);
    }

    private static int drafts(Frame wire, String sender) throws LinkViolation {
        long count = Math.max(Integer.toUnsignedLong(wire.getDrafts()), wire.getCameTrueCount());
        if (count > Limits.MAX_DRAFTS) {
            throw new LinkViolation(
                    "Worker %s sent a frame with %d drafts; at most %d are allowed."
                            .formatted(sender, count, Limits.MAX_DRAFTS));
        }
        return wire.getDrafts();
    }

    private @Nullable StageMessage tokens(Tokens wire, int block, String sender)
            throws LinkViolation {
        requireBatch(wire.getTokensCount(), sender);
        List<StageMessage.Token> batch = new ArrayList<>(wire.getTokensCount());
        for (Token token : wire.getTokensList()) {
            RingSession session =
                    find(token.getSessionHigh(), token.getSessionLow(), token.getEpoch(), block);
            if (session == null) {
                continue;
            }
            session.requireTail(sender, "tokens");
            requirePosition(token.getPosition(), 1, session, sender);
            batch.add(
                    new StageMessage.Token(
                            session.ticket.session(),
                            session.ticket.epoch(),
                            token.getPosition(),
                            token(token.getToken(), session, sender),
                            logprobs(token, session, sender),
                            embedding(token, sender),
                            Math.max(0, token.getComputedMicros()),
                            token.getDraft(),
                            mtpDrafts(token, sender)));
        }
        return batch.isEmpty() ? null : new StageMessage.Tokens(batch);
    }

    private static MtpDrafts mtpDrafts(Token token, String sender) throws LinkViolation {
        try {
            return token.getMtpDraftsCount() == 0
                    ? MtpDrafts.NONE
                    : new MtpDrafts(token.getMtpDraftsList(), token.getMtpPercentsList());
        } catch (IllegalArgumentException e) {
            throw new LinkViolation("Worker %s sent %s.".formatted(sender, e.getMessage()));
        }
    }

    private static List<TokenLogprob> logprobs(Token token, RingSession session, String sender)
            throws LinkViolation {
        if (token.getChancesCount() > Limits.MAX_TOP_CHANCES + 1) {
            throw new LinkViolation(
                    "Worker %s sent %d logprobs with a token; at most %d are allowed."
                            .formatted(
                                    sender, token.getChancesCount(), Limits.MAX_TOP_CHANCES + 1));
        }
        List<TokenLogprob> logprobs = new ArrayList<>(token.getChancesCount());
        for (var logprob : token.getChancesList()) {
            if (!(logprob.getLogProbability() <= 0)
                    || Float.isInfinite(logprob.getLogProbability())
                    || !(logprob.getMargin() >= 0 && logprob.getMargin() <= Margins.MAX)) {
                throw new LinkViolation("Worker %s sent an invalid logprob.".formatted(sender));
            }
            logprobs.add(
                    new TokenLogprob(
                            token(logprob.getToken(), session, sender),
                            logprob.getLogProbability(),
                            logprob.getMargin()));
        }
        return logprobs;
    }

    private static List<Float> embedding(Token token, String sender) throws LinkViolation {
        if (token.getEmbeddingCount() > Limits.MAX_WIDTH
                || !token.getEmbeddingList().stream().allMatch(Float::isFinite)) {
            throw new LinkViolation("Worker %s sent an invalid embedding.".formatted(sender));
        }
        return token.getEmbeddingList();
    }

    private @Nullable StageMessage progress(Progress wire, int block, String sender)
            throws LinkViolation {
        RingSession session =
                find(wire.getSessionHigh(), wire.getSessionLow(), wire.getEpoch(), block);
        if (session == null) {
            return null;
        }
        session.requireTail(sender, "progress");
        requirePosition(wire.getPosition(), 0, session, sender);
        return new StageMessage.Progress(
                session.ticket.session(), wire.getEpoch(), wire.getPosition());
    }

    private @Nullable StageMessage needFrom(NeedFrom wire, int block, String sender)
            throws LinkViolation {
        RingSession session =
                find(wire.getSessionHigh(), wire.getSessionLow(), wire.getEpoch(), block);
        if (session == null) {
            return null;
        }
        session.requireNext(sender, "a request for positions");
        requirePosition(wire.getPosition(), 0, session, sender);
        return new StageMessage.ResendRequest(
                session.ticket.session(), wire.getEpoch(), wire.getPosition());
    }

    private @Nullable StageMessage credit(RowCredit wire, int block, String sender)
            throws LinkViolation {
        RingSession session =
                find(wire.getSessionHigh(), wire.getSessionLow(), wire.getEpoch(), block);
        if (session == null) {
            return null;
        }
        session.requireNext(sender, "credit");
        requirePosition(wire.getPosition(), 0, session, sender);
        return new StageMessage.Credit(
                session.ticket.session(),
                wire.getEpoch(),
                wire.getPosition(),
                Math.max(0, wire.getWindowBytes()));
    }

    private @Nullable StageMessage close(CloseSession wire, int block, String sender)
            throws LinkViolation {
        RingSession session =
                find(wire.getSessionHigh(), wire.getSessionLow(), wire.getEpoch(), block);
        if (session == null) {
            return null;
        }
        session.requirePreviousOrHead(sender, "a session close");
        int restMillis =
                (int) Math.min(Integer.MAX_VALUE, Integer.toUnsignedLong(wire.getRestMillis()));
        return new StageMessage.Close(
                session.ticket.session(), wire.getEpoch(), restMillis, wire.getHereOnly());
    }

    private @Nullable StageMessage failed(SessionFailed wire, int block, String sender)
            throws LinkViolation {
        RingSession session =
                find(wire.getSessionHigh(), wire.getSessionLow(), wire.getEpoch(), block);
        if (session == null) {
            return null;
        }
        session.requireOnRoute(sender, "a failure");
        if (wire.getWorkerId().length() > Limits.MAX_WORKER_ID) {
            throw new LinkViolation(
                    "Worker " + sender + " reported a failure with an overlong worker id.");
        }
        return new StageMessage.Failed(
                session.ticket.session(),
                wire.getEpoch(),
                Wire.fromWire(wire.getProblem()),
                wire.getWorkerId());
    }

    private @Nullable StageMessage leaving(StageLeaving wire, int block, String sender)
            throws LinkViolation {
        RingSession session =
                find(wire.getSessionHigh(), wire.getSessionLow(), wire.getEpoch(), block);
        if (session == null) {
            return null;
        }
        session.requireOnRoute(sender, "a leave notice");
        return new StageMessage.Leaving(session.ticket.session(), wire.getEpoch(), sender);
    }

    private @Nullable RingSession find(long high, long low, int epoch, int block) {
        return find(new SessionId(high, low), epoch, block);
    }

    private @Nullable RingSession find(SessionId id, int epoch, int block) {
        RingSession session = directory.find(id, epoch, block);
        if (session == null) {
            counters.dropped.increment();
        }
        return session;
    }

    private static void requireBatch(int count, String sender) throws LinkViolation {
        if (count < 1 || count > RingOptions.MAX_BATCH) {
            throw new LinkViolation(
                    "Worker %s sent a batch of %d; 1 to %d are allowed."
                            .formatted(sender, count, RingOptions.MAX_BATCH));
        }
    }

    private static void requirePosition(int first, int count, RingSession session, String sender)
            throws LinkViolation {
        if (first < 0 || (long) first + count > session.ticket.maxPositions()) {
            throw new LinkViolation(
                    "Worker %s sent position %s; session %s was granted %d positions."
                            .formatted(
                                    sender,
                                    Integer.toUnsignedString(first),
                                    session.ticket.session(),
                                    session.ticket.maxPositions()));
        }
    }

    private static int token(int token, RingSession session, String sender) throws LinkViolation {
        int vocabulary = session.shape.vocabularySize();
        if (token < 0 || (vocabulary > 0 && token >= vocabulary)) {
            throw new LinkViolation(
                    "Worker %s sent token %s; the model has %d."
                            .formatted(sender, Integer.toUnsignedString(token), vocabulary));
        }
        return token;
    }
}
