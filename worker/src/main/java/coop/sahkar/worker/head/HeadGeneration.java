package coop.sahkar.worker.head;

import coop.sahkar.proto.ComputeFaults;
import coop.sahkar.proto.Problem;
import coop.sahkar.proto.RouteStage;
import coop.sahkar.proto.SealedTicket;
import coop.sahkar.proto.Ticket;
import coop.sahkar.worker.draft.DraftPipeline;
import coop.sahkar.worker.draft.Drafter;
import coop.sahkar.worker.prompt.TextAssembler;
import coop.sahkar.worker.stage.ImageSpan;
import coop.sahkar.worker.stage.StageException;
import coop.sahkar.worker.stage.StageMessage;
import coop.sahkar.worker.stage.StageMessage.DraftFrame;
import coop.sahkar.worker.stage.TokenLogprob;
import coop.sahkar.worker.stage.Vocabulary;
import java.util.ArrayDeque;
import java.util.Arrays;
import java.util.List;
import java.util.Queue;
import java.util.concurrent.TimeUnit;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;

/**
 * The head's state machine for one generation: which rows enter the ring next, which tokens are
 * committed, and when the generation ends. Pure: time is an argument and results go to the sink.
 *
 * <p>Three positions describe the state. {@code known} is one past the last committed token, {@code
 * fed} is one past the last token fed into the ring, and {@code acked} is the number of positions
 * that the tail has acknowledged; none exceeds {@code known}. While {@code fed < known}, chunks are
 * fed up to a bounded window ahead of {@code acked}, so that they are pipelined through the stages.
 * Once everything is fed, the generation waits for the token at {@code known}; any other token is a
 * duplicate. A token that was sent as a draft counts as fed when it is committed.
 *
 * <p>A standby generation prepares this head to replace a leaving one: it feeds the known tokens to
 * its own stage only, and finishes without a token.
 */
public final class HeadGeneration {
    /** Interval of heartbeats to the client while a generation has no other events. */
    private static final long HEARTBEAT_NANOS = TimeUnit.SECONDS.toNanos(1);

    private final Drafter drafter;
    private final PromptImages images;
    private final DraftPipeline pipeline;
    private final RouteRepair repair;
    private final RouteMonitor routeMonitor;
    private final Vocabulary vocabulary;
    private final TextAssembler assembler;
    private final GenerationSink sink;
    private final int promptLength;
    private final int deliveredEnd;
    private final StopTokens stopTokens;
    private final boolean reportsMargins;
    private final int maxTokens;

    private final boolean standby;
    private final long startedNanos;
    private final int startEpoch;
    private final int cacheTtlMillis;

    /** Committed but not yet reported to the sink. */
    private final Queue<PendingDelta> pendingDeltas = new ArrayDeque<>();

    private Ticket ticket;
    private int[] tokens;
    private int known;
    private int fed;

    /** End of the last chunk without its draft tokens; drafts accepted since then follow it. */
    private int fedWithoutDrafts;

    private int acked;

    /**
     * Positions below this were cached here at the start; downstream stages report their own gaps.
     */
    private int cachedAtStart;

    private int prefilled;
    private int reused;
    private long lastEventNanos;
    private long lastFedNanos;
    private long firstTokenNanos;
    private long lastTokenNanos;
    private boolean sawToken;

    /** The most positions that every stage has reported during a replay. */
    private int replayed;

    private int lastChunkRows;
    private int furthestFed;

    /** The most rows that were in flight at a rewind. */
    private int rewoundRows;

    private boolean leaving;
    private boolean done;
    private @Nullable GenerationEnd end;
    private boolean failed;

    /** Whether a stage may have computed wrong values, which must not be cached. */
    private boolean tainted;

    /** Whether the gateway queues the generation again if a stage has no room for it. */
    private final boolean preemptible;

