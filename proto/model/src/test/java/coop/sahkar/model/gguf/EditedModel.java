package coop.sahkar.model.gguf;

import java.io.IOException;
import java.lang.foreign.ValueLayout;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Random;
import java.util.function.Consumer;
import java.util.function.Predicate;

/** A copy of a small model in memory, to be changed and written to another file. */
public final class EditedModel {
    private static final int NVFP4_SCALE_BYTES = 4;

    /** 1.0 as an unsigned E4M3 number. */
    private static final byte NVFP4_SCALE = 0x38;

    /** The sign, the two low bits of the exponent, and the mantissa. */
    private static final byte SMALL_FP8_BITS = (byte) 0x9f;

    private final Map<String, GgufLayout.TensorSpec> slots = new LinkedHashMap<>();
    private final Map<String, byte[]> data = new LinkedHashMap<>();
    private MetadataBuilder metadata = new MetadataBuilder();

    public EditedModel(Path source) throws IOException {
        try (GgufFile file = GgufFile.open(source)) {
            metadata.copy(file.metadata(), _ -> true);
            for (GgufTensor tensor : file.tensors()) {
                byte[] bytes = file.data(tensor).toArray(ValueLayout.JAVA_BYTE);
                put(tensor.name(), tensor.type(), tensor.shape(), bytes);
            }
        }
    }

    /** Replaces a tensor, or appends it. */
    public EditedModel put(String name, TensorType type, List<Long> shape, byte[] bytes) {
        slots.put(name, new GgufLayout.TensorSpec(name, type, shape));
        data.put(name, bytes);
        return this;
    }

    public EditedModel scalar(String name, float value) {
        ByteBuffer bytes = ByteBuffer.allocate(Float.BYTES).order(ByteOrder.LITTLE_ENDIAN);
        return put(name, TensorType.F32, List.of(1L), bytes.putFloat(value).array());
    }

    /** Replaces a matrix with random NVFP4 weights. */
    public EditedModel nvfp4(String name) {
        List<Long> shape = Objects.requireNonNull(slots.get(name)).shape();
        byte[] bytes = new byte[Math.toIntExact(TensorType.NVFP4.bytes(shape))];
        new Random(1).nextBytes(bytes);
        for (int i = 0; i < bytes.length; i++) {
            if (i % TensorType.NVFP4.blockBytes() < NVFP4_SCALE_BYTES) {
                bytes[i] = NVFP4_SCALE;
            }
        }
        return put(name, TensorType.NVFP4, shape, bytes);
    }

    /** Replaces a matrix with random FP8 weights below 1/8. */
    public EditedModel fp8(String name) {
        List<Long> shape = Objects.requireNonNull(slots.get(name)).shape();
        byte[] bytes = new byte[Math.toIntExact(TensorType.F8_E4M3.bytes(shape))];
        new Random(1).nextBytes(bytes);
        for (int i = 0; i < bytes.length; i++) {
            bytes[i] &= SMALL_FP8_BITS;
        }
        return put(name, TensorType.F8_E4M3, shape, bytes);
    }

    public byte[] data(String name) {
        return Objects.requireNonNull(data.get(name)).clone();
    }

    public EditedModel remove(String name) {
        slots.remove(name);
        data.remove(name);
        return this;
    }

    public EditedModel keys(Consumer<MetadataBuilder> change) {
        change.accept(metadata);
        return this;
    }

    public EditedModel removeKeys(Predicate<String> filter) {
        metadata = new MetadataBuilder().copy(metadata.build(), filter.negate());
        return this;
    }

    public EditedModel text(String key, String value) {
        metadata.text(key, value);
        return this;
    }

    public Path write(Path target) throws IOException {
        List<byte[]> contents = new ArrayList<>(data.values());
        GgufWriter.write(
                GgufLayout.of(metadata.build(), List.copyOf(slots.values())),
                (index, offset, destination) -> {
                    destination.put(contents.get(index), (int) offset, destination.remaining());
                    return true;
                },
                target,
                ProgressListener.NONE);
        return target;
    }
}
