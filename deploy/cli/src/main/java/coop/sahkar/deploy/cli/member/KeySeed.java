package coop.sahkar.deploy.cli.member;

import coop.sahkar.base.process.CommandFailure;
import coop.sahkar.base.process.ExitCode;
import coop.sahkar.deploy.terminal.StandardStreams;
import coop.sahkar.governance.vote.SigningKey;
import coop.sahkar.proto.Sha256;
import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.math.BigInteger;
import java.nio.charset.StandardCharsets;
import java.security.AlgorithmParameters;
import java.security.GeneralSecurityException;
import java.security.KeyFactory;
import java.security.MessageDigest;
import java.security.PrivateKey;
import java.security.spec.ECFieldFp;
import java.security.spec.ECGenParameterSpec;
import java.security.spec.ECParameterSpec;
import java.security.spec.ECPoint;
import java.security.spec.ECPrivateKeySpec;
import java.security.spec.ECPublicKeySpec;
import java.text.Normalizer;
import java.util.Arrays;
import java.util.Base64;
import java.util.HexFormat;
import java.util.List;
import java.util.Locale;
import java.util.Optional;
import java.util.random.RandomGenerator;
import javax.crypto.KeyAgreement;

/**
 * The 128 random bits of a recovery code or a device link, from which a signing key is derived.
 * They are never sent to a coordinator. The page's {@code seed.js} implements the same formats.
 */
public final class KeySeed {
    private static final int SEED_BYTES = 16;
    private static final int CHECKSUM_BYTES = 4;
    private static final int CODE_CHARS = 32;
    private static final int MAX_INPUT_BYTES = 4096;

    /** Crockford's base32, which has no characters that look alike. */
    private static final String ALPHABET = "0123456789ABCDEFGHJKMNPQRSTVWXYZ";

    private final byte[] bytes;

    private KeySeed(byte[] bytes) {
        this.bytes = bytes;
    }

    static KeySeed generate(RandomGenerator random) {
        byte[] bytes = new byte[SEED_BYTES];
        random.nextBytes(bytes);
        return new KeySeed(bytes);
    }

    /** Parses the secret of a device link. */
    public static KeySeed ofLinkSecret(String secret) {
        return new KeySeed(Base64.getUrlDecoder().decode(secret));
    }

    /** Reads the value of {@code --recovery-code}: the code, or {@code -} for stdin. */
    static String readOption(String option) throws IOException {
        if (!option.equals("-")) {
            return option;
        }
        // A terminal sends no end of file after the line.
        return StandardStreams.isStdinTerminal()
                ? promptForCode()
                : new String(System.in.readNBytes(MAX_INPUT_BYTES), StandardCharsets.UTF_8);
    }

    /**
     * Parses a member's recovery code.
     *
     * @throws CommandFailure if the text holds no valid code
     */
    static KeySeed ofRecoveryCode(String text) {
        return findRecoveryCode(text)
                .orElseThrow(() ->
                        new CommandFailure(
                                ExitCode.USAGE,
                                "The recovery code is incomplete or mistyped; it has eight groups of four letters and digits, or for a guest begins with sahkar-guest-."));
    }