    /**
     * Creates a generation.
     *
     * @param start what to generate
     * @param vocabulary identifies end-of-generation tokens
     * @param stallMillis how long no stage may have work before the generation fails
     * @param timeoutFactor multiplies the stall timeout and the route's failure detection timeouts
     */
    public HeadGeneration(
            GenerationStart start,
            Vocabulary vocabulary,
            long stallMillis,
            int timeoutFactor,
            long nowNanos) {
        this.ticket = start.ticket().ticket();
        this.drafter = start.drafter();
        this.images = start.images();
        this.pipeline = drafter.pipeline();
        this.repair = new RouteRepair(start.ticket(), timeoutFactor);
        this.routeMonitor =
                new RouteMonitor(ticket.stages().size(), stallMillis, timeoutFactor, nowNanos);
        this.vocabulary = vocabulary;
        this.assembler = start.assembler();
        this.sink = start.sink();
        this.promptLength = start.prompt().length;
        this.deliveredEnd = promptLength + start.deliveredTokens();
        this.known = promptLength + start.committed().length;
        this.stopTokens = StopTokens.of(start, vocabulary);
        this.reportsMargins = start.sampling().forced().margins();
        this.tokens = Arrays.copyOf(start.allTokens(), known + 1);
        this.maxTokens = Math.min(start.maxTokens(), ticket.maxPositions() - promptLength);

        this.standby = start.standby();
        this.startedNanos = nowNanos;
        this.startEpoch = ticket.epoch();
        this.preemptible = ticket.kv().grows();
        this.cacheTtlMillis = start.cacheTtlMillis();
        this.lastEventNanos = nowNanos;
    }

    /**
     * Replays previously committed tokens through the text assembler and sends the client what it
     * is missing. Finishes immediately if those tokens already end the generation.
     */
    public void begin() {
        if (standby) {
            return;
        }
        StringBuilder unsentText = new StringBuilder();
        boolean ended = false;
        int position = promptLength;
        for (; position < known && !ended; position++) {
            ended = stopTokens.stopsAt(position, tokens[position], assembler.phases().stopPhase());
            if (!ended) {
                unsentText.append(assembler.accept(tokens[position]));
                ended = assembler.isStopped();
            }
        }
        int[] unsentTokens = Arrays.copyOfRange(tokens, Math.min(deliveredEnd, position), position);
        int first = unsentTokens.length == 0 ? known : deliveredEnd;
        boolean atLimit = known - promptLength >= maxTokens;
        if (ended || atLimit) {
            finish(first, unsentTokens, unsentText.toString(), !ended);
        } else if (unsentTokens.length > 0 || !unsentText.isEmpty()) {
            sink.onDelta(first, unsentTokens, unsentText.toString());
        }
    }

    /**
     * Returns the next rows to feed into the ring, or null if the generation must wait.
     *
     * @param chunkRows the most rows, except for an image that must stay whole
     * @param windowRows it waits while the tail has not acknowledged this many
     * @param maxDrafts maximum draft tokens to send with the last token
     */
    public @Nullable Chunk nextChunk(int chunkRows, int windowRows, int maxDrafts, long nowNanos) {
        // The window may have shrunk, and a retransmission must get as far as the original.
        int window = fed < furthestFed ? Math.max(windowRows, rewoundRows) : windowRows;
        if (done || fed >= known || fed - Math.max(acked, cachedAtStart) >= window) {
            return null;
        }
        ImageSpan image = images.spans().at(fed);
        boolean wholeImage = image != null && !image.tile().causal();
        int first = image != null && wholeImage ? image.first() : fed;
        if (!isEncoded(first, nowNanos)) {
            return null;
        }
        int remaining = Math.min(known - first, images.spans().rowsToBoundary(first));
        int end = first + (wholeImage ? remaining : Math.min(chunkRows, remaining));
        int[] drafts = new int[0];
        if (standby) {
            drafter.discardDrafts();
        } else if (pipeline.isPreferred() && end == known) {
            drafter.discardDrafts();
            pipeline.startLine(tokens, known, nowNanos);
        } else if (known - first > 1) {
            drafter.discardDrafts();
        } else {
            int draftLimit = Math.min(maxDrafts, promptLength + maxTokens - known - 1);
            drafts = drafter.nextDrafts(tokens, known, draftLimit, this::endsDrafts, nowNanos);
            if (drafts == null) {
                return null; // wait for the pending draft tokens
            }
        }
        int[] acceptedDrafts = Arrays.copyOfRange(tokens, Math.min(fedWithoutDrafts, first), first);
        fed = end;
        lastChunkRows = end - first;
        furthestFed = Math.max(furthestFed, end);
        fedWithoutDrafts = fed;
        lastFedNanos = nowNanos;
        int[] rows = Arrays.copyOfRange(tokens, first, fed + drafts.length);
        System.arraycopy(drafts, 0, rows, fed - first, drafts.length);
        return new Chunk(first, rows, fed == known && !standby, drafts.length, acceptedDrafts);
    }

    /** One past the last position that was fed into the ring. */
    public int fed() {
        return fed;
    }

    /** The positions that every stage is known to hold. */
    public int ackedPositions() {
        return acked;
    }

