package coop.sahkar.coordinator.control;

import coop.sahkar.base.net.AddressScope;
import coop.sahkar.coordinator.state.PoolView;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Set;
import java.util.function.Supplier;
import java.util.stream.Stream;

/**
 * Supplies the addresses at which workers reach the coordinators: this one's first, then those that
 * the others announced.
 */
public final class GatewayAddresses implements Supplier<List<String>> {
    private final String id;
    private final List<String> configured;
    private final PoolView pool;
    private volatile String boundAddress = "";
    private volatile String movedAddress = "";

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

    /**
     * Replaces the configured addresses. The relay keeps its old one, which workers use as a name.
     */
    public void moveTo(String gateway) {
        movedAddress = gateway;
    }

    /** Returns this coordinator's first address; empty while it is unknown. */
    public String own() {
        return configured.isEmpty() ? boundAddress : configured.getFirst();
    }

    /** Returns the address of each other coordinator. */
    public List<String> peers() {
        return List.copyOf(pool.state().cluster().gatewaysExcept(id).values());
    }

    /** Returns the address of each coordinator's relay, this one's first. */
    public List<String> relays() {
        return Stream.concat(Stream.of(own()), peers().stream()).filter(a -> !a.isEmpty()).toList();
    }

    /** Returns the addresses for a receiver whose location is unknown, as in a join token. */
    public List<String> shared() {
        return AddressScope.preferShared(get());
    }

    @Override
    public List<String> get() {
        Set<String> all =
                new LinkedHashSet<>(movedAddress.isEmpty() ? configured : List.of(movedAddress));
        if (all.isEmpty() && !boundAddress.isEmpty()) {
            all.add(boundAddress);
        }
        all.addAll(peers());
        return List.copyOf(all);
    }
}
