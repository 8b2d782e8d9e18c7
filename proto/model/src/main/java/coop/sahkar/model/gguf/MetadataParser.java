package coop.sahkar.model.gguf;

import coop.sahkar.proto.Limits;
import java.lang.foreign.MemorySegment;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;

/**
 * Parses the key-value section of a GGUF file: once to validate and index it, later to decode
 * values.
 */
final class MetadataParser {
    static final int MAX_KEYS = 65_536;
    static final int MAX_KEY_BYTES = 65_535;

    /** Maximum array nesting, counting the outermost; real files use one level. */
    static final int MAX_NESTING = 4;

    private static final int LENGTH_BYTES = 8;
    private static final int ARRAY_HEADER_BYTES = 12;

    private final GgufCursor cursor;
    private final long start;
    private final Map<String, Metadata.Entry> entries = new LinkedHashMap<>();

    private MetadataParser(GgufCursor cursor) {
        this.cursor = cursor;
        this.start = cursor.position();
    }

    /** Reads {@code count} pairs and copies their bytes, which must stay within the limits. */
    static Metadata read(GgufCursor cursor, long count) throws GgufException {
        if (count > MAX_KEYS) {
            throw cursor.corrupt(
                    "it claims %d metadata keys; the limit is %d".formatted(count, MAX_KEYS));
        }
        MetadataParser parser = new MetadataParser(cursor);
        for (long i = 0; i < count; i++) {
            parser.readPair();
        }
        MemorySegment source = cursor.slice(parser.start, cursor.position() - parser.start);
        MemorySegment bytes = Metadata.allocate(source.byteSize()).copyFrom(source);
        return new Metadata(bytes, parser.entries);
    }

    /** Reads pairs up to the end of the bytes. */
    static Map<String, Metadata.Entry> readToEnd(GgufCursor cursor) throws GgufException {
        MetadataParser parser = new MetadataParser(cursor);
        while (cursor.remaining() > 0) {
            if (parser.entries.size() == MAX_KEYS) {
                throw cursor.corrupt("it has more than " + MAX_KEYS + " metadata keys");
            }
            parser.readPair();
        }
        return parser.entries;
    }

    private void readPair() throws GgufException {
        String key = cursor.text(MAX_KEY_BYTES, "a metadata key");
        String description = "the value of " + key;
        ValueType type = readType("the type of " + key);
        long valueStart = cursor.position() - start;
        skip(type, description, 0);
        long valueEnd = cursor.position() - start;
        if (valueEnd > Limits.MAX_MANIFEST_BYTES) {
            throw cursor.corrupt(
                    "its metadata is larger than %d bytes".formatted(Limits.MAX_MANIFEST_BYTES));
        }
        Metadata.Entry entry = new Metadata.Entry(type, (int) valueStart, (int) valueEnd);
        if (entries.putIfAbsent(key, entry) != null) {
            throw cursor.corrupt("the metadata key " + key + " appears twice");
        }
    }

    private ValueType readType(String description) throws GgufException {
        int id = cursor.u32(description);
        return ValueType.ofId(id)
                .orElseThrow(() ->
                        cursor.corrupt(
                                "%s is %s, which no version of GGUF has"
                                        .formatted(description, Integer.toUnsignedString(id))));
    }

    private void skip(ValueType type, String description, int depth) throws GgufException {
        switch (type) {
            case STRING -> cursor.skipText(Limits.MAX_MANIFEST_BYTES, description);
            case ARRAY -> skipArray(description, depth + 1);
            case BOOL -> skipFlag(description);
            case U8, I8, U16, I16, U32, I32, F32, U64, I64, F64 ->
                    cursor.skip(type.bytes(), description);
        }
    }

