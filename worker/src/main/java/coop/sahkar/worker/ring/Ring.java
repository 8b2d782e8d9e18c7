package coop.sahkar.worker.ring;

import coop.sahkar.base.net.Traffic;
import coop.sahkar.proto.PoolClock;
import coop.sahkar.proto.RelayEndpoint;
import coop.sahkar.proto.time.Time;
import coop.sahkar.proto.tls.Revocations;
import coop.sahkar.proto.tls.Transport;
import coop.sahkar.proto.v1.RendezvousCall;
import coop.sahkar.worker.stage.Links;
import io.grpc.BindableService;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.security.PublicKey;
import java.util.List;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.function.Function;
import java.util.function.IntFunction;
import org.jspecify.annotations.Nullable;

/**
 * This worker's part of the ring: its outbound and inbound links, and the sessions that use them.
 */
public final class Ring implements AutoCloseable {
    private final Time time;
    private final RingOptions options;
    private final Transport transport;
    private final RingCounters counters = new RingCounters();
    private final SessionDirectory directory;
    private final RingEventLoop loop;
    private final OutboundLinks links;
    private final ScheduledExecutorService scheduler;
    private final InboundLinks service;
    private @Nullable RingServer server;
    private volatile @Nullable DirectLinks direct;

    /**
     * Creates the ring without listening yet.
     *
     * @param keys maps a ticket's key id to its public key, or to null if it is unknown
     * @param relay connects to workers that cannot accept inbound connections
     * @param transport TLS or plaintext for links
     * @param traffic counts all connections, and limits the upload rate
     * @param time the clock of all link timeouts, and of the expiry of tickets and idle sessions
     */
    public Ring(
            RingOptions options,
            Function<String, @Nullable PublicKey> keys,
            RelayConnector relay,
            Transport transport,
            Traffic traffic,
            Time time) {
        this.time = time;
        this.loop = new RingEventLoop(traffic);
        this.options = options;
        this.transport = transport;
        this.directory = new SessionDirectory(options, keys, PoolClock.from(time));
        this.scheduler = time.newScheduler("ring-timer");
        this.links =
                new OutboundLinks(
                        options, directory, counters, scheduler, time, loop, relay, transport);
        this.service =
                new InboundLinks(
                        options,
                        directory,
                        new RingMessageDecoder(options.workerId(), directory, links, counters),
                        counters,
                        scheduler,
                        time);
        transport.tls().ifPresent(tls -> closeLinksOnRevocation(tls.revocations()));
    }

    private void closeLinksOnRevocation(Revocations revocations) {
        revocations.onChange(() -> service.closeRevoked(revocations));
    }

    /**
     * Listens for other workers.
     *
     * @param bind the local address; port 0 picks a free one
     * @param extraServices additional services to host on the same port
     */
    public RingServer listen(InetSocketAddress bind, List<BindableService> extraServices)
            throws IOException {
        RingServer started =
                RingServer.start(
                        options,
                        loop,
                        service::newSocketLink,
                        bind,
                        extraServices,
                        transport,
                        counters,
                        time);
        server = started;
        InetAddress bindAddress = bind.getAddress();
        boolean wildcard = bindAddress == null || bindAddress.isAnyLocalAddress();
        InetSocketAddress local =
                new InetSocketAddress(
                        wildcard ? InetAddress.getLoopbackAddress() : bindAddress, started.port());
        links.setLocalAddress(local);
        service.setLocalAddress(local);
        var _ =
                scheduler.scheduleWithFixedDelay(
                        directory::closeIdleSessions,
                        RingOptions.SWEEP_INTERVAL_MILLIS,
                        RingOptions.SWEEP_INTERVAL_MILLIS,
                        TimeUnit.MILLISECONDS);
        return started;
    }

    /** The registry of this worker's shards and sessions. */
    public SessionDirectory directory() {
        return directory;
    }

    /** The outbound links for this worker's engines. */
    public Links links() {
        return links;
    }

    /**
     * Connects in advance to a worker that local stages may soon send to, so that a rerouted
     * session does not wait for the connection. A failure is not reported.
     */
    public void preconnect(String workerId, String endpoint) {
        links.preconnect(new PeerAddress(workerId, endpoint));
    }

    /**
     * Lets relayed links, in both directions, move to direct connections, which shows this worker's
     * address to its peers.
     *
     * @param port the port that {@link #listen} has bound; empty if that is on loopback only
     * @param mappedPort has the router forward a port to a local one; may block
     */
    public void enableDirectLinks(
            OptionalInt port, DirectLinkPorts coordinators, IntFunction<OptionalInt> mappedPort) {
        DirectLinks upgrades =
                new DirectLinks(
                        options,
                        links,
                        service,
                        loop,
                        transport,
                        time,
                        new DirectLinks.Local(port, coordinators, mappedPort));
        links.onRelayed(upgrades::upgrade);
        service.setDialBackHandler(upgrades::onDialBack);
        direct = upgrades;
    }

    /** Handles a coordinator's notice that a peer wants a direct link to this worker. */
    public void onRendezvous(String coordinator, RendezvousCall call) {
        DirectLinks upgrades = direct;
        if (upgrades != null) {
            upgrades.onCall(coordinator, call);
        }
    }

    /**
     * Looks for a direct path to a relayed neighbour if that is due, and measures the link to it.
     *
     * @return the result of the previous measurement; empty if there is no link
     */
    public Optional<LinkStatus> maintainLink(String workerId, String relayEndpoint) {
        PeerAddress peer = new PeerAddress(workerId, relayEndpoint);
        DirectLinks upgrades = direct;
        if (upgrades != null) {
            upgrades.upgrade(peer);
        }
        Optional<OutboundLink> link = Optional.ofNullable(links.existingLink(peer));
        link.ifPresent(OutboundLink::ping);
        return link.map(OutboundLink::status);
    }

    /**
     * Looks for a direct connection for a download from a relayed worker. Blocks; empty if there is
     * none.
     */
    public Optional<DirectTunnel> openTunnel(RelayEndpoint source) {
        return Optional.ofNullable(direct)
                .flatMap(upgrades ->
                        upgrades.openTunnel(new PeerAddress(source.workerId(), source.toString())));
    }

    public RingCounters counters() {
        return counters;
    }

    /** Closes all links, the outbound ones gracefully, and stops listening. */
    @Override
    public void close() {
        DirectLinks upgrades = direct;
        if (upgrades != null) {
            upgrades.close();
        }
        links.close();
        service.close();
        if (server != null) {
            server.close();
        }
        scheduler.shutdownNow();
        loop.close();
    }
}
