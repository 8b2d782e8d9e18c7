package coop.sahkar.base;

import coop.sahkar.proto.Sha256;
import java.nio.charset.StandardCharsets;
import java.security.MessageDigest;
import java.util.HexFormat;
import java.util.Locale;
import java.util.random.RandomGenerator;

/** Generates and hashes API keys: {@code sk-sahkar-} followed by 192 random bits in hex. */
public final class ApiKeyFormat {
    public static final String PREFIX = "sk-sahkar-";

    private static final int RANDOM_BYTES = 24;

    private ApiKeyFormat() {}

    public static String generate(RandomGenerator random) {
        byte[] bytes = new byte[RANDOM_BYTES];
        random.nextBytes(bytes);
        return PREFIX + HexFormat.of().formatHex(bytes);
    }

    /**
     * Returns whether the text has the API key prefix, ignoring case. Only such text is validated
     * as a key.
     */
    public static boolean hasKeyPrefix(String text) {
        return text.length() >= PREFIX.length()
                && text.substring(0, PREFIX.length()).toLowerCase(Locale.ROOT).equals(PREFIX);
    }

    /** Returns the stored form of a key: its SHA-256 in hex. */
    public static String hash(String key) {
        return Sha256.hexOf(key.getBytes(StandardCharsets.UTF_8));
    }

    /** Compares two hashes in constant time. */
    public static boolean hashesEqual(String hash, String other) {
        return MessageDigest.isEqual(
                hash.getBytes(StandardCharsets.US_ASCII),
                other.getBytes(StandardCharsets.US_ASCII));
    }
}
