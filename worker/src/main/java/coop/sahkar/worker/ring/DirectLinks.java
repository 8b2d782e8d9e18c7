package coop.sahkar.worker.ring;

import coop.sahkar.proto.LinkKinds;
import coop.sahkar.proto.ProtocolVersions;
import coop.sahkar.proto.RelayEndpoint;
import coop.sahkar.proto.time.Time;
import coop.sahkar.proto.tls.NodeTls;
import coop.sahkar.proto.tls.PeerRule;
import coop.sahkar.proto.tls.Transport;
import coop.sahkar.proto.v1.DirectLinkMethod;
import coop.sahkar.proto.v1.DirectLinksGrpc;
import coop.sahkar.proto.v1.LinkHello;
import coop.sahkar.proto.v1.LinkKind;
import coop.sahkar.proto.v1.RendezvousCall;
import coop.sahkar.proto.v1.RendezvousReply;
import coop.sahkar.proto.v1.RendezvousRequest;
import coop.sahkar.proto.v1.RingMessage;
import io.grpc.ManagedChannel;
import io.grpc.StatusRuntimeException;
import io.grpc.netty.shaded.io.netty.channel.ChannelFuture;
import io.grpc.netty.shaded.io.netty.handler.ssl.SslContext;
import java.io.IOException;
import java.net.Inet6Address;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.Socket;
import java.net.UnknownHostException;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import java.util.function.IntFunction;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Replaces relayed links by direct ones, in the background. The link's sender tries each {@link
 * DirectLinkMethod} in turn. For each, both workers call the coordinator from a fresh port and
 * learn at the same moment where the other is.
 *
 * <p>A peer cannot choose whom this worker dials: the host is the one from which the coordinator
 * saw the peer, or an address on this machine's own network if both called from the same place. The
 * port is never a privileged one, and nothing is sent but a TLS handshake or a link's hello.
 */
