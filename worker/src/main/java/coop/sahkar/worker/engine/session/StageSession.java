package coop.sahkar.worker.engine.session;

import coop.sahkar.proto.RouteStage;
import coop.sahkar.proto.SealedTicket;
import coop.sahkar.proto.SessionId;
import coop.sahkar.proto.Ticket;
import coop.sahkar.worker.boundarylog.BoundaryLog;
import coop.sahkar.worker.draft.MtpPolicy;
import coop.sahkar.worker.engine.session.SessionState.Cached;
import coop.sahkar.worker.engine.session.SessionState.Closed;
import coop.sahkar.worker.engine.session.SessionState.Running;
import coop.sahkar.worker.head.HeadGeneration;
import coop.sahkar.worker.head.PastTurn;
import coop.sahkar.worker.stage.BatchInput;
import coop.sahkar.worker.stage.CachedPrefix;
import coop.sahkar.worker.stage.FrameSlicer;
import coop.sahkar.worker.stage.GenerationProfile;
import coop.sahkar.worker.stage.ImageSpan;
import coop.sahkar.worker.stage.Sampling;
import coop.sahkar.worker.stage.SequencePool;
import coop.sahkar.worker.stage.Stage;
import coop.sahkar.worker.stage.StageException;
import coop.sahkar.worker.stage.StageMessage.Frame;
import coop.sahkar.worker.stage.StageMessage.Open;
import coop.sahkar.worker.stage.TailSecrets;
import coop.sahkar.worker.stage.TokenLogprob;
import java.util.Arrays;
import java.util.List;
import java.util.Set;
import java.util.TreeSet;
import org.jspecify.annotations.Nullable;

/**
 * One session in one stage: the positions in its KV cache, its queued rows, what was sent
 * downstream and what was requested from upstream. Confined to the engine's thread.
 *
 * <p>The first {@code held} positions are in the KV cache; those from {@code held} to {@code end}
 * are queued in frames. Any number of frames may be queued here or in flight downstream: progress
 * is tracked by position, and no state stands for waiting on a particular frame or token.
 *
 * <p>A session starts in {@code Running}. These are its {@linkplain SessionState states} and
 * transitions; any other transition throws {@link IllegalStateException}.
 *
 * <pre>
 * Running → Running  a newer route is opened
 *         → Cached   the generation has ended, or was preempted
 * Cached  → Running  the chat's next turn is opened, or the generation resumes
 * both    → Closed   the session is freed, expires or is evicted; this state is final
 * </pre>
 */
public final class StageSession {
    private final SessionKv kv;
    private final @Nullable BoundaryLog log;
    private final FrameQueue waiting = new FrameQueue();
    private final SessionDrafts draftTree;

    private SessionState state = new Running();

    /** The message that opened the current route. */
    private Open route;

    private final int vocabularySize;
    private TokenCipher cipher;

    /** The KV cells reserved for the session; 0 while it is cached. */
    private int reservedCells;

    /** Whether the reservation has grown since the session was admitted. */
    private boolean hasGrown;

    /** Whether the last rows that it computed on this route asked for a token. */
    private boolean pastPrompt;

    private @Nullable HeadGeneration generation;
    private @Nullable PastTurn pastTurn;
    private MtpPolicy mtp = new MtpPolicy();
    private final TokenHistory tokens;
    private int held;
    private int end;

    /** The draft tokens at the end of the KV cache, if any. */
    private UnverifiedDrafts drafts = UnverifiedDrafts.NONE;

    /** Number of positions that this stage or its predecessor has ever computed. */
    private int highWaterMark;

    private int requestedFrom = FrameRules.NO_REQUEST;
    private long requestedAtNanos;
    private long lastActiveNanos;
    private long lastRowsNanos;

    private final DownstreamState downstreamState;

    /** The lost workers that this stage depends on: at most its neighbours and the head. */
    private final Set<String> lostPeers = new TreeSet<>();

    private long firstLossNanos;

    StageSession(
            Stage stage,
            SequencePool sequences,
            @Nullable BoundaryLog log,
            Open open,
            long nowNanos) {
        this.kv = new SessionKv(stage, sequences.acquire());
        this.draftTree = new SessionDrafts(this, stage, kv, sequences);
        this.tokens = new TokenHistory(stage);
        this.log = log;
        this.route = open;
        this.vocabularySize = stage.shape().vocabularySize();
        this.cipher = cipherFor(open, vocabularySize);
        this.highWaterMark = retention().maxPositions();
        this.lastActiveNanos = nowNanos;
        this.lastRowsNanos = nowNanos;
        this.downstreamState = new DownstreamState(isRenewedRoute());
    }

