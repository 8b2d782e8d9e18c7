package coop.sahkar.coordinator.control;

import com.google.protobuf.ByteString;
import coop.sahkar.coordinator.state.PoolView;
import coop.sahkar.proto.tls.NodeName;
import coop.sahkar.proto.tls.PeerGate;
import coop.sahkar.proto.tls.PeerRule;
import coop.sahkar.proto.v1.CoordinatorPass;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.security.GeneralSecurityException;
import java.security.PublicKey;
import java.security.Signature;
import java.util.Optional;
import java.util.function.LongSupplier;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Issues and verifies the passes with which coordinators prove that they belong to the same pool. A
 * pass is an expiry time signed with the ticket key, whose public key is in the replicated state.
 * It is valid for a minute, so that one signature covers many calls. From a caller with a
 * coordinator's certificate it does not expire, so that a wrong clock separates no coordinators.
 * Thread-safe.
 */
public final class CoordinatorPasses {
    private static final Logger LOG = LoggerFactory.getLogger(CoordinatorPasses.class);

    private static final String ALGORITHM = "Ed25519";
    private static final String DOMAIN_SEPARATOR = "sahkar-coordinator-pass";

    /** The lifetime of a pass, and the longest that a received pass may claim. */
    private static final long TTL_MILLIS = 60_000;

    private static final long MAX_CLOCK_SKEW_MILLIS = 60_000;

    private static final long WARNING_INTERVAL_MILLIS = 600_000;

    private final PoolView pool;
    private final TicketSigner signer;
    private final LongSupplier unixMillis;
    private @Nullable CoordinatorPass cached;
    private volatile long warnedAtMillis;
    private volatile CoordinatorPass lastVerified = CoordinatorPass.getDefaultInstance();

    CoordinatorPasses(PoolView pool, TicketSigner signer, LongSupplier unixMillis) {
        this.pool = pool;
        this.signer = signer;
        this.unixMillis = unixMillis;
    }

    /** Returns this coordinator's pass, renewing it after half of its lifetime. */
    public synchronized CoordinatorPass current() {
        long now = unixMillis.getAsLong();
        CoordinatorPass pass = cached;
        if (pass == null || pass.getUntilMillis() - now < TTL_MILLIS / 2) {
            long until = now + TTL_MILLIS;
            pass =
                    CoordinatorPass.newBuilder()
                            .setKeyId(signer.keyId())
                            .setUntilMillis(until)
                            .setSignature(ByteString.copyFrom(signer.sign(signedBytes(until))))
                            .build();
            cached = pass;
        }
        return pass;
    }

    /** Returns whether a pass is current and was signed by a coordinator of this pool. */
    public boolean isValid(CoordinatorPass pass) {
        if (!isAuthentic(pass)) {
            return false;
        }
        long now = unixMillis.getAsLong();
        long remainingMillis = pass.getUntilMillis() - now;
        if (remainingMillis >= -MAX_CLOCK_SKEW_MILLIS
                && remainingMillis <= TTL_MILLIS + MAX_CLOCK_SKEW_MILLIS) {
            return true;
        }
        Optional<NodeName> certified = PeerGate.caller().filter(PeerRule.COORDINATOR::allows);
        if (Math.abs(now - warnedAtMillis) >= WARNING_INTERVAL_MILLIS) {
            warnedAtMillis = now;
            LOG.warn(
                    "The clock of {} is about {} min {} this coordinator's; synchronize both machines' clocks",
                    certified.map(NodeName::toString).orElse("another coordinator"),
                    Math.round(Math.abs(remainingMillis - TTL_MILLIS) / 60_000.0),
                    remainingMillis < 0 ? "behind" : "ahead of");
        }
        return certified.isPresent();
    }

    private boolean isAuthentic(CoordinatorPass pass) {
        if (pass.equals(lastVerified)) {
            return pool.state().ticketKeys().containsKey(pass.getKeyId());
        }
        boolean valid = verifySignature(pass);
        if (valid) {
            lastVerified = pass;
        }
        return valid;
    }

    private boolean verifySignature(CoordinatorPass pass) {
        try {
            PublicKey key = pool.state().ticketKey(pass.getKeyId());
            if (key == null) {
                return false;
            }
            Signature signature = Signature.getInstance(ALGORITHM);
            signature.initVerify(key);
            signature.update(signedBytes(pass.getUntilMillis()));
            return signature.verify(pass.getSignature().toByteArray());
        } catch (GeneralSecurityException | IllegalArgumentException malformed) {
            return false;
        }
    }

    private static byte[] signedBytes(long untilMillis) {
        byte[] prefix = DOMAIN_SEPARATOR.getBytes(StandardCharsets.US_ASCII);
        return ByteBuffer.allocate(prefix.length + 1 + Long.BYTES)
                .put(prefix)
                .put((byte) 0)
                .putLong(untilMillis)
                .array();
    }
}
