package coop.sahkar.verifier;

import coop.sahkar.governance.vote.SigningKey;
import coop.sahkar.proto.Sha256;
import java.math.BigInteger;
import java.nio.charset.StandardCharsets;
import java.util.Arrays;
import java.util.Base64;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import org.bouncycastle.crypto.ec.CustomNamedCurves;
import org.bouncycastle.crypto.params.ECDomainParameters;
import org.bouncycastle.crypto.params.ECPublicKeyParameters;
import org.bouncycastle.crypto.signers.ECDSASigner;

/**
 * Verifies members' signatures with Bouncy Castle, which caches precomputed multiples in each key
 * and is then several times as fast as the JDK. The coordinators use the JDK, so it has the last
 * word on a rejected signature. Thread-safe.
 */
final class SignatureVerifier {
    /** A cached key takes about 7 KiB. */
    private static final int MAX_CACHED_KEYS = 16_384;

    private static final int SCALAR_BYTES = 32;
    private static final int POINT_BYTES = 1 + 2 * SCALAR_BYTES;

    private final Map<SigningKey, ECPublicKeyParameters> keys = new ConcurrentHashMap<>();
    private final Set<List<Object>> valid = ConcurrentHashMap.newKeySet();

    /** Defers loading Bouncy Castle until there is a signature. */
    private static final class Curve {
        static final ECDomainParameters P256 =
                new ECDomainParameters(CustomNamedCurves.getByName("P-256"));
    }

    /** Like {@link SigningKey#verifies}. Valid signatures are remembered until {@link #trim}. */
    boolean verifies(SigningKey key, String text, String signature) {
        List<Object> signed = List.of(key, text, signature);
        if (valid.contains(signed)) {
            return true;
        }
        boolean verified = verifiesFast(key, text, signature) || key.verifies(text, signature);
        if (verified) {
            valid.add(signed);
        }
        return verified;
    }

    /** Bounds the caches. Call it after each page. */
    void trim() {
        valid.clear();
        if (keys.size() > MAX_CACHED_KEYS) {
            keys.clear();
        }
    }

    boolean verifiesFast(SigningKey key, String text, String signature) {
        try {
            byte[] scalars = Base64.getUrlDecoder().decode(signature);
            if (scalars.length != 2 * SCALAR_BYTES || signature.endsWith("=")) {
                return false;
            }
            ECDSASigner verifier = new ECDSASigner();
            verifier.init(false, keys.computeIfAbsent(key, SignatureVerifier::decode));
            return verifier.verifySignature(
                    Sha256.newDigest().digest(text.getBytes(StandardCharsets.UTF_8)),
                    new BigInteger(1, scalars, 0, SCALAR_BYTES),
                    new BigInteger(1, scalars, SCALAR_BYTES, SCALAR_BYTES));
        } catch (IllegalArgumentException _) {
            return false;
        }
    }

    private static ECPublicKeyParameters decode(SigningKey key) {
        byte[] encoded = Base64.getUrlDecoder().decode(key.encoded());
        byte[] point = Arrays.copyOfRange(encoded, encoded.length - POINT_BYTES, encoded.length);
        return new ECPublicKeyParameters(Curve.P256.getCurve().decodePoint(point), Curve.P256);
    }
}
