package coop.sahkar.coordinator.state;

import com.google.protobuf.InvalidProtocolBufferException;
import coop.sahkar.model.gguf.GgufException;
import coop.sahkar.model.gguf.Metadata;
import coop.sahkar.proto.memory.ModelFootprint;
import coop.sahkar.proto.v1.Manifest;

/**
 * The routed experts of a mixture of experts.
 *
 * @param weightShare their share of the layers' weights
 * @param usedShare the share of them that one token reads
 */
public record Experts(double weightShare, double usedShare) {
    /** A dense model. */
    public static final Experts NONE = new Experts(0, 1);

    public Experts {
        weightShare = weightShare > 0 ? Math.min(1, weightShare) : 0;
        usedShare = usedShare > 0 ? Math.min(1, usedShare) : 1;
    }

    /** Returns the share of the layers' weights that one token reads. */
    public double activeShare() {
        return 1 - weightShare * (1 - usedShare);
    }

    /** Reads a manifest. A model whose metadata does not count its experts is taken as dense. */
    public static Experts of(ModelManifest manifest) {
        long layerBytes = 0;
        long expertBytes = 0;
        for (ModelManifest.Tensor tensor : manifest.tensors()) {
            if (ModelFootprint.blockIndex(tensor.name()).isPresent()) {
                layerBytes += tensor.bytes();
                expertBytes += tensor.name().contains("exps.") ? tensor.bytes() : 0;
            }
        }
        if (expertBytes == 0) {
            return NONE;
        }
        try {
            byte[] pairs =
                    Manifest.parseFrom(manifest.encoded().bytes()).getMetadata().toByteArray();
            Metadata metadata = Metadata.decode(pairs, "the manifest");
            String prefix = manifest.architecture() + ".expert_";
            return new Experts(
                    (double) expertBytes / layerBytes,
                    (double) metadata.integer(prefix + "used_count").orElse(0)
                            / metadata.integer(prefix + "count").orElse(0));
        } catch (GgufException | InvalidProtocolBufferException _) {
            return NONE;
        }
    }
}