    private static TokenCipher cipherFor(Open open, int vocabularySize) {
        return open.secrets() instanceof TailSecrets.TokenKey key && !isMiddle(open)
                ? TokenCipher.of(key, vocabularySize)
                : TokenCipher.NONE;
    }

    private static boolean isMiddle(Open open) {
        return open.stage() > 0 && open.stage() < open.ticket().ticket().stages().size() - 1;
    }

    /** Encrypts the token ids that a head sends, and decrypts those that a tail receives. */
    public TokenCipher cipher() {
        return cipher;
    }

    public SessionState state() {
        return state;
    }

    private void transitionTo(SessionState next) {
        if (!state.canTransitionTo(next)) {
            throw illegalInState("enter " + next.getClass().getSimpleName());
        }
        state = next;
    }

    private IllegalStateException illegalInState(String action) {
        return new IllegalStateException(
                "session %s cannot %s in state %s"
                        .formatted(id(), action, state.getClass().getSimpleName()));
    }

    /** Makes this the head's session for a generation. */
    public void attachGeneration(HeadGeneration generation) {
        detachGeneration();
        this.generation = generation;
        this.pastTurn = null;
    }

    /** Queued rows refer to a generation's images, which therefore outlive its end. */
    private void detachGeneration() {
        if (generation != null) {
            generation.images().close();
            generation = null;
        }
    }

    /** Returns the tokens of the current or most recent generation. Head only. */
    public @Nullable PastTurn pastTurn() {
        return generation == null ? pastTurn : generation.snapshotTokens();
    }

    /** Returns the epoch in which this stage's latest generation started. */
    public int turn() {
        return retention().turn();
    }

    /** Returns which positions a stage may keep, as specified when the route was opened. */
    public CachedPrefix retention() {
        return route.cachedPrefix();
    }

    public GenerationProfile profile() {
        return route.profile();
    }

    public int reservedCells() {
        return reservedCells;
    }

    void setReservation(int cells, boolean grown) {
        reservedCells = cells;
        hasGrown = grown;
    }

    boolean hasGrown() {
        return hasGrown;
    }

    /** True if the session is generating tokens, even if none of its rows is here now. */
    public boolean isPastPrompt() {
        return pastPrompt;
    }

    /**
     * Returns how many prompt rows are left; {@code Integer.MAX_VALUE} if the head has not said.
     */
    public int remainingPromptRows() {
        return profile().tokens() == 0
                ? Integer.MAX_VALUE
                : Math.max(profile().tokens(), end) - held;
    }

    /** Ends the generation and keeps the KV data as a cached prefix until {@code untilNanos}. */
    void markCached(long untilNanos) {
        transitionTo(new Cached(untilNanos));
        dropDrafts();
        tokens.closeSampler();
        pastTurn = pastTurn();
        detachGeneration();
        requestedFrom = FrameRules.NO_REQUEST;
        if (log != null) {
            log.setIdle(true);
        }
    }

    public boolean isCached() {
        return state instanceof Cached;
    }

    /** True if that epoch is older than this session's, or the same one after it has finished. */
    public boolean isStaleEpoch(int otherEpoch) {
        return isCached() ? otherEpoch <= epoch() : otherEpoch < epoch();
    }

    long cachedUntilNanos() {
        if (state instanceof Cached(long expiresAtNanos)) {
            return expiresAtNanos;
        }
        throw illegalInState("expire");
    }

    /**
     * Moves to a newer route. Keeps only the KV and log positions that the head allows, and none if
     * the route belongs to another account.
     */
    void reroute(Open open) {
        transitionTo(new Running());
        SealedTicket newer = open.ticket();
        boolean sameAccount = newer.ticket().account().equals(ticket().account());
        int kept =
                sameAccount && isLogUsableFor(open)
                        ? open.cachedPrefix().reusablePositions(turn())
                        : 0;
        if (open.cachedPrefix().turn() != turn()) {
            highWaterMark = open.cachedPrefix().maxPositions();
        }
        dropDrafts();
        tokens.closeSampler();
        route = open;
        cipher = cipherFor(open, vocabularySize);
        pastPrompt = false;
        mtp = new MtpPolicy();
        if (log != null) {
            log.setIdle(false);
            log.withholdBefore(0);
        }
        requestedFrom = FrameRules.NO_REQUEST;
        downstreamState.awaitReport();
        lostPeers.clear();
        truncate(Math.min(kept, Math.min(held, newer.ticket().maxPositions())));
    }

