package coop.sahkar.deploy.lab.simulate;

import com.google.protobuf.ByteString;
import coop.sahkar.coordinator.log.ManifestReader;
import coop.sahkar.coordinator.state.ModelManifest;
import coop.sahkar.model.gguf.Metadata;
import coop.sahkar.model.gguf.MetadataBuilder;
import coop.sahkar.proto.memory.LayerBytes;
import coop.sahkar.proto.memory.MemoryProfile;
import coop.sahkar.proto.v1.Blob;
import coop.sahkar.proto.v1.Manifest;
import coop.sahkar.proto.v1.TensorEntryMessage;
import java.util.List;
import java.util.stream.IntStream;

/** Manifests of synthetic models with realistic sizes. */
public final class SimulatedModels {
    private static final long MEGABYTE = 1_000_000;

    /** The ggml type with one byte per element. */
    private static final int GGML_TYPE_I8 = 24;

    private static final int SHA256_BYTES = 32;
    private static final ByteString CHECKSUM = ByteString.copyFrom(new byte[SHA256_BYTES]);
    private static final long HEADER_BYTES = 4096;

    /** An architecture with recurrent state. */
    static final String HYBRID = "qwen35";

    private static final int HYBRID_ONE_IN = 4;

    /** The share of a layer's weights that are experts. */
    private static final double EXPERT_SHARE = 0.97;

    private SimulatedModels() {}

    /** Generates the model with this number, with random sizes. */
    static ModelManifest random(int number, SeededRandom random) {
        int blocks = (int) random.logUniform(4, 48);
        long blockBytes = random.logUniform(20 * MEGABYTE, 160 * MEGABYTE);
        long embeddingBytes = random.logUniform(20 * MEGABYTE, 300 * MEGABYTE);
        int grain = random.happens(0.2) ? Math.min(blocks, 1 + random.below(4)) : 1;
        return of(number, blocks, blockBytes, embeddingBytes, grain, random.logUniform(1024, 8192));
    }

    /** Returns the model with this number and these sizes. */
    static ModelManifest of(
            int number, int blocks, long blockBytes, long embeddingBytes, int grain, long kvBytes) {
        return of(number, blocks, blockBytes, embeddingBytes, grain, kvBytes, 4096, 8192);
    }

    static ModelManifest of(
            int number,
            int blocks,
            long blockBytes,
            long embeddingBytes,
            int grain,
            long kvBytes,
            int width,
            int contextTokens) {
        Manifest.Builder manifest =
                header(number, blocks, grain, kvBytes, width, contextTokens)
                        .setArchitecture(kvBytes % HYBRID_ONE_IN == 0 ? HYBRID : "llama");
        long offset = addTensor(manifest, "token_embd.weight", HEADER_BYTES, embeddingBytes);
        for (int i = 0; i < blocks; i++) {
            offset = addTensor(manifest, "blk." + i + ".ffn_up.weight", offset, blockBytes);
        }
        return finish(manifest, offset);
    }

    /**
     * Returns mixtures of experts with the approximate shapes of real ones at 4 bits, smallest
     * first.
     */
    static List<WeekScenario.Model> large() {
        List<Shape> shapes =
                List.of(
                        new Shape("gpt-oss-120b", 63.4, 36, 2, 2880, 201_088, 2048, 128, 4, 1_000),
                        new Shape("qwen3-235b", 142, 94, 1, 4096, 151_936, 2048, 128, 8, 2_800),
                        new Shape("glm-4.6", 216, 92, 1, 5120, 151_552, 4096, 160, 8, 4_200),
                        new Shape("deepseek-v3", 404, 61, 1, 7168, 129_280, 1152, 256, 8, 17_000));
        return IntStream.range(0, shapes.size())
                .mapToObj(number -> mixtureOfExperts(number, shapes.get(number)))
                .toList();
    }

    /** Returns models of 20, 63 and 142 GB. */
    static List<WeekScenario.Model> ofPublicPool() {
        List<WeekScenario.Model> large = large();
        Shape small = new Shape("qwen3-30b", 20, 48, 1, 2048, 151_936, 2048, 128, 8, 700);
        return List.of(mixtureOfExperts(large.size(), small), large.get(0), large.get(1));
    }

