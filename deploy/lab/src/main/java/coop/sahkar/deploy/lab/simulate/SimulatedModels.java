package coop.sahkar.deploy.lab.simulate;

import com.google.protobuf.ByteString;
import coop.sahkar.coordinator.log.ManifestReader;
import coop.sahkar.coordinator.state.ModelManifest;
import coop.sahkar.proto.v1.Blob;
import coop.sahkar.proto.v1.Manifest;
import coop.sahkar.proto.v1.TensorEntryMessage;
import java.util.List;

/** Manifests of synthetic models with realistic sizes. */
final class SimulatedModels {
    private static final long MEGABYTE = 1_000_000;

    /** The ggml type with one byte per element. */
    private static final int GGML_TYPE_I8 = 24;

    private static final int SHA256_BYTES = 32;
    private static final ByteString CHECKSUM = ByteString.copyFrom(new byte[SHA256_BYTES]);
    private static final long HEADER_BYTES = 4096;

    /** An architecture with recurrent state. */
    static final String HYBRID = "qwen35";

    private static final int HYBRID_ONE_IN = 4;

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
        byte[] digest = new byte[SHA256_BYTES];
        digest[0] = (byte) (number >> 8);
        digest[1] = (byte) number;
        Manifest.Builder manifest =
                Manifest.newBuilder()
                        .setName("model-" + number)
                        .setDigest(ByteString.copyFrom(digest))
                        .setArchitecture(kvBytes % HYBRID_ONE_IN == 0 ? HYBRID : "llama")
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
        long offset = addTensor(manifest, "token_embd.weight", HEADER_BYTES, embeddingBytes);
        for (int i = 0; i < blocks; i++) {
            offset = addTensor(manifest, "blk." + i + ".ffn_up.weight", offset, blockBytes);
        }
        offset = addTensor(manifest, "output_norm.weight", offset, 4096);
        manifest.setFileBytes(offset).setKeyValues(blob(24, HEADER_BYTES - 24));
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
