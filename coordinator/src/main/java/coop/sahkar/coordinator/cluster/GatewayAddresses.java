package coop.sahkar.coordinator.cluster;

import coop.sahkar.coordinator.state.PoolView;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Set;
import java.util.function.Supplier;

/** Where workers reach the coordinators: this one first, then as the others say. */
public final class GatewayAddresses implements Supplier<List<String>> {
    private final String id;
    private final List<String> own;
    private final PoolView pool;
    private volatile String announced = "";

    /**
     * @param id of this coordinator
     * @param own where it is reached, {@code host:port}; empty while only its gateway knows
     */
    public GatewayAddresses(String id, List<String> own, PoolView pool) {
        this.id = id;
        this.own = List.copyOf(own);
        this.pool = pool;
    }

    /** The gateway is open. */
    public void announced(String gateway) {
        announced = gateway;
    }

    @Override
    public List<String> get() {
        Set<String> all = new LinkedHashSet<>(own);
        if (all.isEmpty() && !announced.isEmpty()) {
            all.add(announced);
        }
        all.addAll(pool.state().cluster().gatewaysBeside(id).values());
        return List.copyOf(all);
    }
}
