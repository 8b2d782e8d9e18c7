package coop.sahkar.model.gguf;

import java.util.List;

/** The value of a GGUF metadata key. */
public sealed interface MetadataValue {
    /** The type as stored in the file. */
    ValueType type();

    /**
     * An integer.
     *
     * @param value the number; the raw bits for a {@code U64} above {@link Long#MAX_VALUE}
     */
    record IntValue(ValueType type, long value) implements MetadataValue {}

    /** A floating-point number. */
    record FloatValue(ValueType type, double value) implements MetadataValue {}

    /** A boolean. */
    record BoolValue(boolean value) implements MetadataValue {
        @Override
        public ValueType type() {
            return ValueType.BOOL;
        }
    }

    /** A string. */
    record StringValue(String value) implements MetadataValue {
        @Override
        public ValueType type() {
            return ValueType.STRING;
        }
    }

    /** An array, possibly nested. */
    record ArrayValue(ValueType elementType, List<MetadataValue> items) implements MetadataValue {
        public ArrayValue {
            items = List.copyOf(items);
        }

        @Override
        public ValueType type() {
            return ValueType.ARRAY;
        }
    }
}
