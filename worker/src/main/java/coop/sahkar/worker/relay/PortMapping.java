package coop.sahkar.worker.relay;

import com.offbynull.portmapper.PortMapperFactory;
import com.offbynull.portmapper.gateway.Bus;
import com.offbynull.portmapper.gateways.network.NetworkGateway;
import com.offbynull.portmapper.gateways.network.internalmessages.KillNetworkRequest;
import com.offbynull.portmapper.gateways.process.ProcessGateway;
import com.offbynull.portmapper.gateways.process.internalmessages.KillProcessRequest;
import com.offbynull.portmapper.mapper.PortMapper;
import com.offbynull.portmapper.mapper.PortType;
import coop.sahkar.proto.time.Time;
import java.util.List;
import java.util.OptionalInt;
import java.util.concurrent.TimeUnit;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Asks the donor's router, by UPnP, NAT-PMP or PCP, to forward TCP ports to this worker. A mapping
 * is never renewed or removed: it is needed only to open one connection, and expires by itself.
 * Nothing is sent before the first request.
 */
public final class PortMapping implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(PortMapping.class);

    private static final long LIFETIME_SECONDS = 120;

    /** The result of a search for routers, good or bad, is reused for this long. */
    private static final long REUSE_NANOS = TimeUnit.MINUTES.toNanos(10);

    private final Time time;
    private volatile Runnable stopThreads = () -> {};
    private List<PortMapper> routers = List.of();
    private long validUntilNanos;

    public PortMapping(Time time) {
        this.time = time;
        this.validUntilNanos = time.nanoTime();
    }

    /**
     * Returns the router's port for a local one; empty if none is granted. May block for seconds.
     */
    public synchronized OptionalInt map(int port) {
        try {
            for (PortMapper router : routers()) {
                try {
                    return OptionalInt.of(
                            router.mapPort(PortType.TCP, port, port, LIFETIME_SECONDS)
                                    .getExternalPort());
                } catch (IllegalStateException e) {
                    LOG.info("{} refused to forward a port: {}", router, e.getMessage());
                }
            }
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        } catch (IllegalStateException e) {
            LOG.info("Looking for a router failed: {}", e.getMessage());
        }
        return OptionalInt.empty();
    }

    private List<PortMapper> routers() throws InterruptedException {
        if (time.nanoTime() - validUntilNanos >= 0) {
            stopThreads.run();
            Bus network = NetworkGateway.create().getBus();
            Bus processes = ProcessGateway.create().getBus();
            stopThreads =
                    () -> {
                        network.send(new KillNetworkRequest());
                        processes.send(new KillProcessRequest());
                    };
            routers = PortMapperFactory.discover(network, processes);
            validUntilNanos = time.nanoTime() + REUSE_NANOS;
            if (routers.isEmpty()) {
                LOG.warn(
                        "No router offers port mapping; enable UPnP or NAT-PMP there, or forward a port by hand");
            }
        }
        return routers;
    }

    @Override
    public void close() {
        stopThreads.run();
    }
}
