package coop.sahkar.model.gguf;

import java.io.IOException;
import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.stream.Stream;

/**
 * A GGUF file (version 2 or 3, little-endian), or all files of a split model, memory-mapped until
 * closed. Tensor data never reaches the Java heap. Thread-safe; closing during a read throws in one
 * of the two threads.
 */
public final class GgufFile implements AutoCloseable {
    private final Path path;
    private final Arena arena;
    private final List<MappedPart> parts;
    private final GgufModel model;
    private final Map<String, GgufTensor> byName = new LinkedHashMap<>();

    private record MappedPart(Path path, MemorySegment data, GgufHeader header) {
        static MappedPart of(Path path, Arena arena) throws IOException {
            try (FileChannel channel = FileChannel.open(path, StandardOpenOption.READ)) {
                MemorySegment data =
                        channel.map(FileChannel.MapMode.READ_ONLY, 0, channel.size(), arena);
                return new MappedPart(path, data, GgufReader.read(data, path.toString()));
            }
        }

        GgufModel.Part part() {
            return new GgufModel.Part(path.toString(), header, data.byteSize());
        }
    }

    private GgufFile(Path path, Arena arena, List<MappedPart> parts, GgufModel model) {
        this.path = path;
        this.arena = arena;
        this.parts = parts;
        this.model = model;
        model.tensors().forEach(tensor -> byName.put(tensor.name(), tensor));
    }

    /**
     * Maps and validates a file.
     *
     * @param path the file, or any part of a split model whose other parts are in the same folder
     * @throws GgufException if it is not a usable GGUF file
     * @throws IOException if it cannot be read
     */
    @SuppressWarnings("MustBeClosedChecker") // the arena is closed with the file, or below
    public static GgufFile open(Path path) throws IOException {
        Arena arena = Arena.ofShared();
        try {
            MappedPart opened = MappedPart.of(path, arena);
            long count = GgufModel.partCount(opened.header());
            List<MappedPart> parts =
                    count > 1 ? withSiblings(opened, count, arena) : List.of(opened);
            GgufModel model =
                    GgufModel.join(path.toString(), parts.stream().map(MappedPart::part).toList());
            return new GgufFile(path, arena, parts, model);
        } catch (IOException | RuntimeException e) {
            arena.close();
            throw e;
        }
    }

    private static List<MappedPart> withSiblings(MappedPart opened, long count, Arena arena)
            throws IOException {
        Path path = opened.path();
        PartName name =
                PartName.of(GgufFileName.original(String.valueOf(path.getFileName())))
                        .filter(found -> found.count() == count)
                        .orElseThrow(() ->
                                new GgufException(
                                        "%s is one of %d files of a split model, but its name lacks the part number; name them NAME-00001-of-%05d.gguf and so on"
                                                .formatted(path, count, count)));
        List<Path> paths = new ArrayList<>();
        List<String> missing = new ArrayList<>();
        for (int i = 1; i <= count; i++) {
            String part = name.part(i);
            Optional<Path> found = i == name.number() ? Optional.of(path) : sibling(path, part);
            found.ifPresentOrElse(paths::add, () -> missing.add(part));
        }
        if (!missing.isEmpty()) {
            throw new GgufException(
                    "%s is part %d of a model in %d files; download the missing parts into the same folder: %s"
                            .formatted(path, name.number(), count, String.join(", ", missing)));
        }
        List<MappedPart> parts = new ArrayList<>();
        for (Path part : paths) {
            parts.add(part.equals(path) ? opened : MappedPart.of(part, arena));
        }
        return parts;
    }

    /** Finds a part under its own name, or else with a copy suffix or an upper-case extension. */
    private static Optional<Path> sibling(Path path, String name) throws IOException {
        if (Files.isReadable(path.resolveSibling(name))) {
            return Optional.of(path.resolveSibling(name));
        }
        try (Stream<Path> files = Files.list(path.toAbsolutePath().resolveSibling(""))) {
            return files.filter(file ->
                            GgufFileName.original(String.valueOf(file.getFileName())).equals(name))
                    .filter(Files::isReadable)
                    .min(Comparator.naturalOrder());
        }
    }

    /** Returns the path that was passed to {@link #open}. */
    public Path path() {
        return path;
    }

    /** Returns the model's files in order; usually just one. */
    public List<Path> parts() {
        return parts.stream().map(MappedPart::path).toList();
    }

    /** Returns everything except the tensor data. */
    public GgufModel model() {
        return model;
    }

    /** Returns the GGUF version, 2 or 3. */
    public int version() {
        return model.version();
    }

    /** Returns the alignment of tensor offsets in bytes, a power of two. */
    public int alignment() {
        return parts.getFirst().header().alignment();
    }

    public Metadata metadata() {
        return model.metadata();
    }

    /** Returns the file offset of the key-value section. */
    public long metadataOffset() {
        return model.metadataOffset();
    }

    /** The tensors, in the file's order. */
    public List<GgufTensor> tensors() {
        return model.tensors();
    }

    public Optional<GgufTensor> tensor(String name) {
        return Optional.ofNullable(byName.get(name));
    }

    /** Returns a read-only view of a tensor's data, in the file's byte order. */
    public MemorySegment data(GgufTensor tensor) {
        long offset = tensor.offset();
        for (MappedPart part : parts) {
            if (offset < part.data().byteSize()) {
                return part.data().asSlice(offset, tensor.bytes());
            }
            offset -= part.data().byteSize();
        }
        throw new IllegalArgumentException(tensor.name() + " belongs to another file");
    }

    /** Reads all tensor data and returns a summary of each tensor, in the file's order. */
    public List<TensorSummary> scan(int threads, ProgressListener progress)
            throws IOException, InterruptedException {
        return TensorDigests.of(this, threads, progress);
    }

    /** Returns the total size of all parts. */
    public long fileBytes() {
        return model.fileBytes();
    }

    @Override
    public void close() {
        arena.close();
    }
}
