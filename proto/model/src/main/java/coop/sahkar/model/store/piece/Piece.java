package coop.sahkar.model.store.piece;

import java.util.regex.Pattern;

/**
 * A byte range of a published file that is fetched and verified as a unit: one tensor's data or the
 * key-value section.
 *
 * @param name the tensor's name in the manifest; {@link #KEY_VALUES} for the key-value section
 * @param offset the offset in the published file
 * @param bytes the length
 * @param sha256 the digest of the range as 64 lowercase hex digits
 */
public record Piece(String name, long offset, long bytes, String sha256) {
    /** The name of the key-value section; no tensor has this name. */
    public static final String KEY_VALUES = "";

    /** The name prefix of pieces that are plain file ranges instead of tensors. */
    public static final String FILE_PREFIX = "the file ";

    /** The name of the piece that is the whole file of the model's projector. */
    public static final String PROJECTOR = FILE_PREFIX + "mmproj.gguf";

    private static final Pattern SHA256 = Pattern.compile("[0-9a-f]{64}");

    private static final String UNKNOWN_SHA256 = "0".repeat(64);

    public Piece {
        if (offset < 0 || bytes < 0 || offset > Long.MAX_VALUE - bytes) {
            throw new IllegalArgumentException("not a byte range: " + offset + " + " + bytes);
        }
        if (!SHA256.matcher(sha256).matches()) {
            throw new IllegalArgumentException("not a SHA-256 in hex: " + sha256);
        }
    }

    /** True if the other piece has this name and checksum, at any offset. */
    public boolean hasSameContent(Piece other) {
        return name.equals(other.name) && sha256.equals(other.sha256);
    }

    /** True if the checksum is not known yet, because the publisher is still reading the model. */
    public boolean isProvisional() {
        return sha256.equals(UNKNOWN_SHA256);
    }

    /** Returns this piece as a provisional manifest describes it. */
    public Piece provisional() {
        return new Piece(name, offset, bytes, UNKNOWN_SHA256);
    }

    /** Returns this piece with an offset that counts from {@code start}. */
    public Piece relativeTo(long start) {
        return new Piece(name, offset - start, bytes, sha256);
    }

    /** Returns the piece's name for error messages. */
    public String description() {
        if (name.isEmpty()) {
            return "the key-value section";
        }
        return name.startsWith(FILE_PREFIX) ? name : "tensor " + name;
    }
}
