package coop.sahkar.model.gguf;

import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;

/** Splits a GGUF file into parts, the way large models are published. */
public final class SplitFiles {
    private SplitFiles() {}

    /**
     * Writes {@code stem-00001-of-0000N.gguf} and so on; the first has all metadata, and no tensors
     * if {@code emptyFirst}.
     */
    public static List<Path> write(
            Path whole, Path directory, String stem, int count, boolean emptyFirst)
            throws IOException {
        List<Path> paths = new ArrayList<>();
        try (GgufFile file = GgufFile.open(whole)) {
            List<GgufTensor> all = file.tensors();
            int holders = emptyFirst ? count - 1 : count;
            for (int i = 0; i < count; i++) {
                int holder = emptyFirst ? i - 1 : i;
                List<GgufTensor> own =
                        holder < 0
                                ? List.of()
                                : all.subList(
                                        all.size() * holder / holders,
                                        all.size() * (holder + 1) / holders);
                Path path = directory.resolve(new PartName(stem, i + 1, count).part(i + 1));
                write(file, metadata(file, i, count), own, path);
                paths.add(path);
            }
        }
        return paths;
    }

    private static Metadata metadata(GgufFile file, int index, int count) {
        MetadataBuilder builder = new MetadataBuilder();
        if (index == 0) {
            builder.copy(file.metadata(), _ -> true);
        }
        return builder.put("split.no", new MetadataValue.IntValue(ValueType.U16, index))
                .put("split.count", new MetadataValue.IntValue(ValueType.U16, count))
                .put(
                        "split.tensors.count",
                        new MetadataValue.IntValue(ValueType.I32, file.tensors().size()))
                .build();
    }

    private static void write(GgufFile file, Metadata metadata, List<GgufTensor> own, Path target)
            throws IOException {
        List<GgufLayout.TensorSpec> slots =
                own.stream()
                        .map(one -> new GgufLayout.TensorSpec(one.name(), one.type(), one.shape()))
                        .toList();
        GgufWriter.write(
                GgufLayout.of(metadata, slots),
                (index, offset, destination) -> {
                    destination.put(
                            file.data(own.get(index))
                                    .asSlice(offset, destination.remaining())
                                    .asByteBuffer());
                    return true;
                },
                target,
                ProgressListener.NONE);
    }
}
