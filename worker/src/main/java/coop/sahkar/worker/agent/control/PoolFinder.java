package coop.sahkar.worker.agent.control;

import coop.sahkar.base.PeriodicTask;
import coop.sahkar.base.net.AddressScope;
import coop.sahkar.base.net.LanDiscovery;
import coop.sahkar.proto.time.Time;
import java.nio.file.Path;
import java.util.Optional;

/**
 * Looks for the pool on the local network, and at an address that an installer has saved, while
 * none of its known addresses responds.
 */
public final class PoolFinder implements AutoCloseable {
    private static final long TICK_MILLIS = 5_000;

    /** The queries slow down to one a minute. */
    private static final int MAX_TICKS_PER_QUERY = 12;

    private final ControlLinks links;
    private final String pin;
    private final Path data;
    private final PeriodicTask loop;

    /** Confined to the loop. */
    private long detachedTicks;

    private String triedAddress = "";

    /**
     * Starts the search.
     *
     * @param pin identifies the pool's CA certificate
     */
    public PoolFinder(ControlLinks links, String pin, Path data, Time time) {
        this.data = data;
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
        Optional<String> saved =
                detachedTicks == 0
                        ? Optional.empty()
                        : KnownCoordinators.load(data).all().stream()
                                .findFirst()
                                .filter(address ->
                                        !links.known().contains(address)
                                                && !address.equals(triedAddress));
        if (saved.isPresent()) {
            triedAddress = saved.get();
            links.tryAddress(triedAddress);
        } else if (due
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
