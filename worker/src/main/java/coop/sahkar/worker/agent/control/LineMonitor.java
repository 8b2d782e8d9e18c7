package coop.sahkar.worker.agent.control;

import coop.sahkar.base.PeriodicTask;
import coop.sahkar.base.net.AddressScope;
import coop.sahkar.base.net.LargePacketProbe;
import coop.sahkar.proto.time.Time;
import coop.sahkar.proto.web.EnvProxySelector;
import java.util.List;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import java.util.function.Supplier;

/** Tests the line to a coordinator for dropped large packets, which small reports do not reveal. */
public final class LineMonitor implements AutoCloseable {
    /** A probe is about 3.5 kB, so this costs 15 MB a day. */
    private static final long INTERVAL_SECONDS = 20;

    private static final long FIRST_DELAY_SECONDS = 2;

    private final PeriodicTask loop;
    private volatile boolean dropsLargePackets;

    /**
     * Starts the probes.
     *
     * @param coordinators the addresses, attached ones first
     * @param onChange called with each new verdict
     */
    public LineMonitor(Supplier<List<String>> coordinators, Consumer<Boolean> onChange, Time time) {
        loop = new PeriodicTask("line", time);
        loop.start(
                () -> {
                    boolean drops =
                            coordinators.get().stream()
                                    .limit(1)
                                    .filter(address ->
                                            AddressScope.ofEndpoint(address) != AddressScope.MACHINE
                                                    && EnvProxySelector.ofPool(address).isEmpty())
                                    .anyMatch(address ->
                                            LargePacketProbe.dropsLargePackets(address, time));
                    if (drops != dropsLargePackets) {
                        dropsLargePackets = drops;
                        onChange.accept(drops);
                    }
                },
                FIRST_DELAY_SECONDS,
                INTERVAL_SECONDS,
                TimeUnit.SECONDS);
    }

    public boolean dropsLargePackets() {
        return dropsLargePackets;
    }

    @Override
    public void close() {
        loop.close();
    }
}
