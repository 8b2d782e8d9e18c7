package coop.sahkar.coordinator.relay;

import coop.sahkar.coordinator.common.HmacSecret;
import java.nio.charset.StandardCharsets;
import java.security.MessageDigest;

/**
 * Issues and verifies the tokens that authenticate an admitted worker to the relay. A token is an
 * HMAC of the worker's id. The key lives only as long as the process, so a restart invalidates all
 * tokens.
 */
public final class RelayTokens {
    private final HmacSecret secret;

    /**
     * Creates an issuer.
     *
     * @param secret the key of this process; tokens from another are invalid here
     */
    public RelayTokens(HmacSecret secret) {
        this.secret = secret;
    }

    public byte[] tokenFor(String workerId) {
        return secret.newMac().doFinal(workerId.getBytes(StandardCharsets.UTF_8));
    }

    /** True if the token belongs to the worker. */
    public boolean verify(String workerId, byte[] token) {
        return MessageDigest.isEqual(tokenFor(workerId), token);
    }
}
