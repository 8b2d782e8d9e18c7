package coop.sahkar.worker.engine;

import coop.sahkar.proto.RouteStage;
import coop.sahkar.proto.SealedTicket;
import coop.sahkar.proto.SessionId;
import coop.sahkar.proto.Ticket;
import coop.sahkar.worker.engine.StageMessage.Frame;
import coop.sahkar.worker.engine.StageMessage.Open;
import coop.sahkar.worker.head.HeadGeneration;
import coop.sahkar.worker.head.PastTurn;
import java.util.Arrays;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * One session in one stage: the positions its KV holds, the rows that wait, what was sent on, and
 * what was asked for. Confined to the engine's thread.
 *
 * <p>{@code held} positions are in the KV; those from {@code held} to {@code end} wait in frames.
 */
final class StageSession {
    private final SessionKv kv;
    private final @Nullable BoundaryLog log;
    private final FrameQueue waiting = new FrameQueue();

    private SealedTicket sealed;
    private int index;
    private Sampling sampling;
    private CachedPrefix keep;
    private @Nullable HeadGeneration generation;
    private @Nullable PastTurn past;
    private final TokenHistory tokens;
    private int held;
    private int end;

    /** The last positions in the KV, if they are guesses. */
    private UnverifiedDrafts drafts = UnverifiedDrafts.NONE;

    /** Positions that this stage, or the one in its place before, has computed at some time. */
    private int reached;

    private int asked = FrameRules.NOTHING_ASKED;
    private long askedNanos;
    private long activeNanos;

    private final DownstreamState behind;
    private final LostPeers losses = new LostPeers();
    private boolean resting;
    private long restUntilNanos;
    private @Nullable IncomingKvTransfer arrival;
    private @Nullable OutgoingKvTransfer gift;

    StageSession(Stage stage, int sequence, @Nullable BoundaryLog log, Open open, long nowNanos) {
        this.kv = new SessionKv(stage, sequence);
        this.tokens = new TokenHistory(stage);
        this.log = log;
        this.sealed = open.ticket();
        this.index = open.stage();
        this.sampling = open.sampling();
        this.keep = open.keep();
        this.reached = keep.most();
        this.activeNanos = nowNanos;
        this.behind = new DownstreamState(renewed());
    }

    /** Makes it the head's session of a generation. */
    void drive(HeadGeneration generation) {
        this.generation = generation;
        this.past = null;
    }

    /** The tokens of the generation that runs here, or of the last one that did; head only. */
    @Nullable PastTurn past() {
        return generation == null ? past : generation.past();
    }

    /** Epoch in which the last generation began that this stage took part in. */
    int turn() {
        return keep.turn();
    }

    /** What a stage may keep of it, as was said when its route was opened. */
    CachedPrefix keep() {
        return keep;
    }

    /** Its generation is over; what it holds is kept until {@code untilNanos}. */
    void rest(long untilNanos) {
        dropDrafts();
        tokens.closeSampler();
        past = past();
        generation = null;
        asked = FrameRules.NOTHING_ASKED;
        rest(true);
        restUntilNanos = untilNanos;
    }

    private void rest(boolean nowRests) {
        resting = nowRests;
        if (log != null) {
            log.rest(nowRests);
        }
    }

    boolean resting() {
        return resting;
    }

    /** Whether a route of that number is an old one here. */
    boolean hasSeen(int otherEpoch) {
        return resting ? otherEpoch <= epoch() : otherEpoch < epoch();
    }

    long restUntilNanos() {
        return restUntilNanos;
    }

    /**
     * Goes over to a newer route. Of what the KV and the log hold only that stays which the head
     * lets it keep; nothing, if the route is for another account.
     */
    void reroute(Open open) {
        SealedTicket newer = open.ticket();
        boolean same = newer.ticket().account().equals(ticket().account());
        int kept = same ? open.keep().after(turn()) : 0;
        if (open.keep().turn() != turn()) {
            reached = open.keep().most();
        }
        dropDrafts();
        tokens.closeSampler();
        arrival = null;
        gift = null;
        sealed = newer;
        index = open.stage();
        sampling = open.sampling();
        keep = open.keep();
        rest(false);
        asked = FrameRules.NOTHING_ASKED;
        behind.ask();
        losses.clear();
        truncate(Math.min(kept, Math.min(held, newer.ticket().maxPositions())));
    }

    /** Its KV is on its way here, or is so no more. */
    void awaits(@Nullable IncomingKvTransfer nowArrival) {
        arrival = nowArrival;
    }

