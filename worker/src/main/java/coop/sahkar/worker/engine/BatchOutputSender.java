package coop.sahkar.worker.engine;

import coop.sahkar.proto.ComputeFaults;
import coop.sahkar.proto.Problem;
import coop.sahkar.proto.RouteStage;
import coop.sahkar.worker.engine.StageMessage.Frame;
import coop.sahkar.worker.engine.StageMessage.Progress;
import coop.sahkar.worker.engine.StageMessage.Token;
import coop.sahkar.worker.engine.StageMessage.Tokens;
import java.lang.foreign.ValueLayout;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.TimeUnit;
import java.util.function.BiConsumer;
import java.util.stream.IntStream;

/**
 * Passes on what a batch made: hidden states to the next stages, and from the tail tokens and
 * acknowledgements to the heads.
 */
final class BatchOutputSender {
    private final Stage stage;
    private final int width;
    private final Outbox outbox;

    BatchOutputSender(Stage stage, Outbox outbox) {
        this.stage = stage;
        this.width = stage.shape().width();
        this.outbox = outbox;
    }

    /**
     * Sends everything.
     *
     * @param ownNanos how long the batch was computed
     * @param failed takes the slices whose token could not be chosen, and why
     * @return what is for this very stage, because it is head and tail at once
     */
    List<StageMessage> send(
            List<BatchSlice> slices, long ownNanos, BiConsumer<BatchSlice, Exception> failed) {
        int ownMicros = (int) Math.min(Integer.MAX_VALUE, TimeUnit.NANOSECONDS.toMicros(ownNanos));
        List<StageMessage> own = new ArrayList<>();
        for (BatchSlice slice : slices) {
            RouteStage next = slice.session().downstream();
            BoundaryLog log = slice.session().log();
            if (next != null && log != null) {
                Frame frame =
                        outbox.travelling(
                                next, slice.frame(stage.hiddenStates(), width, ownMicros));
                log.append(frame);
                Frame wanted = slice.session().behind().toSend(frame);
                if (wanted != null) {
                    outbox.add(next, wanted);
                }
            } else {
                try {
                    sendToHead(slice, ownMicros, own);
                } catch (StageException | IllegalStateException | IllegalArgumentException e) {
                    // Logits or sampling of this one session; the others have nothing to do with
                    // it.
                    failed.accept(slice, e);
                }
            }
        }
        outbox.flush();
        return own;
    }

    private void sendToHead(BatchSlice slice, int ownMicros, List<StageMessage> own)
            throws StageException {
        StageSession session = slice.session();
        RouteStage head = session.ticket().head();
        if (slice.wantToken()) {
            List<Token> tokens = tokens(slice, ownMicros);
            if (session.index() == 0) {
                own.add(new Tokens(tokens));
            } else {
                tokens.forEach(token -> outbox.add(head, token));
            }
        } else {
            Progress progress = new Progress(session.id(), session.epoch(), slice.endPosition());
            if (session.index() == 0) {
                own.add(progress);
            } else {
                outbox.send(head, progress);
            }
        }
    }

    /** Chooses the token behind the last that is no draft, and goes on while drafts are right. */
    private List<Token> tokens(BatchSlice slice, int ownMicros) throws StageException {
        StageSession session = slice.session();
        List<Token> tokens = new ArrayList<>(1 + slice.drafts());
        int index = slice.count() - slice.drafts();
        int chosen;
        do {
            int row = slice.row() + index - 1;
            int position = slice.firstPosition() + index;
            chosen = session.sample(row, position);
            tokens.add(
                    new Token(
                            session.id(),
                            session.epoch(),
                            position,
                            chosen,
                            session.chances(row, chosen),
                            session.wantsEmbedding() ? embedding(row) : List.of(),
                            slice.computedMicros(ownMicros)));
        } while (index < slice.count() && slice.tokens()[index++] == chosen);
        return tokens;
    }

    private List<Float> embedding(int row) {
        float[] state = stage.normed(row).toArray(ValueLayout.JAVA_FLOAT);
        return IntStream.range(0, state.length).mapToObj(i -> state[i]).toList();
    }

    /** What is told when the library refuses to compute. */
    static Problem refusal(BatchSlice slice, Exception why) {
        String message =
                "Worker %s could not compute positions %d to %d: %s"
                        .formatted(
                                slice.session().self().workerId(),
                                slice.firstPosition(),
                                slice.endPosition(),
                                why.getMessage());
        // A sampler's failure comes from the request, and another worker would repeat it.
        return why instanceof StageException
                ? ComputeFaults.of(message)
                : Problem.of(Problem.Kind.INTERNAL, message);
    }
}
