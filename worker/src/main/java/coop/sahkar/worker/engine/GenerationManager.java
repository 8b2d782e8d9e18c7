package coop.sahkar.worker.engine;

import coop.sahkar.proto.HiddenCodec;
import coop.sahkar.proto.Problem;
import coop.sahkar.proto.Ticket;
import coop.sahkar.worker.engine.batch.BatchPolicy;
import coop.sahkar.worker.engine.session.Admission;
import coop.sahkar.worker.engine.session.StageSession;
import coop.sahkar.worker.head.CheckpointPlan;
import coop.sahkar.worker.head.Chunk;
import coop.sahkar.worker.head.GenerationStart;
import coop.sahkar.worker.head.HeadGeneration;
import coop.sahkar.worker.head.PastTurn;
import coop.sahkar.worker.stage.CachedPrefix;
import coop.sahkar.worker.stage.EngineLimits;
import coop.sahkar.worker.stage.GenerationProfile;
import coop.sahkar.worker.stage.LoadedStage;
import coop.sahkar.worker.stage.SharedPrefix;
import coop.sahkar.worker.stage.StageMessage.Frame;
import coop.sahkar.worker.stage.StageMessage.Open;
import coop.sahkar.worker.stage.StageShape;
import coop.sahkar.worker.stage.Vocabulary;
import java.nio.ByteBuffer;
import java.util.ArrayDeque;
import java.util.Arrays;
import java.util.List;
import java.util.Queue;
import java.util.function.Consumer;
import java.util.stream.IntStream;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Connects the engine to a head's generations: validates and creates them, and keeps an exception
 * in one generation's sink from affecting the others.
 */
final class GenerationManager {
    private static final Logger LOG = LoggerFactory.getLogger(GenerationManager.class);

    private static final ByteBuffer NO_HIDDEN = ByteBuffer.allocate(0).asReadOnlyBuffer();

    private final @Nullable Vocabulary vocabulary;
    private final boolean needsCheckpoints;
    private final BatchPolicy policy;
    private final EngineLimits limits;

    /** Bounded by the open sessions, each of which has one round trip's tokens pending. */
    private final Queue<StageSession> pendingEmits = new ArrayDeque<>();

    GenerationManager(LoadedStage loaded, BatchPolicy policy, EngineLimits limits) {
        this.vocabulary = loaded.vocabulary();
        this.needsCheckpoints = loaded.stage().needsCheckpoints();
        this.policy = policy;
        this.limits = limits;
    }

    /** Returns why a generation cannot start; null if it is valid. */
    @Nullable Problem validate(GenerationStart start, StageShape shape) {
        Ticket ticket = start.ticket().ticket();
        if (vocabulary == null || !Admission.serves(ticket, 0, shape)) {
            return Problem.of(
                    Problem.Kind.PROTOCOL,
                    "The route starts with layers %s of %d; this worker holds %s of %d."
                            .formatted(
                                    ticket.head().span(),
                                    ticket.blockCount(),
                                    shape.span(),
                                    shape.blockCount()));
        }
        if (start.prompt().length == 0 || start.maxTokens() < 1) {
            return Problem.of(
                    Problem.Kind.INVALID_REQUEST,
                    "A generation needs at least one prompt token and one token to generate.");
        }
        int length = start.prompt().length + start.committed().length;
        if (start.prompt().length >= ticket.maxPositions() || length > ticket.maxPositions()) {
            return Problem.of(
                    Problem.Kind.CONTEXT_LENGTH_EXCEEDED,
                    "The prompt has %d tokens; prompt and completion together may have %d."
                            .formatted(start.prompt().length, ticket.maxPositions()));
        }
        int size = vocabulary.size();
        if (IntStream.concat(Arrays.stream(start.prompt()), Arrays.stream(start.committed()))
                .anyMatch(token -> token < 0 || token >= size)) {
            return Problem.of(
                    Problem.Kind.INVALID_REQUEST,
                    "A token id is outside the vocabulary of %d tokens.".formatted(size));
        }
        return null;
    }

    /**
     * Creates a generation that has passed {@link #validate}.
     *
     * @param held positions already in the head's KV cache
     */
    HeadGeneration createGeneration(GenerationStart start, int held, long nowNanos) {
        if (vocabulary == null) {
            throw new IllegalStateException("cannot generate on a stage without a vocabulary");
        }

        HeadGeneration generation =
                new HeadGeneration(
                        start, vocabulary, limits.stallMillis(), limits.timeoutFactor(), nowNanos);

        generation.onCacheHit(held);
        return generation;
    }

    /** Returns a problem unless the ticket's epoch is newer than that of the existing session. */
    @Nullable Problem checkNewerEpoch(StageSession existing, Ticket ticket) {
        return ticket.epoch() > existing.epoch()
                ? null
                : Problem.of(
                        Problem.Kind.PROTOCOL,
                        "Session %s already runs here on route %d."
                                .formatted(ticket.session(), existing.epoch()));
    }