    @Nullable IncomingKvTransfer arrival() {
        return arrival;
    }

    /**
     * Its KV has come from another worker or session. Of that it keeps what the stage behind holds
     * too: the log begins here, and has nothing for it.
     *
     * @param itsTokens the token at each position; tail only
     */
    void moved(int positions, int[] itsTokens) {
        arrival = null;
        held = positions;
        end = positions;
        drafts = UnverifiedDrafts.NONE;
        if (downstream() == null) {
            tokens.are(itsTokens);
        } else {
            truncate(behind.common(positions));
        }
        if (log != null) {
            log.beginAt(held);
        }
    }

    /** It goes on elsewhere: what it holds is somebody else's. */
    void give(OutgoingKvTransfer nowGift) {
        dropDrafts();
        tokens.closeSampler();
        gift = nowGift;
    }

    /** What becomes of its KV when it goes on elsewhere; null as long as it is here. */
    @Nullable OutgoingKvTransfer gift() {
        return gift;
    }

    /** The token at each of the first {@code positions}, as a tail knows them; else none. */
    int[] tokens(int positions) {
        return downstream() == null ? tokens.first(positions) : new int[0];
    }

    /** Whether the route is not the session's first: stages of it may hold positions. */
    boolean renewed() {
        return epoch() > 1;
    }

    /** What the stage behind holds; of no meaning at the tail. */
    DownstreamState behind() {
        return behind;
    }

    /**
     * One past the last position that was sent to the stage behind, or reached here at the tail.
     */
    int sentEnd() {
        if (log == null) {
            return held;
        }
        return behind.resends() ? Math.min(behind.resendFrom(), log.end()) : log.end();
    }

    /** Whether frames flow to the stage behind; true at the tail. */
    boolean flowing() {
        return behind.flowing() || downstream() == null;
    }

    /**
     * Its route is broken next to here: it is kept for a while, for a repair to take it over.
     *
     * @param workerId who is lost, one of those that the session {@linkplain #needs needs}
     * @return whether that is new on this route
     */
    boolean orphan(String workerId, long nowNanos) {
        return losses.add(workerId, nowNanos);
    }

    /** Whether no repair has come for it within {@code patienceNanos}. */
    boolean abandoned(long nowNanos, long patienceNanos) {
        return losses.olderThan(nowNanos, patienceNanos);
    }

    SessionId id() {
        return ticket().session();
    }

    int epoch() {
        return ticket().epoch();
    }

    Ticket ticket() {
        return sealed.ticket();
    }

    SealedTicket sealed() {
        return sealed;
    }

    int index() {
        return index;
    }

    /** Where what it holds is kept. */
    SessionKv kv() {
        return kv;
    }

    /**
     * What it holds is in the cache from here on, if it was not; all of it or, without room,
     * nothing.
     */
    void wake() {
        if (!kv.restore(held)) {
            truncate(0);
        }
    }

    Sampling sampling() {
        return sampling;
    }

    RouteStage self() {
        return ticket().stages().get(index);
    }

    @Nullable RouteStage upstream() {
        return index == 0 ? null : ticket().stages().get(index - 1);
    }

    @Nullable RouteStage downstream() {
        int next = index + 1;
        return next == ticket().stages().size() ? null : ticket().stages().get(next);
    }

    /** Whether a worker's loss ends the session here. */
    boolean needs(String workerId) {
        return LostPeers.matters(ticket(), index, workerId);
    }

    @Nullable HeadGeneration generation() {
        return generation;
    }

    @Nullable BoundaryLog log() {
        return log;
    }

    int held() {
        return held;
    }

    /** Those of the positions it holds that are no guesses. */
    int sure() {
        return Math.min(held, drafts.first());
    }

    int end() {
        return end;
    }

    int waitingRows() {
        return end - held;
    }

    /** Whether all that waits is one row whose token is wanted, and drafts behind it. */
    boolean decodes() {
        return end > held
                && waiting.first().wantToken()
                && end - held == 1 + waiting.first().drafts();
    }

    /** Whether drafts were computed last: what comes next may take their place. */
    boolean drafted() {
        return drafts.tokens().length > 0;
    }

    /** The guesses at the end of what is here, computed or not. */
    UnverifiedDrafts drafts() {
        return waiting.isEmpty() ? drafts : waiting.drafts();
    }

    /**
     * Forgets what waits, and the drafts that were computed last: which of them came true, this
     * stage would have learnt from the next frame, and that may never come.
     */
    private void dropDrafts() {
        dropWaiting(held);
        truncate(sure());
        drafts = UnverifiedDrafts.NONE;
    }

