package coop.sahkar.worker.engine;

import coop.sahkar.proto.SessionId;
import coop.sahkar.worker.engine.session.BatchSlice;
import coop.sahkar.worker.engine.session.FrameTensors;
import coop.sahkar.worker.engine.session.StageSession;
import coop.sahkar.worker.head.HeadGeneration;
import coop.sahkar.worker.stage.BatchInput;
import coop.sahkar.worker.stage.Stage;
import coop.sahkar.worker.stage.StageException;
import coop.sahkar.worker.stage.StageMessage;
import coop.sahkar.worker.stage.StageMessage.Frame;
import coop.sahkar.worker.stage.StageMessage.Frames;
import coop.sahkar.worker.stage.StageMessage.Token;
import coop.sahkar.worker.stage.StageMessage.Tokens;
import java.lang.foreign.MemorySegment;
import java.util.List;
import java.util.function.BooleanSupplier;
import org.jspecify.annotations.Nullable;

/**
 * Starts the only session's next decode step before its input arrives, since much of a stage's work
 * is the same for every token. Confined to the engine's thread.
 *
 * <p>No sequence may change while that step is suspended. So a message is taken from the mailbox
 * only if it is the awaited one and does nothing but supply that row; any other message aborts the
 * step and is processed normally.
 */
final class EarlyDecode {
    private final StageCore core;
    private final Stage stage;
    private final BatchInput rows;
    private final Mailbox mailbox;

    /** The batch formed from the row that arrived. */
    private List<BatchSlice> slices = List.of();

    /** The session, if its final token arrived during the wait. */
    private @Nullable StageSession finished;

    /**
     * Creates an instance for one engine.
     *
     * @param rows the buffer into which the core puts a batch's rows
     */
    EarlyDecode(StageCore core, Stage stage, BatchInput rows, Mailbox mailbox) {
        this.core = core;
        this.stage = stage;
        this.rows = rows;
        this.mailbox = mailbox;
    }

    /**
     * Starts the only session's next decode step and waits for its input midway.
     *
     * @param awaitMessage waits for a message; false on timeout. Not called if no step can be
     *     started
     * @return true if the row arrived and was computed
     */
    boolean tryDecode(BooleanSupplier awaitMessage) {
        List<StageSession> all = core.sessions();
        if (!stage.supportsEarlyStart() || all.size() != 1 || !isEligible(all.getFirst())) {
            return false;
        }
        StageSession session = all.getFirst();
        try {
            return stage.computeEarly(
                    session.kv().sequence(),
                    row -> awaitMessage.getAsBoolean() && tryTakeRow(session, row),
                    nanos -> core.executor().onComputed(slices, nanos));
        } catch (StageException e) {
            core.executor().failBatch(slices, e);
            return true;
        } finally {
            slices = List.of();
            endIfFinished();
        }
    }

    private void endIfFinished() {
        StageSession session = finished;
        finished = null;
        if (session != null) {
            core.feed(session, session.lastActiveNanos());
        }
    }

    /** A stage that is both head and tail has nothing to wait for. */
    private static boolean isEligible(StageSession session) {
        return (session.upstream() != null || session.downstream() != null)
                && session.waitingRows() == 0
                && !session.hasComputedDrafts()
                && !session.kv().isOffloaded()
                && session.outgoingTransfer() == null
                && session.incomingTransfer() == null
                && session.held() < session.ticket().maxPositions()
                && !session.wantsEmbedding();
    }

    /** Takes the pending message if it is exactly the session's next row. */
    private boolean tryTakeRow(StageSession session, BatchInput row) {
        if (!(mailbox.peekIfOnly()
                        instanceof EngineEvent.FromPeer(StageMessage message, long arrivedNanos))
                || !message.isSingleToken()) {
            return false;
        }
        return switch (message) {
            case Frames(List<Frame> frames) when isNext(session, frames.getFirst()) -> {
                core.accept(consume(message), arrivedNanos);
                yield pickRow(session, row);
            }
            case Tokens(List<Token> tokens) when isNext(session, tokens.getFirst()) -> {
                var _ = consume(message);
                yield commitToken(session, tokens.getFirst(), arrivedNanos)
                        && pickRow(session, row);
            }
            default -> false;
        };
    }

    private StageMessage consume(StageMessage message) {
        var _ = mailbox.takeFirst();
        return message;
    }

    private boolean isNext(StageSession session, Frame frame) {
        return session.upstream() != null
                && belongsTo(session, frame.session(), frame.epoch())
                && frame.firstPosition() == session.end()
                && frame.wantToken()
                && FrameTensors.validate(frame, stage.shape(), session) == null;
    }

    private static boolean isNext(StageSession session, Token token) {
        HeadGeneration generation = session.generation();
        return generation != null
                && belongsTo(session, token.session(), token.epoch())
                && generation.awaits(token);
    }

    private static boolean belongsTo(StageSession session, SessionId id, int epoch) {
        return session.id().equals(id) && session.epoch() == epoch;
    }

    /**
     * Passes the token to the head's generation; false if it was the last, and the session ends
     * later.
     */
    private boolean commitToken(StageSession session, Token token, long arrivedNanos) {
        core.deliverToken(session, token);
        HeadGeneration generation = session.generation();
        if (generation == null || generation.isDone()) {
            finished = session;
            return false;
        }
        core.feed(session, arrivedNanos);
        return true;
    }

    private boolean pickRow(StageSession session, BatchInput row) {
        if (session.waitingRows() != 1 || row.position[0] != session.held()) {
            return false; // computed on the normal path
        }
        slices = core.executor().pick();
        row.token[0] = rows.token[0];
        MemorySegment.copy(rows.hidden, 0, row.hidden, 0, row.hidden.byteSize());
        return true;
    }
}