    /** The committed tokens that are yet to be fed. */
    public int unfedRows() {
        return known - fed;
    }

    /** The committed tokens that were not cached at the start. */
    public int uncachedRows() {
        return known - cachedAtStart;
    }

    /** The size of the last chunk that was fed; 0 before the first. */
    public int lastChunkRows() {
        return lastChunkRows;
    }

    /** False while the row at this position waits for the vision encoder, which is no stall. */
    private boolean isEncoded(int position, long nowNanos) {
        try {
            if (images.prepare(position)) {
                return true;
            }
            routeMonitor.skipRoundTrip();
            routeMonitor.onHeadWorking(nowNanos);
        } catch (StageException e) {
            fail(
                    Problem.of(Problem.Kind.INTERNAL, String.valueOf(e.getMessage())),
                    ticket.head().workerId());
        }
        return false;
    }

    private boolean endsDrafts(int token) {
        return vocabulary.isEndOfGeneration(token) || images.isPlaceholder(token);
    }

    public PromptImages images() {
        return images;
    }

    /** Frees the encoded images among the positions that the head's stage holds. */
    public void releaseImages(int held) {
        images.releaseBefore(Math.min(held, fed));
    }

    /** Pipelined speculation; the caller sends what it produces. */
    public DraftPipeline pipeline() {
        return pipeline;
    }

    /** False if the request has disabled drafts. */
    public boolean allowsDrafts() {
        return drafter.candidates();
    }

    /** Returns the next pipelined drafts; null if there are none to send now. */
    public @Nullable DraftFrame nextDrafts(long nowNanos) {
        return pipeline.nextFrame(ticket, promptLength + maxTokens - 1, this::endsDrafts, nowNanos);
    }

    /** Continues with an ordinary row, because a stage lacks an accepted draft of this line. */
    public void onDraftsLost(int line) {
        if (pipeline.onLost(line)) {
            rewind(known - 1);
        }
    }

    /** Number of draft tokens sent. */
    public int drafts() {
        return drafter.sentTotal();
    }

    /** Number of draft tokens accepted. */
    public int draftsAccepted() {
        return drafter.acceptedTotal();
    }

    /**
     * Handles a token from the tail. Ignores it if its position is already committed or was not
     * requested.
     */
    public void onToken(StageMessage.Token sampled, long nowNanos) {
        int position = sampled.position();
        int token = sampled.token();
        if (done || position != known || !pipeline.follows(sampled.draft())) {
            return;
        }
        if (sawToken && routeMonitor.hasProgressed()) {
            // Tokens of accepted drafts arrive in bursts, so their intervals say nothing about the
            // ring.
            routeMonitor.onRoundTrip(
                    nowNanos - (pipeline.isActive() ? pipeline.lastSentNanos() : lastFedNanos),
                    nowNanos);
        } else {
            routeMonitor.onProgress(nowNanos);
        }
        lastEventNanos = nowNanos;
        replayed = 0;
        repair.onProgress();
        acked = Math.max(acked, Math.min(position, fed));
        reportPrefill(position);
        if (token < 0 || token >= vocabulary.size()) {
            String tail = ticket.tail().workerId();
            fail(
                    Problem.of(
                            Problem.Kind.PROTOCOL,
                            "Worker %s sampled token %d, which is outside the vocabulary of %d tokens."
                                    .formatted(tail, token, vocabulary.size())),
                    tail);
            return;
        }
        commit(sampled, nowNanos);
    }

    /**
     * Records that the tail holds this many positions; after a repair that may exceed {@code fed}.
     */
    public void onProgress(int position, long nowNanos) {
        if (done || position > known) {
            return;
        }
        if (position > acked || !routeMonitor.hasProgressed()) {
            routeMonitor.onProgress(nowNanos);
        }
        if (position > acked) {
            repair.onProgress();

            acked = position;
            reportPrefill(position);
        }
        if (standby && position == known) {
            finish(known, new int[0], "", true);
        }
    }

    /**
     * Feeds the tokens again from this position, because no stage can replay their hidden states.
     */
    public void rewind(int position) {
        rewoundRows = Math.max(rewoundRows, fed - Math.max(acked, cachedAtStart));
        boolean wasPipelined = pipeline.isActive();
        pipeline.endLine();
        drafter.discardDrafts();
        fed = Math.min(fed, wasPipelined ? Math.min(position, known - 1) : position);
        fedWithoutDrafts = fed;
        cachedAtStart = Math.min(cachedAtStart, position);
        reused = Math.min(reused, position);
    }