    void touch(long nowNanos) {
        activeNanos = nowNanos;
    }

    long activeNanos() {
        return activeNanos;
    }

    int asked() {
        return asked;
    }

    long askedNanos() {
        return askedNanos;
    }

    void ask(int position, long nowNanos) {
        asked = position;
        askedNanos = nowNanos;
    }

    /** Takes a frame in place of all from its first position on; false if some lack before it. */
    boolean accept(Frame frame, long arrivedNanos) {
        truncate(frame.firstPosition());
        if (end < frame.firstPosition()) {
            return false;
        }
        asked = FrameRules.NOTHING_ASKED;
        drafts = UnverifiedDrafts.NONE;
        waiting.add(frame, arrivedNanos);
        end = frame.endPosition();
        return true;
    }

    /** Forgets all from {@code position} on, and more if the stage cannot go back just there. */
    void truncate(int position) {
        dropWaiting(position);
        if (position < held) {
            held = kv.truncate(position);
            end = held;
            if (log != null) {
                log.truncate(held);
                behind.truncate(held);
            }
        }
    }

    /**
     * Puts up to {@code most} rows of the first frame that waits into a batch; there is one. The
     * frames behind it wait for the next batch: a prompt's chunks are to follow each other through
     * the ring, not to travel as one.
     */
    BatchSlice fill(BatchInput rows, int width, int most) {
        int row = rows.count();
        long arrived = waiting.firstArrivedNanos();
        Frame frame = waiting.first();
        if (frame.drafts() > 0 && frame.endPosition() - held > most) {
            dropWaiting(frame.sureEnd()); // guesses are not worth a batch of their own
            frame = waiting.first();
        }
        int from = held - frame.firstPosition();
        int count = Math.min(frame.tokens().length - from, most);
        boolean last = from + count == frame.tokens().length;
        boolean want = last && frame.wantToken() && held < frame.sureEnd();
        int guessed = want ? frame.drafts() : 0;
        copy(frame, from, count, want ? guessed + 1 : 0, rows, width);
        if (last) {
            waiting.removeFirst();
        }
        int[] filled = Arrays.copyOfRange(rows.token, row, rows.count());
        return new BatchSlice(
                this,
                row,
                held,
                filled,
                want,
                guessed,
                from == 0 ? frame.cameTrue() : new int[0],
                arrived,
                frame.computedMicros());
    }

    /** On an earlier route positions up to {@code position} were computed, here or elsewhere. */
    void reached(int position) {
        reached = Math.max(reached, position);
    }

    /**
     * The batch with this slice is computed.
     *
     * @return how many of its rows were computed for the session before, here or elsewhere
     */
    int computed(BatchSlice slice) {
        int again = Math.clamp((long) reached - slice.firstPosition(), 0, slice.count());
        reached(slice.endPosition() - slice.drafts()); // who guesses wrong computes nothing again
        held = slice.endPosition();
        drafts = UnverifiedDrafts.last(slice.drafts(), slice.tokens(), held);
        if (downstream() == null) {
            tokens.remember(slice, ticket().maxPositions());
        }
        return again;
    }

    /** Chooses the token at {@code position}, which follows what {@code row} holds. Tail only. */
    int sample(int row, int position) throws StageException {
        return tokens.sample(row, position, sampling);
    }

    /** How likely the chosen token and others were, as far as the session asks for it. */
    List<TokenLogprob> chances(int row, int chosen) {
        return tokens.chances(row, chosen, sampling);
    }

    /** Whether the hidden state is told that a token was chosen from. */
    boolean wantsEmbedding() {
        return sampling.embedding();
    }

    /** Gives everything back but the sequence's id. */
    void close() {
        arrival = null;
        dropWaiting(0);
        held = 0;
        end = 0;
        kv.close();
        tokens.closeSampler();
        if (log != null) {
            log.close();
        }
    }

    /**
     * @param wanted behind how many of the last rows a token may be chosen
     */
    private void copy(Frame frame, int from, int count, int wanted, BatchInput rows, int width) {
        int row = rows.count();
        for (int i = 0; i < count; i++) {
            int position = frame.firstPosition() + from + i;
            rows.add(frame.tokens()[from + i], position, kv.sequence(), i >= count - wanted);
        }
        if (wanted > 0 && sampling.embedding()) {
            rows.wantNormed();
        }
        if (index > 0) {
            FrameTensors.read(frame, from, count, width, rows.hidden, row);
        }
    }

    private void dropWaiting(int position) {
        end = waiting.drop(position, held);
    }
}
