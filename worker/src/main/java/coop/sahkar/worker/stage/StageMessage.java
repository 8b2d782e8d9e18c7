package coop.sahkar.worker.stage;

import coop.sahkar.proto.HiddenCodec;
import coop.sahkar.proto.HiddenStates;
import coop.sahkar.proto.Problem;
import coop.sahkar.proto.SealedTicket;
import coop.sahkar.proto.SessionId;
import coop.sahkar.proto.Ticket;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.util.List;
import org.jspecify.annotations.Nullable;

/** A message between the stages of a route; the domain form of the protobuf {@code RingMessage}. */
public sealed interface StageMessage
        permits StageMessage.Open,
                StageMessage.Frames,
                StageMessage.DraftFrames,
                StageMessage.DraftsLost,
                StageMessage.CostSurvey,
                StageMessage.Tokens,
                StageMessage.Progress,
                StageMessage.ResendRequest,
                StageMessage.Credit,
                StageMessage.Close,
                StageMessage.Leaving,
                StageMessage.Failed,
                StageMessage.Probe,
                StageMessage.ProbeResponse,
                HandoverMessage {

    /** A message addressed to one epoch of one session. */
    interface SessionMessage {
        SessionId session();

        /** The route epoch. */
        int epoch();
    }

    /**
     * Opens a session at a stage. Forwarded from stage to stage ahead of the first frame.
     *
     * @param ticket the route, already verified
     * @param stage the receiver's zero-based index in the route
     * @param sampling the tail's sampling parameters
     * @param cachedPrefix how much a stage that already has the session may reuse; it discards the
     *     rest
     * @param secrets null if token ids and sampling parameters travel unencrypted
     * @param profile what stages need to know for reserving, scheduling and caching
     */
    record Open(
            SealedTicket ticket,
            int stage,
            Sampling sampling,
            CachedPrefix cachedPrefix,
            @Nullable TailSecrets secrets,
            GenerationProfile profile)
            implements StageMessage {

        /**
         * Creates the message for a head's own stage, with a new token key if the ticket has a tail
         * key.
         */
        public static Open atHead(
                SealedTicket ticket,
                Sampling sampling,
                CachedPrefix cachedPrefix,
                GenerationProfile profile,
                int[] tokens) {
            TailSecrets secrets =
                    ticket.ticket().tailKey().isEmpty()
                            ? null
                            : TailSecrets.TokenKey.generate(tokens, cachedPrefix.maxPositions());
            return new Open(ticket, 0, sampling, cachedPrefix, secrets, profile);
        }

        /** Opens a session whose token ids and sampling parameters are not encrypted. */
        public Open(SealedTicket ticket, int stage, Sampling sampling, CachedPrefix cachedPrefix) {
            this(ticket, stage, sampling, cachedPrefix, null, GenerationProfile.NONE);
        }

        /** Opens a session for which no stage has cached state. */
        public Open(SealedTicket ticket, int stage, Sampling sampling) {
            this(ticket, stage, sampling, CachedPrefix.NONE);
        }

        /** Returns the most positions that a stage holds once it has computed the known tokens. */
        public int knownTokens() {
            SharedPrefix shared = cachedPrefix.sharedPrefix();
            int kept =
                    Math.max(cachedPrefix.maxPositions(), shared == null ? 0 : shared.positions());
            return Math.max(profile.tokens(), kept);
        }

        /** Returns this message addressed to the next stage. */
        public Open forNextStage() {
            return forStage(stage + 1);
        }

        public Open forStage(int index) {
            return new Open(ticket, index, sampling, cachedPrefix, secrets, profile);
        }
    }

    /**
     * All frames that one batch produced for one receiver, so that it can batch them too.
     *
     * @param frames at least one
     */
    record Frames(List<Frame> frames) implements StageMessage {
        public Frames {
            frames = List.copyOf(frames);
        }
    }

    /**
     * The hidden states of consecutive positions of one session.
     *
     * @param session the session
     * @param epoch the route epoch
     * @param firstPosition the position of the first hidden state
     * @param tokens the token at each position; must not be modified
     * @param wantToken whether the tail samples a token after the last non-draft position, and
     *     after each draft token that it accepts
     * @param codec the encoding of {@code hidden}
     * @param hidden {@code tokens.length × width} little-endian values between the buffer's
     *     position and limit; immutable
     * @param computedMicros the compute time of the last position, summed over the stages up to the
     *     sender; 0 if unknown
     * @param drafts the number of trailing draft tokens; less than the frame's length, and 0
     *     without {@code wantToken}
     * @param acceptedDrafts the accepted draft tokens directly before the first position; must not
     *     be modified
     * @param chunkEnd one past the last position of the prompt chunk that the head has planned as
     *     one batch; 0 for a decode step or a replay
     */
    @SuppressWarnings("ArrayRecordComponent")
    record Frame(
            SessionId session,
            int epoch,
            int firstPosition,
            int[] tokens,
            boolean wantToken,
            HiddenCodec codec,
            ByteBuffer hidden,
            int computedMicros,
            int drafts,
            int[] acceptedDrafts,
            int chunkEnd) {
        private static final int[] NONE = {};

        /** Creates a frame without draft tokens and with an unknown compute time. */
        public Frame(
                SessionId session,
                int epoch,
                int firstPosition,
                int[] tokens,
                boolean wantToken,
                HiddenCodec codec,
                ByteBuffer hidden) {
            this(session, epoch, firstPosition, tokens, wantToken, codec, hidden, 0, 0, NONE, 0);
        }

        /** One past the last position. */
        public int endPosition() {
            return firstPosition + tokens.length;
        }

        /** One past the last non-draft position. */
        public int confirmedEnd() {
            return endPosition() - drafts;
        }

        /** True for one row that requests a token, plus any draft tokens. */
        public boolean isDecode() {
            return wantToken && tokens.length - drafts == 1;
        }

        /**
         * This frame as a link with the given codec carries it. If that codec cannot represent the
         * values, the whole frame uses a wider one.
         */
        public Frame encodedFor(HiddenCodec linkCodec) {
            if (linkCodec == codec) {
                return this;
            }
            ByteBuffer f32 = HiddenStates.toF32(hidden, codec);
            HiddenCodec chosen = HiddenStates.codecFor(f32, tokens.length, linkCodec);
            return chosen == codec ? this : withHidden(chosen, HiddenStates.encode(f32, chosen));
        }

        /** Returns a copy with the same hidden states in other bytes. */
        public Frame withHidden(HiddenCodec newCodec, ByteBuffer bytes) {
            return new Frame(
                    session,
                    epoch,
                    firstPosition,
                    tokens,
                    wantToken,
                    newCodec,
                    bytes,
                    computedMicros,
                    drafts,
                    acceptedDrafts,
                    chunkEnd);
        }
    }

    /**
     * The draft frames that one batch produced for one receiver.
     *
     * @param frames at least one
     */
    record DraftFrames(List<DraftFrame> frames) implements StageMessage {
        public DraftFrames {
            frames = List.copyOf(frames);
        }
    }

    /**
     * Rows of a session's draft tree, and the head's verdict on earlier rows.
     *
     * @param line increases with each miss, which ends all earlier drafts
     * @param base the position of the line's first drafts
     * @param accepted the id of the newest accepted draft, or {@link Draft#NONE}
     * @param drafts parents before their children; empty for a mere verdict
     * @param hidden one hidden state per draft; immutable
     */
    record DraftFrame(
            SessionId session,
            int epoch,
            int line,
            int base,
            int accepted,
            List<Draft> drafts,
            HiddenCodec codec,
            ByteBuffer hidden) {
        private static final ByteBuffer NO_HIDDEN = ByteBuffer.allocate(0).asReadOnlyBuffer();

        public DraftFrame {
            drafts = List.copyOf(drafts);
        }

        /**
         * Creates a frame without hidden states: a verdict, or the input of the head's own stage.
         */
        public DraftFrame(
                SessionId session,
                int epoch,
                int line,
                int base,
                int accepted,
                List<Draft> drafts) {
            this(session, epoch, line, base, accepted, drafts, HiddenCodec.F32, NO_HIDDEN);
        }

        /** Returns one draft as the frame that would carry it once it is committed. */
        public Frame row(int index, int position) {
            int bytes = hidden.remaining() / drafts.size();
            return new Frame(
                    session,
                    epoch,
                    position,
                    new int[] {drafts.get(index).token()},
                    true,
                    codec,
                    hidden.slice(hidden.position() + index * bytes, bytes)
                            .order(ByteOrder.LITTLE_ENDIAN));
        }
    }

    /**
     * One node of a draft tree.
     *
     * @param id increases with each draft of a generation, from 1
     * @param parent the id of the draft before it; {@link #NONE} at the base of a line
     */
    record Draft(int id, int parent, int token) {
        public static final int NONE = 0;
    }

    /** Tells the head that a stage cannot follow this line, because it lacks an accepted draft. */
    record DraftsLost(SessionId session, int epoch, int line)
            implements StageMessage, SessionMessage {}

    /**
     * Travels around the ring and collects what batches cost.
     *
     * @param round identifies the head's request
     * @param cost what drafts cost in the stages and links so far
     * @param hops those stages in their order
     * @param waitedMicros how long the message has waited in those stages
     */
    record CostSurvey(
            SessionId session,
            int epoch,
            int round,
            RouteCost cost,
            List<HopCost> hops,
            int waitedMicros)
            implements StageMessage, SessionMessage {}

    /**
     * The tokens that one batch of the tail sampled for one head.
     *
     * @param tokens at least one
     */
    record Tokens(List<Token> tokens) implements StageMessage {
        public Tokens {
            tokens = List.copyOf(tokens);
        }
    }

    /**
     * One sampled token.
     *
     * @param position the token's position, one past the frame's last position
     * @param logprobs if requested, the logprob of this token followed by the top logprobs;
     *     otherwise empty
     * @param embedding if requested, the hidden state that the token was sampled from; otherwise
     *     empty
     * @param computedMicros the compute time of the previous position, summed over all stages; 0 if
     *     unknown
     * @param draft the id of the draft after which it was sampled, or {@link Draft#NONE}
     * @param mtp the tokens that the tail expects after it
     */
    record Token(
            SessionId session,
            int epoch,
            int position,
            int token,
            List<TokenLogprob> logprobs,
            List<Float> embedding,
            int computedMicros,
            int draft,
            MtpDrafts mtp) {
        public Token {
            logprobs = List.copyOf(logprobs);
            embedding = List.copyOf(embedding);
        }

        public Token withMtp(MtpDrafts drafts) {
            return new Token(
                    session,
                    epoch,
                    position,
                    token,
                    logprobs,
                    embedding,
                    computedMicros,
                    draft,
                    drafts);
        }

        /** Creates a token without logprobs, embedding or compute time. */
        public Token(SessionId session, int epoch, int position, int token) {
            this(
                    session,
                    epoch,
                    position,
                    token,
                    List.of(),
                    List.of(),
                    0,
                    Draft.NONE,
                    MtpDrafts.NONE);
        }
    }

    /**
     * Tells the head that the tail has computed a prefill chunk that requested no token.
     *
     * @param position the number of positions that the tail holds
     */
    record Progress(SessionId session, int epoch, int position)
            implements StageMessage, SessionMessage {}

    /**
     * Asks the previous stage to resend from {@code position} on.
     *
     * @param position the first missing position
     */
    record ResendRequest(SessionId session, int epoch, int position)
            implements StageMessage, SessionMessage {}

    /**
     * Lets the previous stage send more prefill or replayed rows.
     *
     * @param position the rows below it no longer count against the window
     * @param windowBytes the most bytes of later rows that may be on their way or queued
     */
    record Credit(SessionId session, int epoch, int position, long windowBytes)
            implements StageMessage, SessionMessage {}

    /**
     * Tells a stage that the session's generation has ended.
     *
     * @param cacheMillis how long the KV cache may be kept for the next chat turn; 0 frees it
     *     immediately
     * @param thisStageOnly true if the downstream stages continue on another route
     */
    record Close(SessionId session, int epoch, int cacheMillis, boolean thisStageOnly)
            implements StageMessage {
        /** Frees the session's KV cache at the receiver and all downstream stages. */
        public Close(SessionId session, int epoch) {
            this(session, epoch, 0, false);
        }

        /** Keeps the session cached at the receiver and all downstream stages. */
        public Close(SessionId session, int epoch, int cacheMillis) {
            this(session, epoch, cacheMillis, false);
        }
    }

    /** Tells the head that a stage is draining. It keeps working until the session has migrated. */
    record Leaving(SessionId session, int epoch, String workerId)
            implements StageMessage, SessionMessage {}

    /**
     * Tells the head that a stage cannot continue a session.
     *
     * @param workerId the worker at fault
     */
    record Failed(SessionId session, int epoch, Problem problem, String workerId)
            implements StageMessage, SessionMessage {}

    /**
     * A liveness and progress check that the head sends to the stages of a stalled route.
     *
     * @param ticket the route, already verified
     * @param stage the receiver's index in the route
     * @param round the probe's sequence number within the epoch
     */
    record Probe(SealedTicket ticket, int stage, int round) implements StageMessage {}

    /** What a stage is doing for a session when it is probed. */
    enum Activity {
        /** It has nothing to compute or send. */
        IDLE,
        /** It has rows to compute, or its rows are on their way downstream. */
        WORKING,
        /** It has rows to compute or replay, and the downstream stage has no room for them. */
        AWAITING_CREDIT,
        /** It is in the middle of a batch, of any session, and only reports that it is alive. */
        COMPUTING
    }

    /**
     * A stage's progress, sent by the engine thread. If that thread is busy, another thread first
     * sends a response with {@link Activity#COMPUTING}.
     *
     * @param stage the responding stage's index
     * @param round the round of the probe
     * @param open whether the session is open at the stage in this epoch; if not, the remaining
     *     fields are undefined
     * @param cachedPositions positions in the KV cache
     * @param receivedPositions the cached positions plus those waiting to be computed
     * @param downstreamSynced whether the next stage has reported which positions it holds; true at
     *     the tail
     * @param sentEnd one past the last position forwarded or, at the tail, computed
     * @param batchMicros the duration of the last decode batch; 0 if there was none
     * @param typicalBatchMicros the typical duration of a decode batch; 0 if unknown
     */
    record ProbeResponse(
            SessionId session,
            int epoch,
            int stage,
            int round,
            boolean open,
            int cachedPositions,
            int receivedPositions,
            boolean downstreamSynced,
            int sentEnd,
            int batchMicros,
            int typicalBatchMicros,
            Activity activity)
            implements StageMessage, SessionMessage {

        /** Returns the response of a busy stage. */
        public static ProbeResponse computing(Probe probe) {
            Ticket ticket = probe.ticket().ticket();
            int maxPositions = ticket.maxPositions();
            return new ProbeResponse(
                    ticket.session(),
                    ticket.epoch(),
                    probe.stage(),
                    probe.round(),
                    true,
                    0,
                    maxPositions,
                    true,
                    0,
                    0,
                    0,
                    Activity.COMPUTING);
        }
    }
}