    private static String promptForCode() throws IOException {
        System.err.print("Recovery code: ");
        return String.valueOf(
                new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8))
                        .readLine());
    }

    /** Finds a code by its checksum, in any case and spacing, and in surrounding text. */
    static Optional<KeySeed> findRecoveryCode(String text) {
        String digits =
                Normalizer.normalize(text, Normalizer.Form.NFKC)
                        .toUpperCase(Locale.ROOT)
                        .replace('O', '0')
                        .replace('U', 'V')
                        .replaceAll("[IL]", "1")
                        .replaceAll("[^0-9A-Z]", "");
        for (int start = 0;
                start + CODE_CHARS <= Math.min(digits.length(), MAX_INPUT_BYTES);
                start++) {
            String candidate = digits.substring(start, start + CODE_CHARS);
            BigInteger value = BigInteger.ZERO;
            for (int i = 0; i < CODE_CHARS; i++) {
                value =
                        value.shiftLeft(5)
                                .or(BigInteger.valueOf(ALPHABET.indexOf(candidate.charAt(i))));
            }
            KeySeed seed =
                    new KeySeed(
                            HexFormat.of()
                                    .parseHex(
                                            "%032x"
                                                    .formatted(
                                                            value.shiftRight(8 * CHECKSUM_BYTES))));
            if (seed.codeDigits().equals(candidate)) {
                return Optional.of(seed);
            }
        }
        return Optional.empty();
    }

    /** The seed and the start of its SHA-256, in eight groups of four characters. */
    String recoveryCode() {
        return codeDigits().replaceAll("(.{4})(?=.)", "$1-");
    }

    private String codeDigits() {
        byte[] all = Arrays.copyOf(bytes, SEED_BYTES + CHECKSUM_BYTES);
        System.arraycopy(Sha256.newDigest().digest(bytes), 0, all, SEED_BYTES, CHECKSUM_BYTES);
        BigInteger value = new BigInteger(1, all);
        StringBuilder digits = new StringBuilder();
        for (int i = CODE_CHARS - 1; i >= 0; i--) {
            digits.append(ALPHABET.charAt(value.shiftRight(5 * i).intValue() & 31));
        }
        return digits.toString();
    }

    String linkSecret() {
        return SigningKey.encode(bytes);
    }

    /** Derives the key, whose private scalar is {@code SHA-256(label, seed) mod (n - 1) + 1}. */
    DeviceKey key() {
        MessageDigest hash = Sha256.newDigest();
        hash.update("sahkar-key-seed-1".getBytes(StandardCharsets.US_ASCII));
        try {
            AlgorithmParameters parameters = AlgorithmParameters.getInstance("EC");
            parameters.init(new ECGenParameterSpec("secp256r1"));
            ECParameterSpec curve = parameters.getParameterSpec(ECParameterSpec.class);
            return keyOf(
                    new BigInteger(1, hash.digest(bytes))
                            .mod(curve.getOrder().subtract(BigInteger.ONE))
                            .add(BigInteger.ONE),
                    curve);
        } catch (GeneralSecurityException e) {
            throw new IllegalStateException("P-256 is unavailable in this JVM", e);
        }
    }

    /**
     * The JDK cannot compute a public key from a private one. ECDH with the generator gives its x,
     * the curve's equation gives two values for y, and a signature verifies under only one.
     */
    private static DeviceKey keyOf(BigInteger scalar, ECParameterSpec curve)
            throws GeneralSecurityException {
        KeyFactory keys = KeyFactory.getInstance("EC");
        PrivateKey privateKey = keys.generatePrivate(new ECPrivateKeySpec(scalar, curve));
        KeyAgreement ecdh = KeyAgreement.getInstance("ECDH");
        ecdh.init(privateKey);
        ecdh.doPhase(keys.generatePublic(new ECPublicKeySpec(curve.getGenerator(), curve)), true);
        BigInteger x = new BigInteger(1, ecdh.generateSecret());
        BigInteger p = ((ECFieldFp) curve.getCurve().getField()).getP();
        BigInteger root =
                x.pow(3)
                        .add(curve.getCurve().getA().multiply(x))
                        .add(curve.getCurve().getB())
                        .modPow(p.add(BigInteger.ONE).shiftRight(2), p);
        for (BigInteger y : List.of(root, p.subtract(root))) {
            SigningKey publicKey =
                    SigningKey.of(
                            keys.generatePublic(new ECPublicKeySpec(new ECPoint(x, y), curve)));
            DeviceKey key = new DeviceKey(publicKey, privateKey);
            if (publicKey.verifies("", key.sign(""))) {
                return key;
            }
        }
        throw new IllegalStateException("neither point is the public key");
    }
}
