package coop.sahkar.coordinator.accounts;

import coop.sahkar.base.ApiKeyFormat;
import java.util.HexFormat;
import java.util.Locale;
import java.util.random.RandomGenerator;

/** The text of a guest's recovery code. The pool stores only its hash. */
final class GuestRecoveryCode {
    private static final String PREFIX = "sahkar-guest-";
    private static final int BYTES = 16;

    private GuestRecoveryCode() {}

    static String generate(RandomGenerator random) {
        byte[] bytes = new byte[BYTES];
        random.nextBytes(bytes);
        return PREFIX + HexFormat.of().formatHex(bytes).replaceAll("(.{4})(?=.)", "$1-");
    }

    /**
     * Ignores case, separators, quotes and the prefix, and reads letters that resemble digits as
     * those.
     */
    static String hash(String typed) {
        String digits =
                typed.toLowerCase(Locale.ROOT)
                        .replaceAll("[^a-z0-9]", "")
                        .replaceFirst("^sahkarguest", "")
                        .replace('o', '0')
                        .replaceAll("[il]", "1");
        return ApiKeyFormat.hash(PREFIX + digits);
    }
}
