package coop.sahkar.proto.memory;

import coop.sahkar.proto.v1.MtpProfileMessage;

/**
 * What a model's multi-token prediction (MTP) block adds to its tail.
 *
 * @param blockBytes the block's weights; 0 if the model has no block that can be used
 * @param needsEmbedding whether a tail that is not a head also needs the token embedding
 * @param kvBytesPerPosition the bytes per position of the block's F16 KV cache
 * @param streams the vectors of the model's width in the hidden state that the block reads
 */
public record MtpProfile(
        long blockBytes, boolean needsEmbedding, long kvBytesPerPosition, int streams) {
    public static final MtpProfile NONE = new MtpProfile(0, false, 0, 1);

    private static final long MAX_BLOCK_BYTES = 1L << 40;
    private static final long MAX_KV_BYTES = 1L << 32;
    private static final int MAX_STREAMS = 64;

    static MtpProfile fromWire(MtpProfileMessage wire) {
        return new MtpProfile(
                Math.min(Math.max(0, wire.getBlockBytes()), MAX_BLOCK_BYTES),
                wire.getNeedsEmbedding(),
                Math.min(Math.max(0, wire.getKvBytesPerPosition()), MAX_KV_BYTES),
                Math.min(Math.max(1, wire.getStreams()), MAX_STREAMS));
    }

    MtpProfileMessage toWire() {
        return MtpProfileMessage.newBuilder()
                .setBlockBytes(blockBytes)
                .setNeedsEmbedding(needsEmbedding)
                .setKvBytesPerPosition(kvBytesPerPosition)
                .setStreams(streams > 1 ? streams : 0)
                .build();
    }

    public boolean isPresent() {
        return blockBytes > 0;
    }
}