    public RouteRepair repair() {
        return repair;
    }

    public RouteMonitor routeMonitor() {
        return routeMonitor;
    }

    /**
     * Number of positions whose rows stay unchanged on a new route: all but the last, which is fed
     * again so that the tail samples its token.
     */
    public int fixedPositions() {
        return known - 1;
    }

    /** A copy of the tokens so far, for a generation that continues from them. */
    public PastTurn snapshotTokens() {
        return new PastTurn(Arrays.copyOf(tokens, known), images.tiles());
    }

    /** How long stages may cache the session after it ends; 0 disables caching. */
    public int cacheTtlMillis() {
        return tainted ? 0 : cacheTtlMillis;
    }

    /** Starts with this many positions cached from the previous turn or from another head. */
    public void onCacheHit(int held) {
        skipHeldPositions(held);
        cachedAtStart = fed;
        reused = Math.min(fed, promptLength);
    }

    /** Skips the positions that the head's stage already holds. */
    public void skipHeldPositions(int held) {
        pipeline.endLine();
        drafter.discardDrafts();
        fed = Math.min(held, known - 1);
        fedWithoutDrafts = fed;
    }

    /**
     * Continues the generation on a new route.
     *
     * @param held positions that the head's own stage still holds
     */
    public void onRerouted(SealedTicket next, int held, long repairNanos, long nowNanos) {
        ticket = next.ticket();
        pipeline.onRerouted();

        skipHeldPositions(held);
        routeMonitor.onRerouted(ticket.stages().size(), nowNanos);
        sink.onRerouted(next, TimeUnit.NANOSECONDS.toMicros(repairNanos));
    }

    /** Notifies the client, once, that the head is about to leave. */
    public void onHeadLeaving() {
        if (!done && !leaving) {
            leaving = true;
            flushDeltas();
            sink.onHeadLeaving();
        }
    }

    /** Fails the generation because no other route was found. */
    public void giveUp(Problem problem, String workerId, boolean noSpareRoute) {
        if (noSpareRoute && !done) {
            cancel();
            tainted = mayTaintCache(problem);
            flushDeltas();
            sink.onNoSpareRoute(problem, workerId);
        } else {
            fail(problem, workerId);
        }
    }

    /**
     * Tells the client that the generation is alive, if nothing else has for a while. A replay that
     * gets further than any before counts as progress for the repair.
     */
    public void heartbeat(long nowNanos) {
        if (routeMonitor.slowestPosition() > replayed) {
            replayed = routeMonitor.slowestPosition();
            repair.onProgress();
        }
        if (!done && nowNanos - lastEventNanos >= HEARTBEAT_NANOS) {
            lastEventNanos = nowNanos;
            sink.onAlive(Math.min(standby ? acked : routeMonitor.slowestPosition(), known), known);
        }
    }

    /** Feeds unacknowledged rows again, so that a stage that lost them detects the gap. */
    public void retransmit() {
        rewind(Math.min(acked, known - 1));
    }

    /** Fails the generation and notifies the sink. */
    public void fail(Problem problem, String workerId) {
        if (!done) {
            cancel();
            tainted = mayTaintCache(problem);
            flushDeltas();
            sink.onFailed(problem, workerId);
        }
    }

    /** True if the rows of a session that ends with this problem may be wrong. */
    public static boolean mayTaintCache(Problem problem) {
        return ComputeFaults.matches(problem) || problem.kind() == Problem.Kind.PROTOCOL;
    }

    /**
     * True if this stage failure should trigger a route repair instead of failing the generation.
     */
    public boolean shouldRepair(Problem problem) {
        boolean fresh = ticket.epoch() == startEpoch && !sawToken && acked == 0;
        boolean overloaded = problem.kind() == Problem.Kind.OVERLOADED;
        // With no progress to lose, the coordinator selects another route or reports the overload.
        return problem.kind().retryable() && !(overloaded && (fresh || preemptible));
    }

    /** The epoch in which the generation started on this head. */
    public int startEpoch() {
        return startEpoch;
    }

    /** True if the generation failed or was cancelled. */
    public boolean hasFailed() {
        return failed;
    }

    /** Ends the generation without notifying the sink; a retry can reuse the computed positions. */
    public void cancel() {
        done = true;
        failed = true;
        drafter.close();
    }

    /** True if the generation has finished, failed or been cancelled. */
    public boolean isDone() {
        return done;
    }

    /** True if prefill is complete and tokens are being decoded one at a time. */
    public boolean isDecoding() {
        return !done && known - acked <= 1;
    }

