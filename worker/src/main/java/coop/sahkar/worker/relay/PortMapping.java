package coop.sahkar.worker.relay;

import com.offbynull.portmapper.gateway.Bus;
import com.offbynull.portmapper.gateways.network.NetworkGateway;
import com.offbynull.portmapper.gateways.network.internalmessages.KillNetworkRequest;
import com.offbynull.portmapper.mapper.PortMapper;
import com.offbynull.portmapper.mapper.PortType;
import com.offbynull.portmapper.mappers.natpmp.NatPmpPortMapper;
import com.offbynull.portmapper.mappers.pcp.PcpPortMapper;
import com.offbynull.portmapper.mappers.upnpigd.PortMapperUpnpIgdPortMapper;
import com.offbynull.portmapper.mappers.upnpigd.UpnpIgdPortMapper;
import coop.sahkar.proto.time.Time;
import java.io.IOException;
import java.net.DatagramPacket;
import java.net.DatagramSocket;
import java.net.Inet4Address;
import java.net.InetAddress;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import oshi.SystemInfo;

/**
 * Asks the donor's router, by UPnP, NAT-PMP or PCP, to forward TCP ports to this worker. A mapping
 * is needed only to open one connection, so it expires, or is removed if the router grants only
 * permanent ones. Nothing is sent before the first request.
 */
public final class PortMapping implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(PortMapping.class);

    private static final long LIFETIME_SECONDS = 120;

    private static final int NAT_PMP_PORT = 5351;
    private static final long PROBE_MILLIS = 1_000;

    /** The result of a search for routers, good or bad, is reused for this long. */
    private static final long REUSE_NANOS = TimeUnit.MINUTES.toNanos(10);

    private final Time time;
    private final Set<PermanentLease> permanent = ConcurrentHashMap.newKeySet();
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
                    return OptionalInt.of(map(router, port));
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

    /** Returns the external port, or throws {@link IllegalStateException}. */
    int map(PortMapper router, int port) throws InterruptedException {
        try {
            return router.mapPort(PortType.TCP, port, port, LIFETIME_SECONDS).getExternalPort();
        } catch (IllegalStateException e) {
            if (!(router instanceof PortMapperUpnpIgdPortMapper upnp)) {
                throw e;
            }
            PermanentLease lease = PermanentLease.of(upnp, port);
            if (!lease.add()) {
                throw e;
            }
            permanent.add(lease);
            var _ =
                    time.timer()
                            .schedule(
                                    () -> Thread.startVirtualThread(() -> remove(lease)),
                                    LIFETIME_SECONDS,
                                    TimeUnit.SECONDS);
            return port;
        }
    }

    private void remove(PermanentLease lease) {
        if (permanent.remove(lease) && !lease.delete()) {
            LOG.warn(
                    "The router still forwards port {}; remove that in its settings", lease.port());
        }
    }

    private List<PortMapper> routers() throws InterruptedException {
        if (time.nanoTime() - validUntilNanos >= 0) {
            stopThreads.run();
            Bus network = NetworkGateway.create().getBus();
            stopThreads = () -> network.send(new KillNetworkRequest());
            routers = new ArrayList<>(UpnpIgdPortMapper.identify(network));
            defaultGateway(network).ifPresent(routers::add);
            validUntilNanos = time.nanoTime() + REUSE_NANOS;
            if (routers.isEmpty()) {
                LOG.warn(
                        "No router offers port mapping; enable UPnP or NAT-PMP there, or forward a port by hand");
            }
        }
        return routers;
    }

    /**
     * Asks only the default gateway for NAT-PMP or PCP. The library would also try guessed
     * addresses.
     */
    private Optional<PortMapper> defaultGateway(Bus network) {
        String gateway =
                new SystemInfo().getOperatingSystem().getNetworkParams().getIpv4DefaultGateway();
        try (DatagramSocket socket = new DatagramSocket()) {
            InetAddress router = Inet4Address.ofLiteral(gateway);
            socket.connect(router, NAT_PMP_PORT);
            socket.setSoTimeout(Math.toIntExact(time.stretch(PROBE_MILLIS)));
            socket.send(
                    new DatagramPacket(
                            new byte[2], 2)); // NAT-PMP's request for the external address
            byte[] reply = new byte[1];
            socket.receive(new DatagramPacket(reply, reply.length));
            // A router that has only PCP replies with that protocol's version.
            return Optional.of(
                    reply[0] == 0
                            ? new NatPmpPortMapper(network, socket.getLocalAddress(), router)
                            : new PcpPortMapper(network, socket.getLocalAddress(), router));
        } catch (IOException | IllegalArgumentException e) {
            LOG.debug("The gateway '{}' offers neither NAT-PMP nor PCP: {}", gateway, e.toString());
            return Optional.empty();
        }
    }

    @Override
    public void close() {
        permanent.forEach(this::remove);
        stopThreads.run();
    }
}
