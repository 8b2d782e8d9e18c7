package coop.sahkar.proto;

/** The wire encoding of hidden states. */
@Internal
public enum HiddenCodec {
    /** IEEE 754 binary32, little-endian: exact. */
    F32(Float.BYTES),
    /** IEEE 754 binary16, little-endian, rounded to nearest even: half the bytes. */
    F16(Short.BYTES),
    /** Blocks of 8-bit values, for slow links: 0.55 of the bytes of F16. */
    Q8(Byte.BYTES);

    private final int bytesPerValue;

    HiddenCodec(int bytesPerValue) {
        this.bytesPerValue = bytesPerValue;
    }

    /** The size of one encoded value, without the block headers of {@link #Q8}. */
    public int bytesPerValue() {
        return bytesPerValue;
    }

    /** True if hidden states of this width can be encoded. */
    public boolean supportsWidth(int width) {
        return this != Q8 || width % Q8Blocks.VALUES == 0;
    }

    /** The encoded size of this many values, which must be rows of a supported width. */
    public long bytes(long values) {
        return this == Q8 ? values / Q8Blocks.VALUES * Q8Blocks.BYTES : values * bytesPerValue;
    }

    /** The number of values in this many encoded bytes, rounded down. */
    public int values(int bytes) {
        return this == Q8 ? bytes / Q8Blocks.BYTES * Q8Blocks.VALUES : bytes / bytesPerValue;
    }
}
