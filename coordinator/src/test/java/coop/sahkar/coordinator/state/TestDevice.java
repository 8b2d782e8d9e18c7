package coop.sahkar.coordinator.state;

import coop.sahkar.governance.Account;
import coop.sahkar.governance.vote.SigningKey;
import coop.sahkar.governance.vote.Statement;
import java.nio.charset.StandardCharsets;
import java.security.GeneralSecurityException;
import java.security.KeyPair;
import java.security.KeyPairGenerator;
import java.security.SecureRandom;
import java.security.Signature;
import java.security.spec.ECGenParameterSpec;

/** A member's device. Its key and signatures depend only on its name. */
public final class TestDevice {
    private final String name;
    private final KeyPair pair;

    public TestDevice(String name) {
        this.name = name;
        try {
            KeyPairGenerator generator = KeyPairGenerator.getInstance("EC");
            generator.initialize(new ECGenParameterSpec("secp256r1"), seeded(name));
            pair = generator.generateKeyPair();
        } catch (GeneralSecurityException e) {
            throw new AssertionError(e);
        }
    }

    public SigningKey key() {
        return SigningKey.of(pair.getPublic());
    }

    public String sign(String text) {
        try {
            Signature signature = Signature.getInstance(SigningKey.ALGORITHM);
            signature.initSign(pair.getPrivate(), seeded(name + text));
            signature.update(text.getBytes(StandardCharsets.UTF_8));
            return SigningKey.encode(signature.sign());
        } catch (GeneralSecurityException e) {
            throw new AssertionError(e);
        }
    }

    /** Returns the line of a member's next statement. */
    public static String nextStatement(PoolState state, String member, Statement.Content content) {
        long last =
                state.governance()
                        .member(state.accounts().findByName(member).map(Account::id).orElse(""))
                        .sequence();
        return new Statement(state.governance().poolId(), member, last + 1, content).text();
    }

    private static SecureRandom seeded(String seed) throws GeneralSecurityException {
        SecureRandom random = SecureRandom.getInstance("SHA1PRNG");
        random.setSeed(seed.getBytes(StandardCharsets.UTF_8));
        return random;
    }
}