    /** A middle stage cannot convert the token ids in its log when encryption starts or ends. */
    private boolean isLogUsableFor(Open open) {
        return !isMiddle(open) || (route.secrets() == null) == (open.secrets() == null);
    }

    /**
     * Starts a new session from a copy of another's first positions: KV data, tokens and log.
     *
     * @param onProgress called while the log is copied
     * @return false if the stage cannot copy them; this session is then still empty
     */
    boolean copyPrefix(StageSession source, int positions, Runnable onProgress) {
        if (!(state instanceof Running) || end > 0) {
            throw illegalInState("copy a prefix");
        }
        source.draftTree.vacateTrunk();
        if (!kv.copyPrefix(source.kv, source.held, positions)) {
            return false;
        }
        held = positions;
        end = positions;
        tokens.setTokens(source.tokens(positions));
        if (log != null && source.log != null && source.isLogUsableFor(route)) {
            log.copyPrefix(source.log, positions, id(), onProgress);
            // Those token ids have the source's key. From the next epoch on, the head sends the
            // tail
            // the tokens of all kept positions instead.
            log.withholdBefore(isMiddle(route) && route.secrets() != null ? positions : 0);
        } else if (log != null) {
            log.beginAt(positions);
        }
        return true;
    }

    /** Closes a cached session whose KV data is on disk, and returns what a later stage needs. */
    UnloadedSession unload() {
        long expiresAtNanos = cachedUntilNanos();
        transitionTo(new Closed());
        if (log != null) {
            log.detach();
        }
        return new UnloadedSession(
                route,
                kv.detach(),
                log,
                held,
                tokens(held),
                pastTurn,
                lastActiveNanos,
                expiresAtNanos);
    }

    /**
     * Recreates an {@linkplain #unload unloaded} session in the cached state. Needs a free
     * sequence.
     */
    static StageSession reload(UnloadedSession saved, Stage stage, SequencePool sequences) {
        StageSession session =
                new StageSession(
                        stage, sequences, saved.log(), saved.open(), saved.lastActiveNanos());
        session.markCached(saved.expiresAtNanos());
        sequences.release(session.kv.sequence());
        session.kv.attach(saved.kv());
        session.held = saved.held();
        session.end = saved.held();
        session.markReached(saved.held());
        session.tokens.setTokens(saved.tokens());
        session.pastTurn = saved.pastTurn();
        return session;
    }

    /** Returns the first {@code positions} tokens on a tail, otherwise an empty array. */
    int[] tokens(int positions) {
        return downstream() == null ? tokens.first(positions) : new int[0];
    }

    /** True after the session's first epoch, when stages may already hold positions. */
    public boolean isRenewedRoute() {
        return epoch() > 1;
    }

    /** Returns what the downstream stage holds; meaningless on the tail. */
    public DownstreamState downstreamState() {
        return downstreamState;
    }

    /** Returns one past the last position sent downstream or, on the tail, computed. */
    public int sentEnd() {
        if (log == null) {
            return held;
        }
        return downstreamState.isResending()
                ? Math.min(downstreamState.resendFrom(), log.end())
                : log.end();
    }

    /** True if frames may be sent downstream; always true on the tail. */
    public boolean isFlowing() {
        return downstreamState.isFlowing() || downstream() == null;
    }

    /**
     * Records a break in the route; the session is kept for a while so that a repair can take it
     * over.
     *
     * @param workerId a lost worker that the session {@linkplain #dependsOn depends on}
     * @return true if the loss is new on this route
     */
    public boolean markPeerLost(String workerId, long nowNanos) {
        if (lostPeers.isEmpty()) {
            firstLossNanos = nowNanos;
        }
        return lostPeers.add(workerId);
    }

