package coop.sahkar.model.gguf;

import coop.sahkar.proto.Limits;
import java.lang.foreign.MemorySegment;
import java.lang.foreign.ValueLayout;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashSet;
import java.util.List;
import java.util.OptionalLong;
import java.util.Set;

/**
 * Parses a GGUF header. Every count, length, offset and shape is checked against the actual file
 * size before anything is allocated for it.
 */
final class GgufReader {
    /** "GGUF" as a little-endian number. */
    static final int MAGIC = 0x46554747;

    static final int DEFAULT_ALIGNMENT = 32;

    /** Larger than any page; a file that claims more is damaged. */
    static final int MAX_ALIGNMENT = 1 << 20;

    static final String ALIGNMENT_KEY = "general.alignment";

    private static final int MIN_PAIR_BYTES = 13;
    private static final int MIN_TENSOR_BYTES = 32;

    private final GgufCursor cursor;
    private final long fileBytes;

    private GgufReader(GgufCursor cursor, long fileBytes) {
        this.cursor = cursor;
        this.fileBytes = fileBytes;
    }

    /**
     * Parses the header of a fully mapped file.
     *
     * @param file the name of the file in error messages
     */
    static GgufHeader read(MemorySegment mapped, String file) throws GgufException {
        return read(mapped, mapped.byteSize(), file);
    }

    /**
     * Parses the header from a prefix of the file.
     *
     * @param start the file's first bytes
     * @param fileBytes the size of the whole file
     * @throws GgufException if the prefix is {@linkplain GgufException#isTruncated() too short} or
     *     the header is invalid
     */
    static GgufHeader read(MemorySegment start, long fileBytes, String file) throws GgufException {
        return new GgufReader(new GgufCursor(start, file), fileBytes).header();
    }

    private GgufHeader header() throws GgufException {
        int version = version();
        long tensorCount = cursor.count(MIN_TENSOR_BYTES, "tensors");
        long pairCount = cursor.count(MIN_PAIR_BYTES, "metadata keys");
        if (tensorCount > Limits.MAX_TENSORS) {
            throw cursor.corrupt(
                    "it claims %d tensors; the limit is %d"
                            .formatted(tensorCount, Limits.MAX_TENSORS));
        }
        long metadataOffset = cursor.position();
        Metadata metadata = MetadataParser.read(cursor, pairCount);
        int alignment = alignment(metadata);
        List<GgufTensor> tensors = tensors((int) tensorCount);
        long dataStart = align(cursor.position(), alignment);
        return new GgufHeader(
                version,
                alignment,
                metadata,
                metadataOffset,
                resolveOffsets(tensors, dataStart, alignment));
    }

    private int version() throws GgufException {
        long length = Math.min(cursor.remaining(), NonGgufFile.PREFIX_BYTES);
        byte[] start = cursor.slice(0, length).toArray(ValueLayout.JAVA_BYTE);
        if (length < Integer.BYTES || cursor.u32("the magic number") != MAGIC) {
            throw cursor.unsupported(NonGgufFile.diagnose(start));
        }
        int version = cursor.u32("the version");
        if (version != 0 && (version & 0xFFFF) == 0) {
            throw cursor.unsupported(
                    "it is big-endian, and only little-endian files are read; convert it with"
                            + " gguf_convert_endian.py of llama.cpp");
        }
        if (version != 2 && version != 3) {
            throw cursor.corrupt(
                    "it has version %s; only versions 2 and 3 are supported"
                            .formatted(Integer.toUnsignedString(version)));
        }
        return version;
    }

    private int alignment(Metadata metadata) throws GgufException {
        if (metadata.type(ALIGNMENT_KEY).isEmpty()) {
            return DEFAULT_ALIGNMENT;
        }
        OptionalLong alignment = metadata.integer(ALIGNMENT_KEY);
        if (alignment.isEmpty()
                || alignment.getAsLong() < 1
                || alignment.getAsLong() > MAX_ALIGNMENT
                || Long.bitCount(alignment.getAsLong()) != 1) {
            throw cursor.corrupt(
                    "%s must be a power of two up to %d".formatted(ALIGNMENT_KEY, MAX_ALIGNMENT));
        }
        return (int) alignment.getAsLong();
    }

