package coop.sahkar.worker.engine.batch;

import coop.sahkar.proto.ComputeFaults;
import coop.sahkar.proto.Problem;
import coop.sahkar.worker.engine.session.BatchSlice;
import coop.sahkar.worker.engine.session.StageSession;
import coop.sahkar.worker.stage.Stage;
import coop.sahkar.worker.stage.StageException;
import coop.sahkar.worker.stage.StageMessage.Frame;
import coop.sahkar.worker.stage.StageMessage.Token;
import java.lang.foreign.ValueLayout;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.IntStream;

/** Reads the last batch's outputs from the stage: hidden states or, at the tail, sampled tokens. */
public final class BatchOutputReader {
    private final Stage stage;

    public BatchOutputReader(Stage stage) {
        this.stage = stage;
    }

    /** Returns a slice's hidden states as a frame for the next stage. */
    public Frame frame(BatchSlice slice, int computeMicros) {
        return slice.toFrame(stage.hiddenStates(), stage.shape().width(), computeMicros);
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
            sampled = session.sample(row, position);
            tokens.add(
                    new Token(
                            session.id(),
                            session.epoch(),
                            position,
                            sampled,
                            session.logprobs(row, sampled),
                            session.wantsEmbedding() ? embedding(row) : List.of(),
                            slice.computedMicros(computeMicros)));
        } while (index < slice.count() && slice.tokens()[index++] == sampled);
        return tokens;
    }

    private List<Float> embedding(int row) {
        float[] state = stage.embedding(row).toArray(ValueLayout.JAVA_FLOAT);
        return IntStream.range(0, state.length).mapToObj(i -> state[i]).toList();
    }

    /** Converts a compute or sampling failure to the problem reported to the head. */
    public static Problem toProblem(BatchSlice slice, Exception cause) {
        String message =
                "Worker %s could not compute positions %d to %d: %s"
                        .formatted(
                                slice.session().self().workerId(),
                                slice.firstPosition(),
                                slice.endPosition(),
                                cause.getMessage());
        // A sampler's failure comes from the request, and another worker would repeat it.
        return cause instanceof StageException
                ? ComputeFaults.of(message)
                : Problem.of(Problem.Kind.INTERNAL, message);
    }
}