    /** Returns the manifests of {@link #ofPublicPool}. */
    public static List<ModelManifest> publicManifests() {
        return ofPublicPool().stream().map(WeekScenario.Model::manifest).toList();
    }

    /**
     * The sizes of a large model.
     *
     * @param kvBytes per position and layer
     * @param prefillMicros per prompt token and layer, at 400 GFLOP/s and 40,000 tokens
     */
    private record Shape(
            String name,
            double gigabytes,
            int blocks,
            int grain,
            int width,
            int vocabulary,
            int kvBytes,
            int experts,
            int usedExperts,
            int prefillMicros) {}

    private static WeekScenario.Model mixtureOfExperts(int number, Shape shape) {
        Metadata metadata =
                new MetadataBuilder()
                        .text("general.architecture", "llama")
                        .u32("llama.expert_count", shape.experts())
                        .u32("llama.expert_used_count", shape.usedExperts())
                        .build();
        MemoryProfile profile =
                new MemoryProfile(
                        LayerBytes.uniform(shape.blocks(), shape.kvBytes()),
                        LayerBytes.uniform(shape.blocks(), 0),
                        true,
                        0,
                        0);
        Manifest.Builder manifest =
                header(
                                number,
                                shape.blocks(),
                                shape.grain(),
                                shape.kvBytes(),
                                shape.width(),
                                RealSize.CONTEXT_TOKENS)
                        .setName(shape.name())
                        .setArchitecture("llama")
                        .setVocabulary(shape.vocabulary())
                        .setMemory(profile.toWire())
                        .setMetadata(ByteString.copyFrom(metadata.encoded()))
                        .setMetadataCount(metadata.keys().size());
        long matrixBytes = (long) shape.width() * shape.vocabulary() * 6 / 8;
        long blockBytes = ((long) (shape.gigabytes() * 1e9) - 2 * matrixBytes) / shape.blocks();
        long expertBytes = (long) (blockBytes * EXPERT_SHARE);
        long offset = addTensor(manifest, "token_embd.weight", HEADER_BYTES, matrixBytes);
        for (int i = 0; i < shape.blocks(); i++) {
            offset =
                    addTensor(
                            manifest,
                            "blk." + i + ".attn_qkv.weight",
                            offset,
                            blockBytes - expertBytes);
            offset = addTensor(manifest, "blk." + i + ".ffn_up_exps.weight", offset, expertBytes);
        }
        offset = addTensor(manifest, "output.weight", offset, matrixBytes);
        double activeShare =
                1 - EXPERT_SHARE + EXPERT_SHARE * shape.usedExperts() / shape.experts();
        return new WeekScenario.Model(finish(manifest, offset), activeShare, shape.prefillMicros());
    }

    private static Manifest.Builder header(
            int number, int blocks, int grain, long kvBytes, int width, int contextTokens) {
        byte[] digest = new byte[SHA256_BYTES];
        digest[0] = (byte) (number >> 8);
        digest[1] = (byte) number;
        return Manifest.newBuilder()
                .setName("model-" + number)
                .setDigest(ByteString.copyFrom(digest))
                .setBlockCount(blocks)
                .setWidth(width)
                .setVocabulary(32_000)
                .setContextLength(contextTokens)
                .setQuantization("Q4_K")
                .setGrain(grain)
                .setOldestLlama("b4916")
                .setGgufVersion(3)
                .setAttentionHeads(32)
                .setKvBytesPerPositionPerBlock(kvBytes);
    }

    private static ModelManifest finish(Manifest.Builder manifest, long offset) {
        long fileBytes = addTensor(manifest, "output_norm.weight", offset, 4096);
        manifest.setFileBytes(fileBytes).setKeyValues(blob(24, HEADER_BYTES - 24));
        return ManifestReader.read(manifest.build().toByteArray());
    }

    private static long addTensor(Manifest.Builder manifest, String name, long offset, long bytes) {
        manifest.addTensors(
                TensorEntryMessage.newBuilder()
                        .setName(name)
                        .setType(GGML_TYPE_I8)
                        .addAllShape(List.of(bytes))
                        .setData(blob(offset, bytes)));
        return offset + bytes;
    }

    private static Blob blob(long offset, long bytes) {
        return Blob.newBuilder().setOffset(offset).setBytes(bytes).setSha256(CHECKSUM).build();
    }
}
