package coop.sahkar.worker.engine.batch;

import coop.sahkar.proto.ComputeFaults;
import coop.sahkar.proto.Problem;
import coop.sahkar.proto.RouteStage;
import coop.sahkar.worker.boundarylog.BoundaryLog;
import coop.sahkar.worker.engine.session.BatchSlice;
import coop.sahkar.worker.engine.session.Outbox;
import coop.sahkar.worker.engine.session.StageSession;
import coop.sahkar.worker.stage.Stage;
import coop.sahkar.worker.stage.StageException;
import coop.sahkar.worker.stage.StageMessage;
import coop.sahkar.worker.stage.StageMessage.Frame;
import coop.sahkar.worker.stage.StageMessage.Progress;
import coop.sahkar.worker.stage.StageMessage.Token;
import coop.sahkar.worker.stage.StageMessage.Tokens;
import java.lang.foreign.ValueLayout;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.TimeUnit;
import java.util.function.BiConsumer;
import java.util.stream.IntStream;

/**
 * Sends a batch's outputs: hidden states to the next stages and, from the tail, tokens and
 * acknowledgements to the heads.
 */
public final class BatchOutputSender {
    private final Stage stage;
    private final int width;
    private final Outbox outbox;

    public BatchOutputSender(Stage stage, Outbox outbox) {
        this.stage = stage;
        this.width = stage.shape().width();
        this.outbox = outbox;
    }

    /**
     * Sends the outputs of all slices.
     *
     * @param computeNanos the batch's compute time
     * @param onFailure receives slices whose token could not be sampled, with the cause
     * @return messages addressed to this same stage, when it is both head and tail
     */
    public List<StageMessage> send(
            List<BatchSlice> slices,
            long computeNanos,
            BiConsumer<BatchSlice, Exception> onFailure) {
        int computeMicros =
                (int) Math.min(Integer.MAX_VALUE, TimeUnit.NANOSECONDS.toMicros(computeNanos));
        List<StageMessage> local = new ArrayList<>();
        for (BatchSlice slice : slices) {
            RouteStage next = slice.session().downstream();
            BoundaryLog log = slice.session().log();
            if (next != null && log != null) {
                Frame frame =
                        outbox.encode(
                                next, slice.toFrame(stage.hiddenStates(), width, computeMicros));
                log.append(frame);
                Frame toSend = slice.session().downstreamState().toSend(frame);
                if (toSend != null) {
                    outbox.add(next, toSend);
                }
            } else {
                try {
                    sendToHead(slice, computeMicros, local);
                } catch (StageException | IllegalStateException | IllegalArgumentException e) {
                    // Bad logits or a sampling error affect only this session.
                    onFailure.accept(slice, e);
                }
            }
        }
        outbox.flush();
        return local;
    }

    private void sendToHead(BatchSlice slice, int computeMicros, List<StageMessage> local)
            throws StageException {
        StageSession session = slice.session();
        RouteStage head = session.ticket().head();
        if (slice.wantToken()) {
            List<Token> tokens = sampleTokens(slice, computeMicros);
            if (session.index() == 0) {
                local.add(new Tokens(tokens));
            } else {
                tokens.forEach(token -> outbox.add(head, token));
            }
        } else {
            Progress progress = new Progress(session.id(), session.epoch(), slice.endPosition());
            if (session.index() == 0) {
                local.add(progress);
            } else {
                outbox.send(head, progress);
            }
        }
    }

    /**
     * Samples the token after the last committed one, and continues while draft tokens are
     * accepted.
     */
    private List<Token> sampleTokens(BatchSlice slice, int computeMicros) throws StageException {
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
