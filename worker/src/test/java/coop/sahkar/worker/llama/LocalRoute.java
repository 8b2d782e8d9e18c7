package coop.sahkar.worker.llama;

import coop.sahkar.model.gguf.GgufFile;
import coop.sahkar.model.gguf.ProgressListener;
import coop.sahkar.model.manifest.GgufManifest;
import coop.sahkar.model.manifest.ManifestBuilder;
import coop.sahkar.model.shard.ShardAssembler;
import coop.sahkar.model.shard.ShardPlan;
import coop.sahkar.model.shard.TensorSource;
import coop.sahkar.proto.HiddenCodec;
import coop.sahkar.proto.HiddenStates;
import coop.sahkar.proto.Span;
import coop.sahkar.worker.llama.binding.LlamaLibrary;
import coop.sahkar.worker.llama.binding.StageOptions;
import coop.sahkar.worker.stage.BatchInput;
import coop.sahkar.worker.stage.StageException;
import java.io.IOException;
import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.lang.foreign.ValueLayout;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;

/** The stages of a model on one thread, which pass their rows on through a codec. */
final class LocalRoute implements AutoCloseable {
    private final Arena arena = Arena.ofConfined();
    private final List<LlamaModel> shards = new ArrayList<>();
    private final List<LlamaStage> stages = new ArrayList<>();
    private final HiddenCodec codec;

    /** The caller fills it for {@link #compute}. */
    final BatchInput rows;

    /** Takes the shard files from {@link #split}. */
    LocalRoute(
            LlamaLibrary library,
            List<Path> files,
            int gpuLayers,
            StageOptions options,
            HiddenCodec codec)
            throws StageException {
        this.codec = codec;
        for (Path file : files) {
            shards.add(LlamaModel.load(library, file, gpuLayers));
        }
        int blocks = shards.stream().mapToInt(LlamaModel::blocks).sum();
        int first = 0;
        for (LlamaModel shard : shards) {
            stages.add(shard.openStage(new Span(first, first + shard.blocks()), blocks, options));
            first += shard.blocks();
        }
        rows = new BatchInput(arena, options.maxRows(), head().width());
    }

    /** Writes a model as this many shards. */
    static List<Path> split(Path model, int count, Path folder)
            throws IOException, InterruptedException {
        List<Path> files = new ArrayList<>();
        try (GgufFile file = GgufFile.open(model)) {
            GgufManifest manifest = ManifestBuilder.build(file, "real", 1, ProgressListener.NONE);
            int blocks = manifest.blockCount();
            for (int i = 0; i < count; i++) {
                files.add(Files.createTempDirectory(folder, "shard").resolve("shard.gguf"));
                Span span = new Span(i * blocks / count, (i + 1) * blocks / count);
                ShardAssembler.assemble(
                        ShardPlan.of(manifest, span, file.metadata()),
                        TensorSource.of(file),
                        files.getLast(),
                        ProgressListener.NONE);
            }
        }
        return files;
    }

    LlamaModel head() {
        return shards.getFirst();
    }

    LlamaStage tail() {
        return stages.getLast();
    }

    /** Computes the rows in one stage after the other. */
    void compute() throws StageException {
        long bytes = (long) rows.count() * head().width() * Float.BYTES;
        for (LlamaStage stage : stages.subList(0, stages.size() - 1)) {
            stage.compute(rows);
            ByteBuffer f32 =
                    ByteBuffer.wrap(
                            stage.hiddenStates().asSlice(0, bytes).toArray(ValueLayout.JAVA_BYTE));
            HiddenCodec chosen = HiddenStates.codecFor(f32, rows.count(), codec);
            rows.hidden.copyFrom(
                    MemorySegment.ofBuffer(
                            HiddenStates.toF32(HiddenStates.encode(f32, chosen), chosen)));
        }
        tail().compute(rows);
    }

    void truncate(int sequence, int position) {
        stages.forEach(stage -> stage.truncate(sequence, position));
    }

    @Override
    public void close() {
        stages.forEach(LlamaStage::close);
        shards.forEach(LlamaModel::close);
        arena.close();
    }
}
