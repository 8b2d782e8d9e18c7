package coop.sahkar.worker.llama;

import static java.lang.foreign.ValueLayout.JAVA_FLOAT;

import coop.sahkar.model.gguf.EncoderArchitectures;
import coop.sahkar.model.gguf.GgufFile;
import coop.sahkar.proto.Span;
import coop.sahkar.proto.memory.ModelFootprint;
import coop.sahkar.worker.encoder.Encoder;
import coop.sahkar.worker.encoder.EncoderTokenizer;
import coop.sahkar.worker.stage.BatchInput;
import coop.sahkar.worker.stage.StageException;
import coop.sahkar.worker.stage.StageLostException;
import coop.sahkar.worker.stage.StageShape;
import java.io.IOException;
import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.util.ArrayList;
import java.util.BitSet;
import java.util.List;
import java.util.OptionalInt;
import org.jspecify.annotations.Nullable;

/** An encoder model, computed and pooled by llama.cpp. Each input of a batch is a sequence. */
public final class LlamaEncoder implements Encoder {
    // enum llama_pooling_type
    private static final int POOLING_OF_MODEL = -1;
    private static final int POOLING_RANK = 4;

    private final Arena arena = Arena.ofConfined();
    private final LlamaModel model;
    private final ContextBindings calls;
    private final Runnable onClosed;
    private final EncoderTokenizer tokenizer;
    private final @Nullable SegmentEmbeddings segments;
    private final int outputFloats;
    private final BatchInput rows;
    private final Batch batch;
    private final MemorySegment context;

    private LlamaEncoder(LlamaModel model, GgufFile file, StageOptions assigned, Runnable onClosed)
            throws StageException {
        this.model = model;
        this.onClosed = onClosed;
        calls = model.library().contexts();
        int maxTokens =
                Math.min(
                        Math.min(model.trainedContext(), EncoderArchitectures.MAX_TOKENS),
                        assigned.kvCells());
        boolean wordPiece = model.metadata("tokenizer.ggml.model").orElse("").equals("bert");
        tokenizer = new EncoderTokenizer(model.vocabulary(), maxTokens, !wordPiece);
        boolean reranks = file.tensor(ModelFootprint.CLASSIFIER).isPresent();
        outputFloats = reranks ? 1 : model.width();
        segments =
                reranks ? SegmentEmbeddings.of(file, calls, model.width(), maxTokens, arena) : null;
        int sequences = Math.min(MAX_INPUTS, maxTokens);
        Span all = new Span(0, model.blocks());
        rows = new BatchInput(arena, maxTokens, 0);
        batch =
                new Batch(
                        new StageShape(all, all.end(), 0, 0, maxTokens, sequences, maxTokens),
                        true,
                        arena);
        StageOptions options =
                new StageOptions(
                        assigned.threads(),
                        maxTokens,
                        sequences,
                        maxTokens,
                        StageOptions.KvType.F16);
        MemorySegment callback = segments == null ? MemorySegment.NULL : segments.callback(arena);
        try {
            context =
                    model.openContext(
                            new ContextConfig(options, sequences, true, callback, model.usesGpu()),
                            OptionalInt.of(reranks ? POOLING_RANK : POOLING_OF_MODEL));
        } catch (StageException e) {
            arena.close();
            throw e;
        }
    }

    /**
     * True if the library can serve encoders. Earlier releases reserve a row of logits for every
     * token, which takes more memory than the model.
     */
    public static boolean isSupportedBy(LlamaLibrary library) {
        return library.omitsOutputHead();
    }

    /**
     * Opens an encoder, owned by the calling thread.
     *
     * @param options the threads to use; no input is longer than its KV cells
     * @param onClosed runs after the encoder is closed, and may close the model
     */
    public static LlamaEncoder open(LlamaModel model, StageOptions options, Runnable onClosed)
            throws StageException {
        if (!isSupportedBy(model.library())) {
            throw new StageException(
                    "llama.cpp %s cannot serve encoder models; use the one that comes with Sahkar"
                            .formatted(model.library().release()));
        }
        try (GgufFile file = GgufFile.open(model.file())) {
            return new LlamaEncoder(model, file, options, onClosed);
        } catch (IOException e) {
            throw new StageException(String.valueOf(e.getMessage()), e);
        }
    }

    @Override
    public EncoderTokenizer tokenizer() {
        return tokenizer;
    }

    @Override
    public List<float[]> encode(List<EncoderTokenizer.Input> inputs) throws StageException {
        rows.clear();
        BitSet secondSegments = new BitSet();
        for (int sequence = 0; sequence < inputs.size(); sequence++) {
            EncoderTokenizer.Input input = inputs.get(sequence);
            for (int position = 0; position < input.tokens().length; position++) {
                int row = rows.add(input.tokens()[position], position, sequence, true);
                secondSegments.set(row, position >= input.secondSegment());
            }
        }
        if (segments != null) {
            segments.expect(secondSegments);
        }
        int code = calls.decode(context, batch.fill(rows));
        if (code != 0 && model.usesGpu()) {
            model.library().markGpuFailed();
            throw new StageLostException("the GPU failed to encode a batch (code " + code + ")");
        }
        List<float[]> outputs = new ArrayList<>();
        for (int sequence = 0; sequence < inputs.size(); sequence++) {
            MemorySegment pooled = calls.pooledOutput(context, sequence);
            if (code != 0
                    || pooled.address() == 0
                    || (segments != null && !segments.wasApplied())) {
                throw new StageException(
                        "llama.cpp %s could not encode a batch (code %d); see its log for the reason"
                                .formatted(model.library().release(), code));
            }
            outputs.add(pooled.reinterpret((long) outputFloats * Float.BYTES).toArray(JAVA_FLOAT));
        }
        return outputs;
    }

    @Override
    public void close() {
        calls.free(context);
        arena.close();
        model.onContextClosed();
        onClosed.run();
    }
}
