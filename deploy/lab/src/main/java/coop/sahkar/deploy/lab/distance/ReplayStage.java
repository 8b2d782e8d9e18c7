package coop.sahkar.deploy.lab.distance;

import coop.sahkar.proto.Span;
import coop.sahkar.proto.memory.ModelFootprint;
import coop.sahkar.worker.stage.BatchInput;
import coop.sahkar.worker.stage.MtpDrafts;
import coop.sahkar.worker.stage.OffloadedKv;
import coop.sahkar.worker.stage.Sampling;
import coop.sahkar.worker.stage.Stage;
import coop.sahkar.worker.stage.StageShape;
import coop.sahkar.worker.stage.TokenSampler;
import coop.sahkar.worker.stage.Vocabulary;
import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.util.Collections;
import java.util.List;
import java.util.Random;
import java.util.function.IntConsumer;
import java.util.stream.IntStream;
import org.jspecify.annotations.Nullable;

/** A stage that computes nothing; as a tail it returns the tokens of a recorded text. */
final class ReplayStage implements Stage {
    /** One block of Q8. The emulated links scale the bytes to the real width. */
    static final int WIDTH = 64;

    /** Has every token, and no text. */
    static final Vocabulary VOCABULARY =
            new Vocabulary() {
                @Override
                public int size() {
                    return Integer.MAX_VALUE;
                }

                @Override
                public int[] tokenize(String text, boolean addSpecial, boolean parseSpecial) {
                    return new int[0];
                }

                @Override
                public byte[] piece(int token) {
                    return new byte[0];
                }

                @Override
                public boolean isEndOfGeneration(int token) {
                    return false;
                }
            };

    private final StageShape shape;
    private final List<RecordedText> texts;
    private final MemorySegment zeros;
    private final int[] lengths;
    private final Random random = new Random(1);
    private double mtpAcceptance;
    private IntConsumer onPredict = _ -> {};
    private int[] sampledText = {};
    private int sampledPosition;

    /**
     * Creates the stage of one layer.
     *
     * @param texts a session's seed is the index of its text
     */
    ReplayStage(int layer, int layers, int kvCells, List<RecordedText> texts) {
        this.shape =
                new StageShape(
                        new Span(layer, layer + 1),
                        layers,
                        WIDTH,
                        VOCABULARY.size(),
                        kvCells,
                        ModelFootprint.MAX_SEQUENCES,
                        ModelFootprint.GPU_ROWS);
        this.texts = texts;
        this.zeros =
                Arena.ofAuto().allocate((long) shape.maxRows() * WIDTH * Float.BYTES, Long.BYTES);
        this.lengths = new int[shape.maxSequences()];
    }

    /**
     * Gives the stage a multi-token prediction block.
     *
     * @param acceptance the probability that a draft is right, if those before it are
     * @param onPredict receives the number of drafts of each prediction
     */
    void emulateMtp(double acceptance, IntConsumer onPredict) {
        this.mtpAcceptance = acceptance;
        this.onPredict = onPredict;
    }

    @Override
    public boolean hasMtp() {
        return mtpAcceptance > 0;
    }

    @Override
    public MtpDrafts predict(int row, int token, int count) {
        onPredict.accept(count);
        List<Integer> drafts =
                IntStream.range(
                                sampledPosition + 1,
                                Math.min(sampledPosition + 1 + count, sampledText.length))
                        .mapToObj(at ->
                                sampledText[at] + (random.nextDouble() < mtpAcceptance ? 0 : 1))
                        .toList();
        return new MtpDrafts(
                drafts, Collections.nCopies(drafts.size(), (int) (100 * mtpAcceptance)));
    }

    @Override
    public StageShape shape() {
        return shape;
    }

    @Override
    public void compute(BatchInput rows) {
        for (int row = 0; row < rows.count(); row++) {
            rows.forEachSequence(row, sequence -> lengths[sequence]++);
        }
    }

    @Override
    public MemorySegment hiddenStates() {
        return zeros;
    }

    @Override
    public MemorySegment logits(int row) {
        return zeros;
    }

    @Override
    public int truncate(int sequence, int position) {
        lengths[sequence] = Math.min(lengths[sequence], position);
        return lengths[sequence];
    }

    @Override
    public boolean copyPrefix(int from, int to, int end) {
        return false;
    }

    @Override
    public void branch(int from, int to, int shared, int end) {
        lengths[to] = end;
    }

    @Override
    public @Nullable OffloadedKv offload(int sequence, long maxBytes) {
        return null;
    }

    @Override
    public boolean restore(OffloadedKv offloaded, int sequence, int positions) {
        return false;
    }

    @Override
    public TokenSampler newSampler(Sampling sampling) {
        int[] tokens = texts.get((int) sampling.seed()).tokens();
        return new TokenSampler() {
            @Override
            public int sample(MemorySegment logits, int position, int[] history) {
                sampledText = tokens;
                sampledPosition = position;
                return tokens[position];
            }

            @Override
            public void close() {}
        };
    }

    @Override
    public void close() {}
}
