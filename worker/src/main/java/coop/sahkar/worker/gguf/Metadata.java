package coop.sahkar.worker.gguf;

import java.io.IOException;
import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.lang.foreign.ValueLayout;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.channels.FileChannel.MapMode;
import java.nio.file.Path;
import java.util.Collections;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.Set;

/**
 * The key-value pairs of a GGUF file: their exact bytes, checked once, and an index into them.
 * Values are decoded when asked for, so a vocabulary of hundreds of thousands of tokens costs its
 * bytes and no more. They lie outside the Java heap, since a worker's is smaller than what some
 * vocabularies would need there.
 */
public final class Metadata {
    private final MemorySegment encoded;
    private final Map<String, Entry> entries;

    /** Where a value lies in the encoded bytes, without its key and type number. */
    record Entry(ValueType type, int valueStart, int valueEnd) {}

    /**
     * @param encoded nobody may change them
     */
    Metadata(MemorySegment encoded, Map<String, Entry> entries) {
        this.encoded = encoded.asReadOnly();
        this.entries = Collections.unmodifiableMap(new LinkedHashMap<>(entries));
    }

    /**
     * Checks and indexes the bytes of a key-value section.
     *
     * @param encoded key-value pairs as a GGUF v2 or v3 file holds them, nothing before or after
     * @param what what the bytes are, as error messages should call it
     */
    public static Metadata decode(byte[] encoded, String what) throws GgufException {
        MemorySegment own = room(encoded.length);
        MemorySegment.copy(encoded, 0, own, ValueLayout.JAVA_BYTE, 0, encoded.length);
        return new Metadata(own, MetadataParser.untilEnd(new GgufCursor(own, what)));
    }

    /**
     * The same of a file that has these bytes and nothing else. It is read where it lies: it must
     * stay as it is for as long as the metadata is used.
     */
    public static Metadata map(Path file, String what) throws GgufException, IOException {
        try (FileChannel channel = FileChannel.open(file)) {
            MemorySegment bytes = channel.map(MapMode.READ_ONLY, 0, channel.size(), Arena.ofAuto());
            return new Metadata(bytes, MetadataParser.untilEnd(new GgufCursor(bytes, what)));
        }
    }

    /** Room outside the heap, which is free again when nobody uses it any more. */
    static MemorySegment room(long bytes) {
        return Arena.ofAuto().allocate(bytes);
    }

    /** The bytes of the key-value section, as in the file. */
    public byte[] encoded() {
        return encoded.toArray(ValueLayout.JAVA_BYTE);
    }

    /** How many bytes {@link #encoded} has. */
    public int encodedBytes() {
        return (int) encoded.byteSize();
    }

    /** The keys, in the file's order. */
    public Set<String> keys() {
        return entries.keySet();
    }

    /** How the value of {@code key} is stored, or empty if there is no such key. */
    public Optional<ValueType> type(String key) {
        return Optional.ofNullable(entries.get(key)).map(Entry::type);
    }

    /** The value of {@code key}, decoded. */
    public Optional<MetadataValue> value(String key) {
        return Optional.ofNullable(entries.get(key)).map(this::decode);
    }

    /** The string under {@code key}; empty if there is none or it is of another type. */
    public Optional<String> text(String key) {
        return value(key, ValueType.STRING)
                .map(value -> value instanceof MetadataValue.StringValue text ? text.value() : "");
    }

    /** The integer under {@code key}; empty if there is none or it is of another type. */
    public OptionalLong whole(String key) {
        Entry entry = entries.get(key);
        if (entry == null || entry.type() == ValueType.ARRAY || entry.type() == ValueType.STRING) {
            return OptionalLong.empty();
        }
        return decode(entry) instanceof MetadataValue.IntValue whole
                ? OptionalLong.of(whole.value())
                : OptionalLong.empty();
    }

    /** The array under {@code key}, decoded; empty if there is none or it is of another type. */
    public Optional<MetadataValue.ArrayValue> sequence(String key) {
        return value(key, ValueType.ARRAY)
                .filter(MetadataValue.ArrayValue.class::isInstance)
                .map(MetadataValue.ArrayValue.class::cast);
    }

    /** The kind of items in the array under {@code key}; empty if there is no array. */
    public Optional<ValueType> elementType(String key) {
        return Optional.ofNullable(entries.get(key))
                .filter(entry -> entry.type() == ValueType.ARRAY)
                .map(entry -> MetadataParser.elementOfArray(encoded, entry));
    }

    /**
     * The items of the array under {@code key}, if it has exactly {@code count} and each is an
     * integer; nothing is decoded otherwise.
     */
    public Optional<List<Long>> wholes(String key, int count) {
        if (sequenceLength(key) != count || !elementType(key).orElseThrow().isWhole()) {
            return Optional.empty();
        }
        return sequence(key)
                .map(sequence ->
                        sequence.items().stream()
                                .map(item -> ((MetadataValue.IntValue) item).value())
                                .toList());
    }

    /** How many items the array under {@code key} has, without decoding it; 0 if there is none. */
    public long sequenceLength(String key) {
        Entry entry = entries.get(key);
        if (entry == null || entry.type() != ValueType.ARRAY) {
            return 0;
        }
        return MetadataParser.lengthOfArray(encoded, entry);
    }

    /** The encoded value of {@code key}, for a copy into other metadata. */
    MemorySegment encodedValue(String key) {
        Entry entry = entries.get(key);
        if (entry == null) {
            throw new IllegalArgumentException("no key " + key);
        }
        return encoded.asSlice(entry.valueStart(), (long) entry.valueEnd() - entry.valueStart());
    }

    /** {@link #encoded} without a copy; read-only. */
    ByteBuffer encodedShared() {
        return encoded.asByteBuffer();
    }

    private Optional<MetadataValue> value(String key, ValueType wanted) {
        return Optional.ofNullable(entries.get(key))
                .filter(entry -> entry.type() == wanted)
                .map(this::decode);
    }

    private MetadataValue decode(Entry entry) {
        return MetadataParser.decode(encoded, entry);
    }

    @Override
    public boolean equals(Object other) {
        return other instanceof Metadata that && encoded.mismatch(that.encoded) < 0;
    }

    @Override
    public int hashCode() {
        return encodedShared().hashCode();
    }

    @Override
    public String toString() {
        return "Metadata of " + entries.size() + " keys in " + encodedBytes() + " bytes";
    }
}