    /** Fails the generation because its route has stalled. */
    public void failStalled(long stalledMillis) {
        String route =
                ticket.stages().stream()
                        .map(RouteStage::workerId)
                        .collect(Collectors.joining(" → "));
        fail(
                Problem.of(
                        Problem.Kind.WORKER_LOST,
                        "No token came through %s for %d ms. Try again: another route may be free."
                                .formatted(route, stalledMillis)),
                "");
    }

    private void commit(StageMessage.Token sampled, long nowNanos) {
        int position = sampled.position();
        int token = sampled.token();
        boolean first = !sawToken;
        sawToken = true;
        firstTokenNanos = first ? nowNanos : firstTokenNanos;
        lastTokenNanos = nowNanos;
        append(token);
        if (drafter.onToken(position, token, sampled.computedMicros(), nowNanos)
                && fed == position) {
            fed = known;
        } else if (pipeline.isActive() && pipeline.onToken(tokens, known)) {
            fed = known;
            fedWithoutDrafts = known;
        }
        if (sampled.mtp().tokens().stream()
                .allMatch(draft -> draft >= 0 && draft < vocabulary.size())) {
            drafter.onMtpDrafts(tokens, known, sampled.mtp());
        }
        if (!sampled.embedding().isEmpty()) {
            sink.onEmbedding(sampled.embedding());
        }
        int[] tokenArray = {token};
        if (stopTokens.stopsAt(position, token, assembler.phases().stopPhase())) {
            if (reportsMargins) { // a stop token has no logprobs otherwise
                flushDeltas();
                sink.onLogprobs(sampled.logprobs());
            }
            finish(position, tokenArray, "", false);
            return;
        }
        String visibleText = assembler.accept(token);
        boolean atLimit = known - promptLength >= maxTokens;
        if (assembler.isStopped() || atLimit) {
            flushDeltas();
            sink.onLogprobs(sampled.logprobs());
            finish(position, tokenArray, visibleText, !assembler.isStopped());
        } else {
            pendingDeltas.add(
                    new PendingDelta(position, tokenArray, visibleText, sampled.logprobs()));
            if (first) {
                flushDeltas(); // minimize the time to first token
            }
        }
    }

    /**
     * Reports committed tokens to the sink. Called after the next rows are sent, so that the ring
     * computes while the client is notified.
     */
    public void flushDeltas() {
        for (PendingDelta next = pendingDeltas.poll(); next != null; next = pendingDeltas.poll()) {
            sink.onLogprobs(next.logprobs);
            sink.onDelta(next.position, next.tokens, next.text);
        }
    }

    @SuppressWarnings("ArrayRecordComponent") // created here, passed to the sink, never compared
    private record PendingDelta(
            int position, int[] tokens, String text, List<TokenLogprob> logprobs) {}

    /** Ends the generation at a length limit that an external engine has reached. */
    public void finishAtLimit() {
        if (!done) {
            finish(known, new int[0], "", true);
        }
    }

    /** Returns how it has finished; null while it runs, and if it failed or was cancelled. */
    public @Nullable GenerationEnd end() {
        return end;
    }

    private void append(int token) {
        if (known == tokens.length) {
            tokens = Arrays.copyOf(tokens, known + Math.max(16, known / 2));
        }
        tokens[known++] = token;
    }

    private void finish(int position, int[] last, String visibleText, boolean lengthLimited) {
        done = true;
        drafter.close();
        flushDeltas();
        String finalText =
                standby || assembler.isStopped() ? visibleText : visibleText + assembler.finish();
        if (last.length > 0 || !finalText.isEmpty()) {
            sink.onDelta(position, last, finalText);
        }
        long firstTokenMicros =
                sawToken ? TimeUnit.NANOSECONDS.toMicros(firstTokenNanos - startedNanos) : 0;
        long decodeMicros = TimeUnit.NANOSECONDS.toMicros(lastTokenNanos - firstTokenNanos);
        end =
                new GenerationEnd(
                        lengthLimited,
                        promptLength,
                        known - promptLength,
                        firstTokenMicros,
                        decodeMicros,
                        reused,
                        drafter.sentTotal(),
                        drafter.acceptedTotal(),
                        assembler.matchedStop(),
                        assembler.phases().reasoningTokens());
        sink.onFinished(end);
    }

    private void reportPrefill(int position) {
        int positions = Math.min(position, promptLength);
        if (positions > prefilled) {
            prefilled = positions;
            sink.onPrefill(positions);
        }
    }
}