    private void skipArray(String description, int depth) throws GgufException {
        if (depth > MAX_NESTING) {
            throw cursor.corrupt(
                    "%s holds arrays more than %d deep".formatted(description, MAX_NESTING));
        }
        ValueType element = readType("the element type of " + description);
        long count = cursor.count(minBytes(element), "elements in " + description);
        switch (element) {
            case STRING, ARRAY, BOOL -> {
                for (long i = 0; i < count; i++) {
                    skip(element, description, depth);
                }
            }
            case U8, I8, U16, I16, U32, I32, F32, U64, I64, F64 ->
                    cursor.skip(count * element.bytes(), description);
        }
    }

    private void skipFlag(String description) throws GgufException {
        int value = cursor.u8(description);
        if (value > 1) {
            throw cursor.corrupt(
                    "%s is %d, which is neither true nor false".formatted(description, value));
        }
    }

    private static int minBytes(ValueType element) {
        return switch (element) {
            case STRING -> LENGTH_BYTES;
            case ARRAY -> ARRAY_HEADER_BYTES;
            case BOOL, U8, I8, U16, I16, U32, I32, F32, U64, I64, F64 -> element.bytes();
        };
    }

    /** Returns the element type of a validated array. */
    static ValueType elementOfArray(MemorySegment encoded, Metadata.Entry entry) {
        try {
            return ValueType.ofId(cursorAt(encoded, entry).u32("type")).orElseThrow();
        } catch (GgufException e) {
            throw new IllegalStateException("metadata changed after it was checked", e);
        }
    }

    /** Returns the length of a validated array. */
    static long lengthOfArray(MemorySegment encoded, Metadata.Entry entry) {
        GgufCursor cursor = cursorAt(encoded, entry);
        try {
            cursor.u32("type");
            return cursor.u64("count");
        } catch (GgufException e) {
            throw new IllegalStateException("metadata changed after it was checked", e);
        }
    }

    /** Decodes a validated value. */
    static MetadataValue decode(MemorySegment encoded, Metadata.Entry entry) {
        try {
            return decode(cursorAt(encoded, entry), entry.type());
        } catch (GgufException e) {
            throw new IllegalStateException("metadata changed after it was checked", e);
        }
    }

    private static GgufCursor cursorAt(MemorySegment encoded, Metadata.Entry entry) {
        GgufCursor cursor = new GgufCursor(encoded, "the metadata");
        cursor.moveTo(entry.valueStart());
        return cursor;
    }

    private static MetadataValue decode(GgufCursor cursor, ValueType type) throws GgufException {
        String description = "a value";
        return switch (type) {
            case U8 -> new MetadataValue.IntValue(type, cursor.u8(description));
            case I8 -> new MetadataValue.IntValue(type, (byte) cursor.u8(description));
            case U16 -> new MetadataValue.IntValue(type, cursor.u16(description));
            case I16 -> new MetadataValue.IntValue(type, (short) cursor.u16(description));
            case U32 ->
                    new MetadataValue.IntValue(
                            type, Integer.toUnsignedLong(cursor.u32(description)));
            case I32 -> new MetadataValue.IntValue(type, cursor.u32(description));
            case U64, I64 -> new MetadataValue.IntValue(type, cursor.u64(description));
            case F32 ->
                    new MetadataValue.FloatValue(
                            type, Float.intBitsToFloat(cursor.u32(description)));
            case F64 ->
                    new MetadataValue.FloatValue(
                            type, Double.longBitsToDouble(cursor.u64(description)));
            case BOOL -> new MetadataValue.BoolValue(cursor.u8(description) != 0);
            case STRING ->
                    new MetadataValue.StringValue(
                            cursor.text(Limits.MAX_MANIFEST_BYTES, description));
            case ARRAY -> decodeArray(cursor);
        };
    }

    private static MetadataValue decodeArray(GgufCursor cursor) throws GgufException {
        ValueType element = ValueType.ofId(cursor.u32("a type")).orElseThrow();
        int count = (int) cursor.u64("a count");
        List<MetadataValue> items = new ArrayList<>(count);
        for (int i = 0; i < count; i++) {
            items.add(decode(cursor, element));
        }
        return new MetadataValue.ArrayValue(element, items);
    }
}
