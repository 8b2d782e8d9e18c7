package coop.sahkar.base;

import coop.sahkar.proto.Sha256;
import java.nio.charset.StandardCharsets;
import java.security.MessageDigest;
import java.util.HexFormat;
import java.util.Locale;
import java.util.Optional;
import java.util.random.RandomGenerator;
import java.util.regex.MatchResult;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/** Generates, finds and hashes API keys: {@code sk-sahkar-} followed by 192 random bits in hex. */
public final class ApiKeyFormat {
    public static final String PREFIX = "sk-sahkar-";

    private static final int RANDOM_BYTES = 24;

    /** Curly quotes, byte order marks and zero-width characters, in any encoding. */
    private static final Pattern NON_ASCII = Pattern.compile("\\P{ASCII}");

    private static final Pattern PREFIXED = Pattern.compile(PREFIX + "(?!" + PREFIX + ")[\\w-]*");

    /** The random part of a key, whose prefix may be damaged or missing. */
    private static final Pattern SECRET =
            Pattern.compile("(?<![0-9a-f])[0-9a-f]{" + 2 * RANDOM_BYTES + "}(?![0-9a-f])");

    /** Some placeholders have a secret's length, such as {@code sk-1111...}. */
    private static final Pattern REPETITIVE = Pattern.compile("(.{1,16})\\1{2,}.{0,9}");

    /** Part of a key, a guest's recovery code, or the unexpanded name of a key's variable. */
    private static final Pattern LOOKALIKE =
            Pattern.compile("sk[-_]sahkar[-_]|sahkar[-_]?(?:[0-9a-f]{8}|guest-|(?:api|agent)_key)");

    private ApiKeyFormat() {}

    public static String generate(RandomGenerator random) {
        byte[] bytes = new byte[RANDOM_BYTES];
        random.nextBytes(bytes);
        return PREFIX + HexFormat.of().formatHex(bytes);
    }

    /**
     * Finds the key in a credential as people paste it: in quotes, after other words, in upper case
     * or with part of its prefix.
     *
     * @return the first key; {@link #PREFIX} alone if the text only resembles one; empty for a
     *     placeholder such as {@code none}
     */
    public static Optional<String> find(String credential) {
        String text = NON_ASCII.matcher(credential).replaceAll("");
        String lowerCase = text.toLowerCase(Locale.ROOT);
        return matches(PREFIXED, text)
                .findFirst()
                .or(() ->
                        matches(SECRET, lowerCase)
                                .filter(secret -> !REPETITIVE.matcher(secret).matches())
                                .findFirst()
                                .map(secret -> PREFIX + secret))
                .or(() -> matches(LOOKALIKE, lowerCase).findFirst().map(_ -> PREFIX));
    }

    private static Stream<String> matches(Pattern pattern, String text) {
        return pattern.matcher(text).results().map(MatchResult::group);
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
