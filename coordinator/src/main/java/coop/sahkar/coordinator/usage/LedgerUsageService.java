package coop.sahkar.coordinator.usage;

import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.coordinator.state.PoolView;
import java.security.PublicKey;
import org.jspecify.annotations.Nullable;

/**
 * Resolves payers and scheduling weights from the replicated state, and forwards usage to a sink.
 * Weights come from the local copy of the ledger. Another coordinator may be one batch ahead, which
 * affects only queue order.
 */
public final class LedgerUsageService implements UsageService {
    private final PoolView pool;
    private final UsageSink sink;

    /**
     * Creates the service.
     *
     * @param sink accumulates the usage
     */
    public LedgerUsageService(PoolView pool, UsageSink sink) {
        this.pool = pool;
        this.sink = sink;
    }

    @Override
    public void record(UsageEvent usage) {
        sink.record(usage);
    }

    /** Callers without an account are charged to the commons, the pool's shared account. */
    @Override
    public String payer(String account) {
        return pool.state().payerOf(account);
    }

    @Override
    public int schedulingWeight(String account) {
        PoolState state = pool.state();
        return state.ledger().weight(payer(account), state.policy().ledger());
    }

    @Override
    public int cachedPromptPercent() {
        return pool.state().policy().ledger().cachedPromptPercent();
    }

    @Override
    public @Nullable PublicKey ticketKey(String keyId) {
        return pool.state().ticketKey(keyId);
    }
}
