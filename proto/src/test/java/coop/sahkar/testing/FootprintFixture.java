package coop.sahkar.testing;

import coop.sahkar.proto.ShardBuffers;
import coop.sahkar.proto.memory.LayerBytes;
import coop.sahkar.proto.memory.MemoryProfile;
import coop.sahkar.proto.memory.ModelFootprint;
import java.util.List;

/** Creates the footprints of simple models. */
public final class FootprintFixture {
    private FootprintFixture() {}

    /** The footprint of a model without a table that stays on disk. */
    public static ModelFootprint of(
            LayerBytes blockBytes,
            long embeddingBytes,
            long outputBytes,
            boolean tied,
            long sharedBytes,
            long keyValueBytes,
            ShardBuffers buffers,
            MemoryProfile profile) {
        return new ModelFootprint(
                blockBytes,
                embeddingBytes,
                0,
                outputBytes,
                tied,
                sharedBytes,
                keyValueBytes,
                buffers,
                profile);
    }

    /** The footprint of a model without a tokenizer whose layers all have the same KV cache. */
    public static ModelFootprint of(
            List<Long> blockBytes,
            long embeddingBytes,
            long outputBytes,
            boolean tied,
            long sharedBytes,
            long kvBytesPerPosition,
            ShardBuffers buffers) {
        return new ModelFootprint(
                new LayerBytes(blockBytes),
                embeddingBytes,
                0,
                outputBytes,
                tied,
                sharedBytes,
                0,
                buffers,
                MemoryProfile.uniform(blockBytes.size(), kvBytesPerPosition));
    }
}
