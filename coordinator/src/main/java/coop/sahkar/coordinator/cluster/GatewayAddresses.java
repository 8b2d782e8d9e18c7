package coop.sahkar.coordinator.cluster;

import coop.sahkar.coordinator.state.PoolView;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Set;
import java.util.function.Supplier;

/**
 * Supplies the addresses at which workers reach the coordinators: this one's first, then those that
 * the others announced.
 */
public final class GatewayAddresses implements Supplier<List<String>> {
    private final String id;
    private final List<String> configured;
    private final PoolView pool;
    private volatile String boundAddress = "";

    /**
     * Creates the supplier.
     *
     * @param id this coordinator's id
     * @param configured its configured {@code host:port} addresses; empty to use the address that
     *     its gateway binds
     */
    public GatewayAddresses(String id, List<String> configured, PoolView pool) {
        this.id = id;
        this.configured = List.copyOf(configured);
        this.pool = pool;
    }

    /** Records the gateway's address once it is listening. */
    public void setBoundAddress(String gateway) {
        boundAddress = gateway;
    }

    @Override
    public List<String> get() {
        Set<String> all = new LinkedHashSet<>(configured);
        if (all.isEmpty() && !boundAddress.isEmpty()) {
            all.add(boundAddress);
        }
        all.addAll(pool.state().cluster().gatewaysExcept(id).values());
        return List.copyOf(all);
    }
}
