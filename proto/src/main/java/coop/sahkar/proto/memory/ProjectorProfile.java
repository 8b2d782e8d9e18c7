package coop.sahkar.proto.memory;

import coop.sahkar.proto.Limits;
import coop.sahkar.proto.v1.ProjectorProfileMessage;

/**
 * What a model's multimodal projector demands of its placement.
 *
 * @param fileBytes the size of the projector's file; 0 if the model has none
 * @param bufferBytes the compute buffers for encoding one image
 * @param nonCausal whether the rows of an image attend to each other, so that one batch must hold
 *     them all
 * @param headBlocks the layers that a head needs for DeepStack; 0 for other models
 */
public record ProjectorProfile(
        long fileBytes, long bufferBytes, boolean nonCausal, int headBlocks) {
    /** A model that reads text only. */
    public static final ProjectorProfile NONE = new ProjectorProfile(0, 0, false, 0);

    /** The limit for a projector's file, and for its buffers. */
    public static final long MAX_BYTES = 1L << 36;

    static ProjectorProfile fromWire(ProjectorProfileMessage wire, int layers) {
        return new ProjectorProfile(
                Math.min(Math.max(0, wire.getFileBytes()), MAX_BYTES),
                Math.min(Math.max(0, wire.getBufferBytes()), MAX_BYTES),
                wire.getNonCausal(),
                Math.min(Math.max(0, wire.getHeadBlocks()), layers));
    }

    ProjectorProfileMessage toWire() {
        return ProjectorProfileMessage.newBuilder()
                .setFileBytes(fileBytes)
                .setBufferBytes(bufferBytes)
                .setNonCausal(nonCausal)
                .setHeadBlocks(headBlocks)
                .build();
    }

    public boolean isPresent() {
        return fileBytes > 0;
    }

    /** The host memory that a head needs to encode images and to hold their rows. */
    public long memoryBytes() {
        return isPresent() ? fileBytes + bufferBytes + Limits.ENCODED_IMAGE_BYTES : 0;
    }
}