    /** True if no repair has arrived within {@code timeoutNanos} of the first loss. */
    public boolean isAbandoned(long nowNanos, long timeoutNanos) {
        return !lostPeers.isEmpty() && nowNanos - firstLossNanos > timeoutNanos;
    }

    public SessionId id() {
        return ticket().session();
    }

    public int epoch() {
        return ticket().epoch();
    }

    public Ticket ticket() {
        return sealed().ticket();
    }

    public SealedTicket sealed() {
        return route.ticket();
    }

    public int index() {
        return route.stage();
    }

    public SessionKv kv() {
        return kv;
    }

    /** Restores offloaded KV data; if it does not fit, the session restarts at position 0. */
    public void restoreKv() {
        if (!kv.restore(held)) {
            truncate(0);
        }
    }

    public Sampling sampling() {
        return route.sampling();
    }

    public RouteStage self() {
        return ticket().stages().get(index());
    }

    public @Nullable RouteStage upstream() {
        return index() == 0 ? null : ticket().stages().get(index() - 1);
    }

    public @Nullable RouteStage downstream() {
        int next = index() + 1;
        return next == ticket().stages().size() ? null : ticket().stages().get(next);
    }

    /**
     * Returns the stage that receives this session's rows and its {@code Close}: null on a tail,
     * and on a standby stage, whose next stage is opened by the head and pulls its rows.
     */
    public @Nullable RouteStage forwardsTo() {
        return profile().standby() ? null : downstream();
    }

    /** True if the worker is this stage's neighbour, the head or, for the head itself, the tail. */
    public boolean dependsOn(String workerId) {
        RouteStage farEnd = index() == 0 ? ticket().tail() : ticket().head();
        return runsOn(farEnd, workerId)
                || runsOn(upstream(), workerId)
                || runsOn(downstream(), workerId);
    }

    private static boolean runsOn(@Nullable RouteStage stage, String workerId) {
        return stage != null && stage.workerId().equals(workerId);
    }

    public @Nullable HeadGeneration generation() {
        return generation;
    }

    public @Nullable BoundaryLog log() {
        return log;
    }

    public int held() {
        return held;
    }

    /** Returns the number of held positions, excluding draft tokens. */
    int committedEnd() {
        return Math.min(held, drafts.first());
    }

    public int end() {
        return end;
    }

    /** Returns the queued rows; none while the rest of a non-causal image is yet to arrive. */
    public int waitingRows() {
        ImageSpan image = profile().images().at(held);
        return image != null && !image.tile().causal() && end < image.end() ? 0 : end - held;
    }

    /**
     * Returns the rows that are left of the chunk that the head has planned, queued or not; 0 if
     * there is no plan. Rows must be queued.
     */
    public int chunkRows() {
        Frame next = waiting.first();
        return next.chunkEnd() < next.endPosition()
                ? 0
                : Math.min(next.chunkEnd() - held, profile().rowsToBoundary(held));
    }

    /** When rows last arrived or were computed. */
    public long lastRowsNanos() {
        return lastRowsNanos;
    }

    public void markRowsComputed(long nowNanos) {
        lastRowsNanos = nowNanos;
    }

    /** True if the next row to compute belongs to an image. */
    public boolean isAtImage() {
        return profile().images().at(held) != null;
    }

    /** True if the queue holds exactly one row that requests a token, plus any draft tokens. */
    public boolean isDecoding() {
        return end > held
                && !isAtImage()
                && waiting.first().wantToken()
                && end - held == 1 + waiting.first().drafts();
    }

    /** Returns the draft tokens at the end of the session, computed or queued. */
    public UnverifiedDrafts drafts() {
        return waiting.isEmpty() ? drafts : waiting.drafts();
    }

    /**
     * Discards queued rows and computed draft tokens: only the next frame would tell which drafts
     * were accepted, and it may never arrive.
     */
    private void dropDrafts() {
        draftTree.reset();
        dropWaiting(held);
        truncate(committedEnd());
        drafts = UnverifiedDrafts.NONE;
    }

    public void touch(long nowNanos) {
        lastActiveNanos = nowNanos;
    }

    public long lastActiveNanos() {
        return lastActiveNanos;
    }

    public int requestedFrom() {
        return requestedFrom;
    }

    public long requestedAtNanos() {
        return requestedAtNanos;
    }

