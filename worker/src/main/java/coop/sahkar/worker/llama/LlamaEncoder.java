package coop.sahkar.worker.llama;

import static java.lang.foreign.ValueLayout.JAVA_FLOAT;

import coop.sahkar.model.architecture.CausalReranker;
import coop.sahkar.model.architecture.Encoders;
import coop.sahkar.model.gguf.GgufFile;
import coop.sahkar.proto.ShardBuffers;
import coop.sahkar.proto.Span;
import coop.sahkar.proto.memory.ModelFootprint;
import coop.sahkar.worker.encoder.Encoder;
import coop.sahkar.worker.encoder.EncoderTokenizer;
import coop.sahkar.worker.encoder.RerankTemplate;
import coop.sahkar.worker.llama.binding.ContextBindings;
import coop.sahkar.worker.llama.binding.ContextConfig;
import coop.sahkar.worker.llama.binding.LlamaLibrary;
import coop.sahkar.worker.llama.binding.ModelBindings;
import coop.sahkar.worker.llama.binding.StageOptions;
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

/**
 * An encoder model, computed and pooled by llama.cpp. Each input of a batch is a sequence. A {@link
 * CausalReranker} reads one input at a time instead, in chunks, which keeps its buffers small.
 */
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
    private final boolean causal;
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
                Math.min(Math.min(model.trainedContext(), Encoders.MAX_TOKENS), assigned.kvCells());
        boolean wordPiece = model.metadata("tokenizer.ggml.model").orElse("").equals("bert");
        causal = CausalReranker.matches(file.metadata());
        tokenizer =
                new EncoderTokenizer(
                        model.vocabulary(),
                        maxTokens,
                        !wordPiece,
                        wordPiece && stripsAccents(model),
                        causal ? template(model, file) : null);
        boolean reranks = file.tensor(ModelFootprint.CLASSIFIER).isPresent();
        outputFloats = causal ? 2 : reranks ? 1 : model.width();
        segments =
                reranks ? SegmentEmbeddings.of(file, calls, model.width(), maxTokens, arena) : null;
        int sequences = causal ? 1 : Math.min(MAX_INPUTS, maxTokens);
        int maxRows = causal ? Math.min(ShardBuffers.MAX_ROWS, maxTokens) : maxTokens;
        Span all = new Span(0, model.blocks());
        rows = new BatchInput(arena, maxRows, 0);
        batch =
                new Batch(
                        new StageShape(all, all.end(), 0, 0, maxTokens, sequences, maxRows),
                        true,
                        arena);
        StageOptions options =
                new StageOptions(
                        assigned.threads(), maxTokens, sequences, maxRows, StageOptions.KvType.F16);
        MemorySegment callback = segments == null ? MemorySegment.NULL : segments.pointer(arena);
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

    /** By default, an uncased vocabulary has no accents either. */
    private static boolean stripsAccents(LlamaModel model) {
        return model.metadata(ModelBindings.STRIP_ACCENTS_KEY)
                .or(() -> model.metadata("tokenizer.ggml.normalizer.lowercase"))
                .map(Boolean::parseBoolean)
                .orElse(true);
    }

    private static RerankTemplate template(LlamaModel model, GgufFile file) {
        List<String> parts = CausalReranker.templateParts(file.metadata());
        return new RerankTemplate(model.vocabulary(), parts.get(0), parts.get(1), parts.get(2));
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
        List<float[]> outputs = new ArrayList<>();
        if (causal) {
            for (EncoderTokenizer.Input input : inputs) {
                outputs.add(new float[] {logit(input.tokens())});
            }
            return outputs;
        }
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
        decode();
        for (int sequence = 0; sequence < inputs.size(); sequence++) {
            outputs.add(pooled(sequence));
        }
        return outputs;
    }

    /** Returns the log-odds of "yes" against "no" after a causal reranker's prompt. */
    private float logit(int[] tokens) throws StageException {
        model.library().abi().truncate(context, 0, 0);
        for (int first = 0; first < tokens.length; first += ShardBuffers.MAX_ROWS) {
            rows.clear();
            int end = Math.min(first + ShardBuffers.MAX_ROWS, tokens.length);
            for (int position = first; position < end; position++) {
                rows.add(tokens[position], position, 0, true);
            }
            decode();
        }
        float[] probabilities = pooled(0);
        double yes = Math.max(probabilities[0], Float.MIN_VALUE);
        return (float) Math.log(yes / Math.max(probabilities[1], Float.MIN_VALUE));
    }

    private void decode() throws StageException {
        int code = model.decode(context, batch.fill(rows));
        if (code != 0 && model.usesGpu()) {
            model.library().markGpuFailed();
            throw new StageLostException("the GPU failed to encode a batch (code " + code + ")");
        }
        if (code != 0 || (segments != null && !segments.wasApplied())) {
            throw failure(code);
        }
    }

    private float[] pooled(int sequence) throws StageException {
        MemorySegment pooled = calls.pooledOutput(context, sequence);
        if (pooled.address() == 0) {
            throw failure(0);
        }
        return pooled.reinterpret((long) outputFloats * Float.BYTES).toArray(JAVA_FLOAT);
    }

    private StageException failure(int code) {
        return new StageException(
                "llama.cpp %s could not encode a batch (code %d); see its log for the reason"
                        .formatted(model.library().release(), code));
    }

    @Override
    public void close() {
        calls.free(context);
        arena.close();
        model.onContextClosed();
        onClosed.run();
    }
}
