package coop.sahkar.model.manifest;

import coop.sahkar.model.gguf.GgufTensor;
import coop.sahkar.model.gguf.TensorType;
import java.util.List;

/**
 * A tensor of a published model.
 *
 * @param name as in the published file
 * @param type the element type
 * @param shape elements per dimension (up to four), innermost first
 * @param offset of the data from the start of the published file
 * @param bytes size of the data
 * @param sha256 of the data, as 64 lower-case hex digits
 */
public record TensorEntry(
        String name, TensorType type, List<Long> shape, long offset, long bytes, String sha256) {
    public TensorEntry {
        shape = List.copyOf(shape);
    }

    public static TensorEntry of(GgufTensor tensor, String sha256) {
        return new TensorEntry(
                tensor.name(),
                tensor.type(),
                tensor.shape(),
                tensor.offset(),
                tensor.bytes(),
                sha256);
    }
}