    public void markRequested(int position, long nowNanos) {
        requestedFrom = position;
        requestedAtNanos = nowNanos;
    }

    /**
     * Queues a frame, replacing everything from its first position on; false if that leaves a gap.
     */
    public boolean accept(Frame frame, long arrivedNanos) {
        if (!state.isActive()) {
            throw illegalInState("accept a frame");
        }
        int expected = requestedFrom == FrameRules.NO_REQUEST ? end : requestedFrom;
        if (frame.firstPosition() < expected) {
            downstreamState.onRetransmission(frame.firstPosition(), end);
        }
        truncate(frame.firstPosition());
        if (end < frame.firstPosition()) {
            return false;
        }
        requestedFrom = FrameRules.NO_REQUEST;
        drafts = UnverifiedDrafts.NONE;
        waiting.add(frame, arrivedNanos);
        lastRowsNanos = Math.max(lastRowsNanos, arrivedNanos);
        end = frame.endPosition();
        draftTree.restart();
        return true;
    }

    /** The drafts of pipelined speculation, which follow the queued rows. */
    public SessionDrafts draftTree() {
        return draftTree;
    }

    /** Records that an accepted row of the draft tree has joined the KV cache. */
    void onDraftCommitted(Frame row) {
        held = row.endPosition();
        end = held;
        markReached(held);
        if (log != null) {
            // Joining copies the row, so that the log does not retain its rejected siblings.
            log.append(FrameSlicer.join(List.of(row), epoch(), true, 0));
        }
    }

    /** Adds a draft that matched a sample to the history of the sampler. Tail only. */
    void setToken(int position, int token) {
        tokens.put(position, new int[] {token}, ticket().maxPositions());
    }

    /**
     * Discards the positions from {@code position} on, and more if the stage cannot roll back
     * exactly there.
     */
    public void truncate(int position) {
        if (position < end) {
            draftTree.release();
        }
        dropWaiting(position);
        if (position < held) {
            held = kv.truncate(position);
            end = held;
            if (log != null) {
                log.truncate(held);
                downstreamState.truncate(held);
            }
        }
    }

    /**
     * Adds up to {@code maxRows} rows of the first queued frame, which must exist, to a batch.
     * Later frames wait for the next batch, so that a prompt's chunks are pipelined through the
     * route. The rows are either text, or of one tile, which must start the batch.
     *
     * @param merge whether to take the text rows of later frames too
     */
    public BatchSlice fill(BatchInput rows, int width, int maxRows, boolean merge) {
        ImageSpan image = profile().images().at(held);
        if (image != null) {
            return fillImage(image, rows, width, maxRows);
        }
        int row = rows.count();
        long arrived = waiting.firstArrivedNanos();
        int limit = Math.min(maxRows, profile().rowsToBoundary(held));
        int position = merge ? fillLeadingChunks(rows, width, held + limit) : held;
        limit -= position - held;
        Frame frame = waiting.first();
        if (frame.drafts() > 0 && frame.endPosition() - held > limit) {
            int rowsBeforeStep = frame.confirmedEnd() - 1 - held;
            if (rowsBeforeStep > 0) {
                // The decode step follows whole: the head waits for the token after a correct
                // draft.
                limit = Math.min(limit, rowsBeforeStep);
            } else {
                dropWaiting(frame.confirmedEnd());
                frame = waiting.first();
            }
        }
        int from = position - frame.firstPosition();
        int count = Math.min(frame.tokens().length - from, limit);
        boolean last = from + count == frame.tokens().length;
        boolean wantToken = last && frame.wantToken() && held < frame.confirmedEnd();
        int draftCount = wantToken ? frame.drafts() : 0;
        copyRows(frame, from, count, wantToken ? draftCount + 1 : 0, rows, width);
        if (last) {
            waiting.removeFirst();
        }
        int[] filled = Arrays.copyOfRange(rows.token, row, rows.count());
        return new BatchSlice(
                this,
                row,
                held,
                filled,
                wantToken,
                draftCount,
                from == 0 ? frame.acceptedDrafts() : new int[0],
                arrived,
                frame.computedMicros(),
                frame.chunkEnd());
    }

