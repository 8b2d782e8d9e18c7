package coop.sahkar.model.gguf;

import java.io.ByteArrayOutputStream;
import java.lang.foreign.MemorySegment;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.charset.StandardCharsets;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.function.Predicate;
import java.util.stream.IntStream;

/**
 * Builds {@link Metadata}. Keys keep their first insertion order; putting a key again replaces its
 * value. Not thread-safe.
 */
public final class MetadataBuilder {
    private final Map<String, Pair> pairs = new LinkedHashMap<>();

    private record Pair(ValueType type, MemorySegment value) {}

    /** Copies the pairs of {@code source} whose keys match the filter, byte for byte. */
    public MetadataBuilder copy(Metadata source, Predicate<String> filter) {
        for (String key : source.keys()) {
            if (filter.test(key)) {
                ValueType type = source.type(key).orElseThrow();
                pairs.put(key, new Pair(type, source.encodedValue(key)));
            }
        }
        return this;
    }

    public MetadataBuilder put(String key, MetadataValue value) {
        ByteArrayOutputStream bytes = new ByteArrayOutputStream();
        write(bytes, value);
        pairs.put(key, new Pair(value.type(), MemorySegment.ofArray(bytes.toByteArray())));
        return this;
    }

    public MetadataBuilder text(String key, String value) {
        return put(key, new MetadataValue.StringValue(value));
    }

    public MetadataBuilder u32(String key, long value) {
        return put(key, new MetadataValue.IntValue(ValueType.U32, value));
    }

    public MetadataBuilder f32(String key, double value) {
        return put(key, new MetadataValue.FloatValue(ValueType.F32, value));
    }

    public MetadataBuilder flag(String key, boolean value) {
        return put(key, new MetadataValue.BoolValue(value));
    }

    public MetadataBuilder array(String key, ValueType element, List<MetadataValue> items) {
        return put(key, new MetadataValue.ArrayValue(element, items));
    }

    public MetadataBuilder u32s(String key, IntStream values) {
        return array(
                key,
                ValueType.U32,
                values.<MetadataValue>mapToObj(
                                value -> new MetadataValue.IntValue(ValueType.U32, value))
                        .toList());
    }

    public MetadataBuilder texts(String key, List<String> values) {
        return array(
                key,
                ValueType.STRING,
                values.stream().<MetadataValue>map(MetadataValue.StringValue::new).toList());
    }

    public Metadata build() {
        long size = 0;
        for (Map.Entry<String, Pair> pair : pairs.entrySet()) {
            size += Long.BYTES + Integer.BYTES;
            size += pair.getKey().getBytes(StandardCharsets.UTF_8).length;
            size += pair.getValue().value().byteSize();
        }
        MemorySegment encoded = Metadata.allocate(size);
        ByteBuffer bytes = encoded.asByteBuffer().order(ByteOrder.LITTLE_ENDIAN);
        Map<String, Metadata.Entry> entries = new LinkedHashMap<>();
        pairs.forEach((key, pair) -> {
            byte[] name = key.getBytes(StandardCharsets.UTF_8);
            bytes.putLong(name.length).put(name).putInt(pair.type().id());
            int start = bytes.position();
            bytes.put(pair.value().asByteBuffer());
            entries.put(key, new Metadata.Entry(pair.type(), start, bytes.position()));
        });
        return new Metadata(encoded, entries);
    }

    private static void write(ByteArrayOutputStream bytes, MetadataValue value) {
        switch (value) {
            case MetadataValue.IntValue(ValueType type, long number) ->
                    writeLong(bytes, number, type.bytes());
            case MetadataValue.FloatValue(ValueType type, double number) ->
                    writeLong(
                            bytes,
                            type == ValueType.F32
                                    ? Float.floatToRawIntBits((float) number)
                                    : Double.doubleToRawLongBits(number),
                            type.bytes());
            case MetadataValue.BoolValue(boolean flag) -> bytes.write(flag ? 1 : 0);
            case MetadataValue.StringValue(String text) -> write(bytes, text);
            case MetadataValue.ArrayValue(ValueType element, List<MetadataValue> items) -> {
                writeLong(bytes, element.id(), Integer.BYTES);
                writeLong(bytes, items.size(), Long.BYTES);
                items.forEach(item -> write(bytes, item));
            }
        }
    }

    private static void write(ByteArrayOutputStream bytes, String text) {
        byte[] utf8 = text.getBytes(StandardCharsets.UTF_8);
        writeLong(bytes, utf8.length, Long.BYTES);
        bytes.writeBytes(utf8);
    }

    private static void writeLong(ByteArrayOutputStream bytes, long value, int count) {
        byte[] all = new byte[Long.BYTES];
        ByteBuffer.wrap(all).order(ByteOrder.LITTLE_ENDIAN).putLong(value);
        bytes.write(all, 0, count);
    }
}