final class DirectLinks implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(DirectLinks.class);

    private static final List<DirectLinkMethod> METHODS =
            Stream.of(DirectLinkMethod.values())
                    .filter(method ->
                            method != DirectLinkMethod.DIRECT_LINK_METHOD_UNSPECIFIED
                                    && method != DirectLinkMethod.UNRECOGNIZED)
                    .toList();

    /** Concurrent upgrades of this worker's links. */
    private static final int MAX_STARTED = 8;

    /** Concurrent attempts for its peers' links. */
    private static final int MAX_INVITED = 32;

    private static final int MIN_PORT = 1024;
    private static final int MAX_PORT = 0xffff;

    /** Leaves time for one SYN to be resent. A failure is harmless, so this is never stretched. */
    private static final long ATTEMPT_MILLIS = 2_500;

    /** Exceeds the difference between the two workers' latencies to the coordinator. */
    private static final long HEAD_START_MILLIS = 300;

    /** Includes the time that the peer may need to find its router. */
    private static final long RENDEZVOUS_MILLIS = 30_000;

    private static final long FIRST_BACKOFF_NANOS = TimeUnit.SECONDS.toNanos(10);
    private static final long MAX_BACKOFF_NANOS = TimeUnit.HOURS.toNanos(1);

    private final RingOptions options;
    private final OutboundLinks outbound;
    private final InboundLinks inbound;
    private final RingEventLoop loop;
    private final Transport transport;
    private final Time time;
    private final Local local;
    private final ExecutorService threads = Executors.newVirtualThreadPerTaskExecutor();
    private final Semaphore started = new Semaphore(MAX_STARTED);
    private final Semaphore invited = new Semaphore(MAX_INVITED);
    private final Map<String, Upgrade> upgrades = new ConcurrentHashMap<>();

    /**
     * This worker's side.
     *
     * @param port the port on which it accepts links; empty if that is on loopback only
     * @param mappedPort has the router forward a port to a local one, if the donor agrees; may
     *     block
     */
    record Local(
            OptionalInt port, DirectLinkPorts coordinators, IntFunction<OptionalInt> mappedPort) {}

    /** One pass through the methods for one peer. */
    private static final class Upgrade {
        final PeerAddress peer;
        final long backoffNanos;
        final CountDownLatch moved = new CountDownLatch(1);
        final CountDownLatch ended = new CountDownLatch(1);

        /** Receives the connection for a download; null if it is for the link. */
        final @Nullable CompletableFuture<Optional<DirectTunnel>> tunnel;

        volatile DirectLinkMethod method = METHODS.getFirst();

        volatile long endedNanos;

        Upgrade(
                PeerAddress peer,
                long backoffNanos,
                @Nullable CompletableFuture<Optional<DirectTunnel>> tunnel) {
            this.tunnel = tunnel;
            this.peer = peer;
            this.backoffNanos = backoffNanos;
        }

        boolean isRunning() {
            return ended.getCount() > 0;
        }
    }

    DirectLinks(
            RingOptions options,
            OutboundLinks outbound,
            InboundLinks inbound,
            RingEventLoop loop,
            Transport transport,
            Time time,
            Local local) {
        this.options = options;
        this.outbound = outbound;
        this.inbound = inbound;
        this.loop = loop;
        this.transport = transport;
        this.time = time;
        this.local = local;
    }

    /**
     * Starts looking for a direct path to a relayed peer, unless there is one or that failed
     * recently.
     */
    synchronized void upgrade(PeerAddress peer) {
        OutboundLink link = outbound.existingLink(peer);
        Upgrade last = upgrades.get(peer.workerId());
        boolean due =
                last == null
                        || (!last.isRunning()
                                && time.nanoTime() - last.endedNanos >= last.backoffNanos);
        if (!due || (link != null && link.status().kind() != LinkKind.LINK_KIND_RELAYED)) {
            return;
        }

        boolean failed = last != null && last.moved.getCount() > 0;
        Upgrade upgrade =
                new Upgrade(
                        peer,
                        last != null && failed
                                ? Math.min(2 * last.backoffNanos, MAX_BACKOFF_NANOS)
                                : FIRST_BACKOFF_NANOS,
                        null);
        if (started.tryAcquire()) {
            remember(upgrade);
            runInBackground(started, () -> tryMethods(upgrade));
        }
    }

    private void remember(Upgrade upgrade) {
        if (upgrades.size() >= options.maxLinks()) {
            upgrades.values().removeIf(other -> !other.isRunning());
        }
        upgrades.put(upgrade.peer.workerId(), upgrade);
    }

    /**
     * Tries the same methods for a download, after any search for this peer that is running.
     * Blocks.
     */
    Optional<DirectTunnel> openTunnel(PeerAddress peer) {
        CompletableFuture<Optional<DirectTunnel>> tunnel = new CompletableFuture<>();
        Upgrade search = new Upgrade(peer, FIRST_BACKOFF_NANOS, tunnel);
        try {
            started.acquire();
            try {
                for (Upgrade other = claim(search); other != null; other = claim(search)) {
                    other.ended.await();
                }
                tryMethods(search);
            } finally {
                started.release();
            }
        } catch (IOException | StatusRuntimeException e) {
            LOG.debug("A download stays on the relay: {}", e.getMessage());
        } catch (InterruptedException _) {
            Thread.currentThread().interrupt();
        }
        tunnel.complete(Optional.empty());
        return tunnel.join();
    }

    /** Makes a search the one for its peer, or returns the one that is still running. */
    private synchronized @Nullable Upgrade claim(Upgrade search) {
        Upgrade last = upgrades.get(search.peer.workerId());
        if (last != null && last.isRunning()) {
            return last;
        }
        remember(search);
        return null;
    }

    /** Takes part in a peer's upgrade of its link to this worker. */
    void onCall(String coordinator, RendezvousCall call) {
        if (METHODS.contains(call.getMethod()) && invited.tryAcquire()) {
            String target =
                    local.coordinators
                            .publicAddress(coordinator)
                            .filter(_ -> call.getFromNetwork())
                            .orElse(coordinator);
            runInBackground(
                    invited,
                    () ->
                            attempt(
                                    coordinator,
                                    call.getIpv6() ? overIpv6(target).orElse(target) : target,
                                    call.getPeerId(),
                                    call.getMethod(),
                                    null));
        }
    }

    /** Receives a connection that a peer has opened for this worker to send on. */
    void onDialBack(String peerId, SocketLink socket) {
        Upgrade upgrade = upgrades.get(peerId);
        if (upgrade == null || !upgrade.isRunning()) {
            socket.abort();
            return;
        }
        loop.limitUpload(socket);
        offer(upgrade, socket, LinkKind.LINK_KIND_DIAL_BACK);
    }

    private interface Task {
        void run() throws IOException, InterruptedException;
    }

    private void runInBackground(Semaphore permit, Task task) {
        try {
            threads.execute(() -> {
                try {
                    task.run();
                } catch (IOException | StatusRuntimeException | InterruptedException e) {
                    LOG.debug("A link stays on the relay: {}", e.getMessage());
                } finally {
                    permit.release();
                }
            });
        } catch (RejectedExecutionException e) {
            LOG.debug("No link is upgraded: the worker is closing");
        }
    }

    private void tryMethods(Upgrade upgrade) throws IOException, InterruptedException {
        try {
            RelayEndpoint relay =
                    RelayEndpoint.read(upgrade.peer.endpoint())
                            .orElseThrow(() -> new IOException(upgrade.peer + " has no relay"));
            String coordinator = local.coordinators.dialedAddress(relay);
            // Over loopback the coordinator cannot see where this worker is.
            String outside = local.coordinators.publicAddress(coordinator).orElse(coordinator);
            // The JDK prefers IPv4, and behind carrier-grade NAT only IPv6 leads to a home.
            for (String target :
                    Stream.concat(Stream.of(coordinator, outside), overIpv6(outside).stream())
                            .distinct()
                            .toList()) {
                for (DirectLinkMethod method : METHODS) {
                    upgrade.method = method;
                    boolean tried =
                            (target.equals(outside) || !isMapped(method))
                                    && attempt(
                                            coordinator,
                                            target,
                                            upgrade.peer.workerId(),
                                            method,
                                            upgrade);
                    if (upgrade.moved.await(tried ? ATTEMPT_MILLIS : 0, TimeUnit.MILLISECONDS)) {
                        return;
                    }
                }
            }
            LOG.info("No direct path to {} was found; the link stays on the relay", upgrade.peer);
        } finally {
            upgrade.endedNanos = time.nanoTime();
            upgrade.ended.countDown();
        }
    }

    /**
     * Returns a coordinator's IPv6 address; empty unless its name has addresses of both families.
     */
    private static Optional<String> overIpv6(String coordinator) throws UnknownHostException {
        int colon = coordinator.lastIndexOf(':');
        List<InetAddress> addresses =
                List.of(InetAddress.getAllByName(coordinator.substring(0, Math.max(0, colon))));
        return addresses.stream()
                .filter(address ->
                        address instanceof Inet6Address
                                && !(addresses.getFirst() instanceof Inet6Address))
                .filter(address -> !address.isLoopbackAddress())
                .map(address -> "[" + address.getHostAddress() + "]" + coordinator.substring(colon))
                .findFirst();
    }

    /**
     * Does this worker's part of one method.
     *
     * @param target the address at which the coordinator is called
     * @param upgrade null if this worker is the link's receiver
     * @return whether a connection may result
     */
    private boolean attempt(
            String coordinator,
            String target,
            String peerId,
            DirectLinkMethod method,
            @Nullable Upgrade upgrade)
            throws IOException, InterruptedException {
        try (Socket reserved = RingEventLoop.reservePort()) {
            int port = reserved.getLocalPort();
            RendezvousRequest own = request(coordinator, peerId, method, upgrade != null, port);
            // The connection stays open while punching, so that the router keeps its external port.
            ManagedChannel channel =
                    loop.configure(transport.to(target, PeerRule.COORDINATOR), port)
                            .disableRetry()
                            .proxyDetector(_ -> null)
                            .build();
            try {
                RendezvousReply peer =
                        DirectLinksGrpc.newBlockingStub(channel)
                                .withDeadlineAfter(
                                        time.stretch(RENDEZVOUS_MILLIS), TimeUnit.MILLISECONDS)
                                .rendezvous(own);
                return switch (method) {
                    case DIRECT_LINK_METHOD_PUNCH_SENDER_FIRST,
                            DIRECT_LINK_METHOD_PUNCH_RECEIVER_FIRST,
                            DIRECT_LINK_METHOD_PUNCH_TOGETHER ->
                            punch(own, peer, port, upgrade);
                    default ->
                            listens(method, upgrade != null)
                                    ? listen(own, peer, port)
                                    : dial(peerId, peer, upgrade);
                };
            } finally {
                channel.shutdownNow();
            }
        }
    }

    private RendezvousRequest request(
            String coordinator,
            String peerId,
            DirectLinkMethod method,
            boolean sender,
            int reservedPort) {
        RendezvousRequest.Builder request =
                RendezvousRequest.newBuilder()
                        .setWorkerId(options.workerId())
                        .setToken(local.coordinators.token(coordinator))
                        .setPeerId(peerId)
                        .setMethod(method)
                        .setInvited(!sender)
                        .addAllLanAddresses(LanAddresses.own());
        if (listens(method, sender)) {
            request.setPort(
                    isMapped(method)
                            ? local.mappedPort.apply(reservedPort).orElse(0)
                            : local.port.orElse(reservedPort));
        }
        return request.build();
    }

    private static boolean listens(DirectLinkMethod method, boolean sender) {
        return switch (method) {
            case DIRECT_LINK_METHOD_DIAL, DIRECT_LINK_METHOD_MAPPED_DIAL -> !sender;
            case DIRECT_LINK_METHOD_DIAL_BACK, DIRECT_LINK_METHOD_MAPPED_DIAL_BACK -> sender;
            default -> false;
        };
    }

    private static boolean isMapped(DirectLinkMethod method) {
        return method == DirectLinkMethod.DIRECT_LINK_METHOD_MAPPED_DIAL
                || method == DirectLinkMethod.DIRECT_LINK_METHOD_MAPPED_DIAL_BACK;
    }

    /**
     * Opens the reserved port for a moment and for this peer only, unless the usual port serves.
     */
    private boolean listen(RendezvousRequest own, RendezvousReply peer, int reservedPort) {
        List<InetAddress> hosts = List.copyOf(hosts(peer).keySet());
        boolean reachable = own.getPort() != 0 && !hosts.isEmpty();
        if (reachable && (isMapped(own.getMethod()) || local.port.isEmpty())) {
            InetAddress first = hosts.getFirst();
            ChannelFuture listener =
                    loop.listen(
                            new InetSocketAddress(
                                    first.isLoopbackAddress() ? first : null, reservedPort),
                            hosts,
                            time.stretch(NodeTls.HANDSHAKE_MILLIS),
                            serverTls(own.getPeerId()),
                            inbound::newSocketLink);
            Runnable close =
                    () -> {
                        var _ = listener.channel().close();
                    };
            var _ = time.timer().schedule(close, ATTEMPT_MILLIS, TimeUnit.MILLISECONDS);
        }
        return reachable;
    }

    /** Returns the hosts that may be the peer, and what kind of link each would give. */
    private static Map<InetAddress, LinkKind> hosts(RendezvousReply peer) {
        Map<InetAddress, LinkKind> hosts = new LinkedHashMap<>();
        Optional<InetAddress> observed = LanAddresses.parse(peer.getObservedAddress());
        if (observed.filter(InetAddress::isLoopbackAddress).isEmpty()) {
            LanAddresses.onLink(peer.getLanAddressesList())
                    .forEach(address -> hosts.put(address, LinkKind.LINK_KIND_LAN));
        }
        observed.ifPresent(address -> hosts.putIfAbsent(address, LinkKind.LINK_KIND_PUBLIC));
        return hosts;
    }

    /**
     * Returns the addresses at which a peer may be dialed, and what kind of link each would give.
     */
    static Map<InetSocketAddress, LinkKind> candidates(RendezvousReply peer) {
        Map<InetSocketAddress, LinkKind> candidates = new LinkedHashMap<>();
        if (isAllowed(peer.getPort())) {
            hosts(peer)
                    .forEach((host, kind) ->
                            candidates.put(new InetSocketAddress(host, peer.getPort()), kind));
        }
        return candidates;
    }

    private static boolean isAllowed(int port) {
        return port >= MIN_PORT && port <= MAX_PORT;
    }

    private boolean dial(String peerId, RendezvousReply peer, @Nullable Upgrade upgrade)
            throws InterruptedException {
        Map<InetSocketAddress, LinkKind> candidates = candidates(peer);
        if (candidates.isEmpty()) {
            return false;
        }
        time.sleep(HEAD_START_MILLIS, TimeUnit.MILLISECONDS); // until the peer listens
        candidates.forEach((address, kind) ->
                connect(
                        address,
                        0,
                        clientTls(peerId),
                        socket -> {
                            socket.sendPreface();
                            if (upgrade == null) {
                                socket.send(
                                        RingMessage.newBuilder().setHello(dialBackHello()).build());
                                inbound.accept(socket);
                            } else {
                                offer(upgrade, socket, kind);
                            }
                        }));
        return true;
    }

    private LinkHello.Builder dialBackHello() {
        return LinkHello.newBuilder()
                .setProtocol(ProtocolVersions.ours())
                .setWorkerId(options.workerId())
                .setDialBack(true);
    }

    /**
     * Opens one connection from both ends. A router that resets unknown connections lets the peer's
     * SYN pass only after its own side has dialed, so the order matters.
     */
    private boolean punch(
            RendezvousRequest own, RendezvousReply peer, int localPort, @Nullable Upgrade upgrade)
            throws InterruptedException {
        InetAddress host = LanAddresses.parse(peer.getObservedAddress()).orElse(null);
        if (host == null || !isAllowed(peer.getObservedPort())) {
            return false;
        }
        DirectLinkMethod peerFirst =
                upgrade == null
                        ? DirectLinkMethod.DIRECT_LINK_METHOD_PUNCH_SENDER_FIRST
                        : DirectLinkMethod.DIRECT_LINK_METHOD_PUNCH_RECEIVER_FIRST;
        if (own.getMethod() == peerFirst) {
            time.sleep(HEAD_START_MILLIS, TimeUnit.MILLISECONDS);
        }
        InetSocketAddress address = new InetSocketAddress(host, peer.getObservedPort());
        if (upgrade == null) {
            connect(address, localPort, serverTls(own.getPeerId()), inbound::accept);
        } else {
            connect(
                    address,
                    localPort,
                    clientTls(own.getPeerId()),
                    socket -> offer(upgrade, socket, LinkKind.LINK_KIND_HOLE_PUNCH));
        }
        time.sleep(HEAD_START_MILLIS, TimeUnit.MILLISECONDS); // until the SYN has passed the router
        return true;
    }

    private @Nullable SslContext serverTls(String peerId) {
        return transport.tls().map(node -> node.serving(PeerRule.worker(peerId))).orElse(null);
    }

    private @Nullable SslContext clientTls(String peerId) {
        return transport.tls().map(node -> node.dialling(PeerRule.worker(peerId))).orElse(null);
    }

    private void connect(
            InetSocketAddress address,
            int localPort,
            @Nullable SslContext tls,
            Consumer<SocketLink> onConnected) {
        SocketLink socket = new SocketLink(options, time);
        loop.connect(
                address,
                localPort,
                ATTEMPT_MILLIS,
                time.stretch(NodeTls.HANDSHAKE_MILLIS),
                tls,
                socket,
                false,
                failure -> {
                    if (failure == null) {
                        onConnected.accept(socket);
                    }
                });
    }

    private void offer(Upgrade upgrade, SocketLink socket, LinkKind unmappedKind) {
        LinkKind kind = isMapped(upgrade.method) ? LinkKind.LINK_KIND_PORT_MAPPING : unmappedKind;
        Standby.open(
                socket,
                new LinkOffer(options.workerId(), upgrade.peer, options.remoteCodecs()),
                kind,
                upgrade.tunnel != null,
                direct -> {
                    if (upgrade.tunnel == null
                            ? outbound.moveTo(direct)
                            : upgrade.tunnel.complete(Optional.of(new DirectTunnel(socket)))) {
                        LOG.info(
                                "The {} worker {} is direct now: {}",
                                upgrade.tunnel == null ? "link to" : "download from",
                                upgrade.peer.workerId(),
                                LinkKinds.name(kind));
                        upgrade.moved.countDown();
                    } else {
                        socket.abort();
                    }
                });
    }

    @Override
    public void close() {
        threads.shutdownNow();
    }
}