    /**
     * Resumes after the tokens generated here, if the same turn continued after its client was
     * lost.
     */
    static GenerationStart resumeIfSameTurn(
            GenerationStart start, @Nullable StageSession existing) {
        PastTurn past =
                existing == null || existing.turn() != start.turn() ? null : existing.pastTurn();
        return past == null ? start : start.resumeFrom(past);
    }

    /**
     * Builds the message that opens a generation's route, including which cached positions stages
     * may keep. On takeover from another head, all positions but the last are kept unless this head
     * sees a mismatch. On a chat's next turn, only the prefix that this head sees to match is kept.
     *
     * @param sharedPrefix the prefix shared with another session; null for none
     */
    Open createOpen(
            GenerationStart start,
            @Nullable StageSession existing,
            @Nullable SharedPrefix sharedPrefix) {
        int turn = start.turn();
        int maxKept = start.prompt().length + start.committed().length - 1;
        boolean isTurnStart = start.ticket().ticket().epoch() == turn;
        PastTurn previous = existing == null ? null : existing.pastTurn();
        CachedPrefix retention =
                new CachedPrefix(turn, isTurnStart ? 0 : maxKept, 0, 0, sharedPrefix);
        if (existing != null && previous != null) {
            int common = Math.min(maxKept, previous.commonPrefixLength(start));
            CachedPrefix last = existing.retention();
            // A standby head is behind the other stages, which is no mismatch.
            boolean behind = existing.profile().standby() && common == previous.tokens().length;
            retention =
                    existing.turn() == turn
                            ? new CachedPrefix(
                                    turn,
                                    behind ? maxKept : common,
                                    last.priorTurn(),
                                    Math.min(common, last.priorPositions()))
                            : new CachedPrefix(
                                    turn, retention.positions(), existing.turn(), common);
        }
        int[] tokens = start.allTokens();
        boolean hasCheckpoints = needsCheckpoints && start.cacheTtlMillis() > 0;
        GenerationProfile profile =
                new GenerationProfile(
                        tokens.length,
                        start.cacheTtlMillis(),
                        start.sampling().embedding() || start.standby(),
                        hasCheckpoints && vocabulary != null
                                ? CheckpointPlan.of(start.prompt(), vocabulary::isEndOfGeneration)
                                : List.of(),
                        start.images().spans(),
                        start.drafter().candidates() && !start.sampling().embedding(),
                        start.standby());
        return Open.atHead(start.ticket(), start.sampling(), retention, profile, tokens);
    }

    /**
     * Returns the maximum draft tokens for a session's next step. The limit is shared among
     * sessions, since drafts would delay the others.
     *
     * @param sessions number of open sessions
     */
    int maxDrafts(int sessions, StageSession session) {
        return session.wantsEmbedding() ? 0 : policy.maxDrafts() / Math.max(1, sessions);
    }

    /** Builds the frame that a generation feeds into its own stage. */
    static Frame frame(StageSession session, Chunk chunk) {
        return new Frame(
                session.id(),
                session.epoch(),
                chunk.firstPosition(),
                chunk.tokens(),
                chunk.wantToken(),
                HiddenCodec.F32,
                NO_HIDDEN,
                0,
                chunk.drafts(),
                chunk.acceptedDrafts(),
                chunk.wantToken() && chunk.tokens().length == 1 + chunk.drafts()
                        ? 0
                        : chunk.firstPosition() + chunk.tokens().length);
    }

    /** Reports to a generation's sink that it will not run. */
    static void reject(GenerationStart start, Problem problem) {
        start.discard();
        try {
            start.sink().onFailed(problem, "");
        } catch (RuntimeException e) {
            LOG.error("a generation's sink threw while being rejected", e);
        }
    }

    /** Queues a session whose generation has output for its client. */
    void scheduleEmit(StageSession session) {
        pendingEmits.add(session);
    }

    /** Lets the queued generations emit their committed tokens to their clients. */
    void emitPending() {
        for (StageSession next = pendingEmits.poll(); next != null; next = pendingEmits.poll()) {
            withGeneration(next, HeadGeneration::flushDeltas);
        }
    }

    /**
     * Applies an action to the session's generation, if any; cancels the generation if its sink
     * throws.
     */
    void withGeneration(StageSession session, Consumer<HeadGeneration> action) {
        HeadGeneration generation = session.generation();
        if (generation == null) {
            return;
        }
        try {
            action.accept(generation);
        } catch (RuntimeException e) {
            LOG.error("session {}: its sink threw; cancelling the generation", session.id(), e);
            generation.cancel();
        }
    }
}
