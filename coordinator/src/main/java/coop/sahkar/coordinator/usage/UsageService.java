package coop.sahkar.coordinator.usage;

import java.security.PublicKey;
import org.jspecify.annotations.Nullable;

/** The gateway's interface to the ledger. Reads only memory; thread-safe. */
public interface UsageService extends UsageSink {
    /**
     * Returns the ledger account that pays for a caller.
     *
     * @param account the account under which the request is queued
     */
    String payer(String account);

    /** Returns the caller's relative weight in the fair queue of waiting requests; at least 1. */
    int schedulingWeight(String account);

    /** Returns the price of a cached prompt token, in percent of a computed one's. */
    int cachedPromptPercent();

    /** Returns the public key that verifies session tickets with this key id; null if unknown. */
    @Nullable PublicKey ticketKey(String keyId);
}