    /** Adds the chunks that end before {@code maxEnd} and precede another; returns their end. */
    private int fillLeadingChunks(BatchInput rows, int width, int maxEnd) {
        int position = held;
        while (waiting.startsWithTwoChunks() && waiting.first().endPosition() < maxEnd) {
            Frame chunk = waiting.first();
            int count = chunk.endPosition() - position;
            copyRows(chunk, position - chunk.firstPosition(), count, 0, rows, width);
            waiting.removeFirst();
            position += count;
        }
        return position;
    }

    /** A non-causal tile is taken whole, even if a replay has cut it into several frames. */
    private BatchSlice fillImage(ImageSpan image, BatchInput rows, int width, int maxRows) {
        long arrived = waiting.firstArrivedNanos();
        int chunkEnd = waiting.first().chunkEnd();
        int limit =
                image.tile().causal()
                        ? Math.min(
                                Math.min(maxRows, profile().rowsToBoundary(held)),
                                waiting.first().endPosition() - held)
                        : Math.min(image.end() - held, rows.capacity());
        while (rows.count() < limit) {
            Frame frame = waiting.first();
            int from = held + rows.count() - frame.firstPosition();
            int count = Math.min(frame.tokens().length - from, limit - rows.count());
            copyRows(frame, from, count, 0, rows, width);
            if (from + count == frame.tokens().length) {
                waiting.removeFirst();
            }
        }
        rows.markImage(image);
        if (generation != null) {
            rows.setImageRows(generation.images().rows(image, held, limit));
        }
        return new BatchSlice(
                this,
                0,
                held,
                Arrays.copyOf(rows.token, limit),
                false,
                0,
                new int[0],
                arrived,
                0,
                chunkEnd);
    }

    /** Records that the positions below {@code position} have been computed, here or elsewhere. */
    void markReached(int position) {
        highWaterMark = Math.max(highWaterMark, position);
    }

    /**
     * Records that the slice has been computed.
     *
     * @return how many of its rows had been computed for this session before, here or elsewhere
     */
    public int onComputed(BatchSlice slice) {
        int recomputed = Math.clamp((long) highWaterMark - slice.firstPosition(), 0, slice.count());
        markReached(
                slice.endPosition()
                        - slice.drafts()); // replacing a rejected draft token is not recomputation
        held = slice.endPosition();
        pastPrompt = slice.wantToken();
        drafts = UnverifiedDrafts.ofLast(slice.drafts(), slice.tokens(), held);
        if (downstream() == null) {
            tokens.put(slice.firstPosition(), slice.tokens(), ticket().maxPositions());
        }
        return recomputed;
    }

    /** Samples the token at {@code position} from the logits of {@code row}. Tail only. */
    public int sample(int row, int position) throws StageException {
        return tokens.sample(row, position, sampling());
    }

    /** Returns the logprobs of the sampled token and its top alternatives, if requested. */
    public List<TokenLogprob> logprobs(int row, int position, int sampled) {
        return tokens.logprobs(row, position, sampled, sampling());
    }

    /** Tail only. */
    public MtpPolicy mtp() {
        return mtp;
    }

    /** True if the final hidden state is returned with each token. */
    public boolean wantsEmbedding() {
        return sampling().embedding();
    }

    /** Releases everything except the sequence id. */
    void close() {
        transitionTo(new Closed());
        draftTree.reset();
        dropWaiting(0);
        held = 0;
        end = 0;
        if (generation != null) {
            generation.images().close();
        }
        kv.close();
        tokens.closeSampler();
        if (log != null) {
            log.close();
        }
    }

    /**
     * Copies rows of a frame into the batch.
     *
     * @param logitRows how many of the last rows need logits
     */
    private void copyRows(
            Frame frame, int from, int count, int logitRows, BatchInput rows, int width) {
        int row = rows.count();
        for (int i = 0; i < count; i++) {
            int position = frame.firstPosition() + from + i;
            rows.add(frame.tokens()[from + i], position, kv.sequence(), i >= count - logitRows);
        }
        if (profile().wantsMtp()) {
            rows.requestMtp();
        }
        if (draftTree.hasSpeculated()) {
            rows.markDecodeStep();
        }
        if (logitRows > 0 && sampling().embedding()) {
            rows.requestEmbeddings();
        }
        if (index() > 0) {
            FrameTensors.read(frame, from, count, width, rows.hidden, row);
        }
    }

    private void dropWaiting(int position) {
        end = waiting.drop(position, held);
    }
}