    /**
     * Reads the tensor descriptions, with offsets relative to the start of the data as in the file.
     */
    private List<GgufTensor> tensors(int count) throws GgufException {
        List<GgufTensor> tensors = new ArrayList<>();
        Set<String> names = new HashSet<>();
        for (int i = 0; i < count; i++) {
            GgufTensor tensor = tensor();
            if (!names.add(tensor.name())) {
                throw cursor.corrupt("the tensor " + tensor.name() + " appears twice");
            }
            tensors.add(tensor);
        }
        return tensors;
    }

    private GgufTensor tensor() throws GgufException {
        String name = cursor.text(GgufTensor.MAX_NAME_BYTES, "a tensor's name");
        String description = "the tensor " + name;
        int dimensions = cursor.u32("the dimensions of " + description);
        if (dimensions < 1 || dimensions > GgufTensor.MAX_DIMENSIONS) {
            throw cursor.corrupt(
                    "%s has %s dimensions; 1 to %d are possible"
                            .formatted(
                                    description,
                                    Integer.toUnsignedString(dimensions),
                                    GgufTensor.MAX_DIMENSIONS));
        }
        List<Long> shape = new ArrayList<>();
        for (int i = 0; i < dimensions; i++) {
            shape.add(cursor.u64("the shape of " + description));
        }
        int id = cursor.u32("the type of " + description);
        TensorType type =
                TensorType.ofId(id)
                        .orElseThrow(() ->
                                cursor.corrupt(
                                        "%s has the type %s, which is not known"
                                                .formatted(
                                                        description,
                                                        Integer.toUnsignedString(id))));
        long offset = cursor.u64("the offset of " + description);
        return new GgufTensor(name, type, shape, offset, bytes(description, type, shape));
    }

    private long bytes(String description, TensorType type, List<Long> shape) throws GgufException {
        try {
            return type.bytes(shape);
        } catch (ArithmeticException e) {
            throw cursor.corrupt(
                    "%s has the impossible shape %s for %s: %s"
                            .formatted(description, shape, type, e.getMessage()));
        }
    }

    private List<GgufTensor> resolveOffsets(List<GgufTensor> tensors, long dataStart, int alignment)
            throws GgufException {
        long dataBytes = fileBytes - dataStart;
        List<GgufTensor> resolved = new ArrayList<>(tensors.size());
        for (GgufTensor tensor : tensors) {
            long offset = tensor.offset();
            if (offset < 0 || offset % alignment != 0) {
                throw cursor.corrupt(
                        "the tensor %s is at offset %s, which is not a multiple of %d"
                                .formatted(
                                        tensor.name(), Long.toUnsignedString(offset), alignment));
            }
            if (offset > dataBytes || tensor.bytes() > dataBytes - offset) {
                throw cursor.corrupt(
                        "the tensor %s (%d bytes at offset %d) goes past the end of the file"
                                .formatted(tensor.name(), tensor.bytes(), offset));
            }
            resolved.add(
                    new GgufTensor(
                            tensor.name(),
                            tensor.type(),
                            tensor.shape(),
                            dataStart + offset,
                            tensor.bytes()));
        }
        requireNoOverlap(resolved);
        return resolved;
    }

    private void requireNoOverlap(List<GgufTensor> tensors) throws GgufException {
        List<GgufTensor> sorted = new ArrayList<>(tensors);
        sorted.sort(Comparator.comparingLong(GgufTensor::offset));
        for (int i = 1; i < sorted.size(); i++) {
            GgufTensor before = sorted.get(i - 1);
            GgufTensor after = sorted.get(i);
            if (before.offset() + before.bytes() > after.offset()) {
                throw cursor.corrupt(
                        "the tensors %s and %s overlap".formatted(before.name(), after.name()));
            }
        }
    }

    static long align(long position, long alignment) {
        return (position + alignment - 1) / alignment * alignment;
    }
}
