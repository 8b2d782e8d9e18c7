package coop.sahkar.worker.engine.batch;

import coop.sahkar.proto.ComputeFaults;
import coop.sahkar.proto.HiddenCodec;
import coop.sahkar.proto.Problem;
import coop.sahkar.proto.grammar.GrammarException;
import coop.sahkar.worker.draft.MtpPolicy;
import coop.sahkar.worker.engine.session.BatchSlice;
import coop.sahkar.worker.engine.session.StageSession;
import coop.sahkar.worker.stage.MtpDrafts;
import coop.sahkar.worker.stage.Stage;
import coop.sahkar.worker.stage.StageException;
import coop.sahkar.worker.stage.StageMessage.Draft;
import coop.sahkar.worker.stage.StageMessage.Frame;
import coop.sahkar.worker.stage.StageMessage.Token;
import java.lang.foreign.ValueLayout;
import java.util.ArrayList;
import java.util.List;
import java.util.function.IntSupplier;
import java.util.function.LongSupplier;
import java.util.stream.IntStream;

/** Reads the last batch's outputs from the stage: hidden states or, at the tail, sampled tokens. */
public final class BatchOutputReader {
    private final Stage stage;

    private final LongSupplier nanoClock;
    private final IntSupplier sessions;

    /** The row of the last sample. */
    private int sampledRow;

    /**
     * Creates a reader.
     *
     * @param sessions counts the stage's running sessions
     */
    public BatchOutputReader(Stage stage, LongSupplier nanoClock, IntSupplier sessions) {
        this.stage = stage;
        this.nanoClock = nanoClock;
        this.sessions = sessions;
    }

    /**
     * Returns a slice's hidden states as frames in the link's codec, so that the boundary log keeps
     * the bits that the next stage receives.
     */
    public List<Frame> frames(BatchSlice slice, HiddenCodec codec, int computeMicros) {
        return slice.toFrames(stage.hiddenStates(), stage.shape().width(), codec, computeMicros);
    }

    /**
     * Samples the token after the last committed one, and continues while draft tokens are
     * accepted.
     */
    public List<Token> sampleTokens(BatchSlice slice, int computeMicros) throws StageException {
        StageSession session = slice.session();
        List<Token> tokens = new ArrayList<>(1 + slice.drafts());
        int index = slice.count() - slice.drafts();
        int sampled;
        do {
            int row = slice.row() + index - 1;
            int position = slice.firstPosition() + index;
            tokens.add(
                    sample(
                            session,
                            row,
                            position,
                            slice.computedMicros(computeMicros),
                            Draft.NONE));
            sampled = tokens.getLast().token();
        } while (index < slice.count() && slice.tokens()[index++] == sampled);
        return withMtp(session, tokens);
    }

    /** Samples along the part of a session's draft tree that the last batch has computed. */
    public List<Token> sampleDrafts(StageSession session) throws StageException {
        return withMtp(
                session,
                session.draftTree()
                        .followSamples((row, position, draft) ->
                                sample(session, row, position, 0, draft)));
    }

    /**
     * Adds the drafts of the multi-token prediction block to the last of the tokens just sampled,
     * if that pays.
     */
    private List<Token> withMtp(StageSession session, List<Token> tokens) {
        if (tokens.isEmpty() || !session.profile().wantsMtp() || !stage.hasMtp()) {
            return tokens;
        }
        MtpPolicy policy = session.mtp();
        long startNanos = nanoClock.getAsLong();
        for (int i = 0; i < tokens.size(); i++) {
            Token token = tokens.get(i);
            policy.onSampled(
                    token.position(),
                    token.token(),
                    i > 0 || token.draft() != Draft.NONE,
                    startNanos);
        }
        int depth = policy.depth(sessions.getAsInt());
        if (depth > 0) {
            Token last = tokens.getLast();
            MtpDrafts drafts = stage.predict(sampledRow, last.token(), depth);
            policy.onPredicted(last.position(), drafts, nanoClock.getAsLong() - startNanos);
            tokens.set(tokens.size() - 1, last.withMtp(drafts));
        }
        return tokens;
    }

    private Token sample(StageSession session, int row, int position, int computedMicros, int draft)
            throws StageException {
        int token = session.sample(row, position);
        sampledRow = row;
        return new Token(
                session.id(),
                session.epoch(),
                position,
                token,
                session.logprobs(row, position, token),
                session.wantsEmbedding() ? embedding(row) : List.of(),
                computedMicros,
                draft,
                MtpDrafts.NONE);
    }

    private List<Float> embedding(int row) {
        float[] state = stage.embedding(row).toArray(ValueLayout.JAVA_FLOAT);
        return IntStream.range(0, state.length).mapToObj(i -> state[i]).toList();
    }

    /** Converts a compute or sampling failure to the problem reported to the head. */
    public static Problem toProblem(StageSession session, int first, int end, Exception cause) {
        if (cause instanceof GrammarException) {
            return Problem.inField("response_format", "The grammar " + cause.getMessage() + ".");
        }
        String message =
                "Worker %s could not compute positions %d to %d: %s"
                        .formatted(session.self().workerId(), first, end, cause.getMessage());
        // A sampler's failure comes from the request, and another worker would repeat it.
        return cause instanceof StageException
                ? ComputeFaults.of(message)
                : Problem.of(Problem.Kind.INTERNAL, message);
    }
}
