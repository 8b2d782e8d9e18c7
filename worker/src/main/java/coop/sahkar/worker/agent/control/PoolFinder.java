package coop.sahkar.worker.agent.control;

import coop.sahkar.base.PeriodicTask;
import coop.sahkar.base.net.AddressScope;
import coop.sahkar.base.net.LanDiscovery;
import coop.sahkar.proto.time.Time;

/** Looks for the pool on the local network while none of its known addresses responds. */
public final class PoolFinder implements AutoCloseable {
    private static final long TICK_MILLIS = 5_000;

    /** The queries slow down to one a minute. */
    private static final int MAX_TICKS_PER_QUERY = 12;

    private final ControlLinks links;
    private final String pin;
    private final PeriodicTask loop;

    /** Confined to the loop. */
    private long detachedTicks;

    /**
     * Starts the search.
     *
     * @param pin identifies the pool's CA certificate
     */
    public PoolFinder(ControlLinks links, String pin, Time time) {
        this.links = links;
        this.pin = pin;
        loop = new PeriodicTask("pool-finder", time);
        loop.start(this::tick, TICK_MILLIS);
    }

    private void tick() {
        detachedTicks = links.isAttached() ? 0 : detachedTicks + 1;
        boolean due =
                detachedTicks > 0
                        && detachedTicks
                                        % (detachedTicks < MAX_TICKS_PER_QUERY
                                                ? 2
                                                : MAX_TICKS_PER_QUERY)
                                == 0;
        if (due
                && links.known().stream()
                        .noneMatch(address ->
                                AddressScope.ofEndpoint(address) == AddressScope.MACHINE)) {
            LanDiscovery.find(pin).ifPresent(links::tryAddress);
        }
    }

    @Override
    public void close() {
        loop.close();
    }
}
