package coop.sahkar.model.gguf;

import java.util.List;

/**
 * Everything in a GGUF file except the tensor data.
 *
 * @param version 2 or 3
 * @param alignment alignment of tensor offsets in bytes, a power of two
 * @param metadata the key-value pairs
 * @param metadataOffset file offset of the key-value pairs
 * @param tensors in file order, with absolute offsets
 */
record GgufHeader(
        int version,
        int alignment,
        Metadata metadata,
        long metadataOffset,
        List<GgufTensor> tensors) {
    GgufHeader {
        tensors = List.copyOf(tensors);
    }
}
