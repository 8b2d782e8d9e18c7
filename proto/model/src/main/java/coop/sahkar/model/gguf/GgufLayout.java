package coop.sahkar.model.gguf;

import java.io.ByteArrayOutputStream;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;

/**
 * The layout of a GGUF v3 file to be written: its exact header bytes and each tensor's offset.
 * Deterministic: the same metadata and tensors give the same bytes.
 */
public final class GgufLayout {
    private static final int VERSION = 3;

    private final List<ByteBuffer> header;
    private final List<GgufTensor> tensors;
    private final long fileBytes;

    /**
     * A tensor to be written.
     *
     * @param shape elements per dimension, fastest-varying first; must fit {@code type}
     */
    public record TensorSpec(String name, TensorType type, List<Long> shape) {
        public TensorSpec {
            shape = List.copyOf(shape);
        }
    }

    private GgufLayout(List<ByteBuffer> header, List<GgufTensor> tensors, long fileBytes) {
        this.header = List.copyOf(header);
        this.tensors = List.copyOf(tensors);
        this.fileBytes = fileBytes;
    }

    /**
     * Lays the tensors out in the given order, aligned as {@code general.alignment} says.
     *
     * @throws ArithmeticException if a shape does not fit its type
     */
    public static GgufLayout of(Metadata metadata, List<TensorSpec> specs) {
        int alignment =
                (int)
                        metadata.integer(GgufReader.ALIGNMENT_KEY)
                                .orElse(GgufReader.DEFAULT_ALIGNMENT);
        List<GgufTensor> relative = new ArrayList<>();
        long end = 0;
        for (TensorSpec spec : specs) {
            long bytes = spec.type().bytes(spec.shape());
            relative.add(new GgufTensor(spec.name(), spec.type(), spec.shape(), end, bytes));
            end = Math.addExact(end, GgufReader.align(bytes, alignment));
        }
        List<ByteBuffer> header = header(metadata, relative, alignment);
        long dataStart = header.stream().mapToLong(ByteBuffer::remaining).sum();
        List<GgufTensor> placed = new ArrayList<>();
        for (GgufTensor tensor : relative) {
            placed.add(
                    new GgufTensor(
                            tensor.name(),
                            tensor.type(),
                            tensor.shape(),
                            dataStart + tensor.offset(),
                            tensor.bytes()));
        }
        return new GgufLayout(header, placed, dataStart + end);
    }

    /** Returns the bytes before the first tensor, as consecutive read-only buffers. */
    public List<ByteBuffer> header() {
        return header.stream().map(ByteBuffer::asReadOnlyBuffer).toList();
    }

    /** The tensors in the order of the file, with absolute offsets. */
    public List<GgufTensor> tensors() {
        return tensors;
    }

    /** Returns the size of the finished file. */
    public long fileBytes() {
        return fileBytes;
    }

    private static List<ByteBuffer> header(
            Metadata metadata, List<GgufTensor> tensors, int alignment) {
        ByteArrayOutputStream start = new ByteArrayOutputStream();
        write(start, GgufReader.MAGIC, Integer.BYTES);
        write(start, VERSION, Integer.BYTES);
        write(start, tensors.size(), Long.BYTES);
        write(start, metadata.keys().size(), Long.BYTES);
        ByteArrayOutputStream bytes = new ByteArrayOutputStream();
        for (GgufTensor tensor : tensors) {
            byte[] name = tensor.name().getBytes(StandardCharsets.UTF_8);
            write(bytes, name.length, Long.BYTES);
            bytes.writeBytes(name);
            write(bytes, tensor.shape().size(), Integer.BYTES);
            tensor.shape().forEach(length -> write(bytes, length, Long.BYTES));
            write(bytes, tensor.type().id(), Integer.BYTES);
            write(bytes, tensor.offset(), Long.BYTES);
        }
        long prefixBytes = (long) start.size() + metadata.encodedBytes();
        long end = GgufReader.align(prefixBytes + bytes.size(), alignment);
        return List.of(
                ByteBuffer.wrap(start.toByteArray()),
                metadata.encodedShared(),
                ByteBuffer.wrap(Arrays.copyOf(bytes.toByteArray(), (int) (end - prefixBytes))));
    }

    private static void write(ByteArrayOutputStream bytes, long value, int count) {
        byte[] all = new byte[Long.BYTES];
        ByteBuffer.wrap(all).order(ByteOrder.LITTLE_ENDIAN).putLong(value);
        bytes.write(all, 0, count);
    }
}
