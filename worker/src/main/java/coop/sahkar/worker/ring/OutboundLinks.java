package coop.sahkar.worker.ring;

import coop.sahkar.proto.HiddenCodec;
import coop.sahkar.proto.RelayEndpoint;
import coop.sahkar.proto.RouteStage;
import coop.sahkar.proto.SealedTicket;
import coop.sahkar.proto.time.Time;
import coop.sahkar.proto.tls.PeerRule;
import coop.sahkar.proto.tls.Revocations;
import coop.sahkar.proto.tls.Transport;
import coop.sahkar.worker.stage.HandoverMessage;
import coop.sahkar.worker.stage.Links;
import coop.sahkar.worker.stage.StageMessage;
import io.grpc.netty.shaded.io.netty.channel.ChannelFuture;
import io.grpc.netty.shaded.io.netty.handler.ssl.SslContext;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.UnknownHostException;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * This worker's outbound links, one per peer, created on demand.
 *
 * <p>The next send to a lost peer reconnects, subject to exponential backoff so that a dead peer
 * costs little. Messages sent during the backoff are dropped and the peer is reported as lost. Only
 * session close messages are resent later ({@link RecentCloses}), because nothing else frees the
 * session's resources on the peer.
 */
final class OutboundLinks implements Links {
    private static final Logger log = LoggerFactory.getLogger(OutboundLinks.class);

    private final RingOptions options;
    private final SessionDirectory directory;
    private final RingCounters counters;
    private final ScheduledExecutorService scheduler;
    private final Time time;
    private final RingEventLoop loop;
    private final RelayConnector relay;
    private final Transport transport;
    private final Uplink uplink = new Uplink();
    private final Map<PeerAddress, Peer> peers = new HashMap<>(); // guarded by itself
    private volatile @Nullable InetSocketAddress localAddress;
    private volatile Consumer<PeerAddress> onRelayed = _ -> {};
    private boolean closed; // guarded by peers

    /** The link to one peer and its reconnect state. */
    private static final class Peer {
        @Nullable OutboundLink link;
        int failures;
        long retryAtNanos;
        String lastReason = "";
        final RecentCloses pendingCloses = new RecentCloses();
        boolean resendScheduled;

        /** True if the link was opened in advance and nothing has been sent to the peer since. */
        boolean preconnected;

        boolean isUnused() {
            return preconnected && link != null;
        }
    }

    /**
     * Creates the link table without connecting.
     *
     * @param relay the path to workers that do not accept inbound connections
     * @param transport determines whether links use TLS
     */
    OutboundLinks(
            RingOptions options,
            SessionDirectory directory,
            RingCounters counters,
            ScheduledExecutorService scheduler,
            Time time,
            RingEventLoop loop,
            RelayConnector relay,
            Transport transport) {
        this.options = options;
        this.directory = directory;
        this.counters = counters;
        this.scheduler = scheduler;
        this.time = time;
        this.loop = loop;
        this.relay = relay;
        this.transport = transport;
        transport
                .tls()
                .ifPresent(
                        tls -> tls.revocations().onChange(() -> closeRevoked(tls.revocations())));
    }

    /**
     * Sets the address at which this worker connects to itself if it runs several stages of a
     * route.
     */
    void setLocalAddress(InetSocketAddress address) {
        localAddress = address;
    }

    @Override
    public void send(RouteStage to, StageMessage message) {
        if (message instanceof StageMessage.Close close) {
            directory.onCloseSent(close.session(), close.epoch(), to.span().first());
        } else if (message instanceof HandoverMessage handover) {
            directory.onHandoverSent(handover.ticket());
        }
        AddressedMessage addressed = new AddressedMessage(message, to.span().first());
        PeerAddress address = PeerAddress.of(to);
        OutboundLink link = null;
        String reason = "";
        boolean needsConnect = false;
        synchronized (peers) {
            if (closed) {
                return;
            }
            Peer peer = getOrCreatePeer(address);
            if (peer != null) {
                peer.preconnected = false;
            }
            if (peer == null) {
                reason = "this worker has reached its link limit";
            } else if (peer.link != null) {
                link = peer.link;
            } else if (time.nanoTime() - peer.retryAtNanos < 0) {
                reason = "the link failed recently (" + peer.lastReason + ")";
            } else {
                link = createLink(address, peer);
                needsConnect = true;
            }
            if (peer != null && message instanceof StageMessage.Close) {
                peer.pendingCloses.add(addressed, time.nanoTime());
                if (link == null) {
                    scheduleCloseResend(address, peer);
                }
            }
        }
        if (link == null) {
            directory.onPeerLost(address.workerId(), reason);
            return;
        }
        link.send(addressed);
        if (needsConnect) {
            connectAsync(link);
        }
        if (uplink.heldBytes() > options.maxQueuedBytes()) {
            // The fullest link, so that a peer that stops reading harms only its own sessions.
            allLinks().stream()
                    .max(Comparator.comparingLong(OutboundLink::backlogBytes))
                    .filter(fullest -> fullest.backlogBytes() > 0)
                    .ifPresent(OutboundLink::failAsFull);
        }
    }

    private List<OutboundLink> allLinks() {
        synchronized (peers) {
            return peers.values().stream().map(peer -> peer.link).filter(Objects::nonNull).toList();
        }
    }

    @Override
    public HiddenCodec codec(RouteStage to) {
        OutboundLink link = existingLink(PeerAddress.of(to));
        return link == null ? HiddenCodec.F32 : link.codec();
    }

    @Override
    public long delayNanos(RouteStage to) {
        OutboundLink link = existingLink(PeerAddress.of(to));
        return link == null ? 0 : link.delayNanos();
    }

    @Override
    public double nanosPerByte(RouteStage to) {
        OutboundLink link = existingLink(PeerAddress.of(to));
        return link == null ? 0 : link.nanosPerByte();
    }

    @Override
    public boolean isCongested(RouteStage to) {
        OutboundLink link = existingLink(PeerAddress.of(to));
        return link != null && link.isCongested();
    }

    @Override
    public boolean isDelivering(RouteStage to) {
        OutboundLink link = existingLink(PeerAddress.of(to));
        return link != null && link.isDelivering();
    }

    @Nullable OutboundLink existingLink(PeerAddress address) {
        synchronized (peers) {
            Peer peer = peers.get(address.key());
            return peer == null ? null : peer.link;
        }
    }

    /** Sets the listener for links that are being opened through a relay. */
    void onRelayed(Consumer<PeerAddress> listener) {
        onRelayed = listener;
    }

    /** Makes a direct connection the link to a relayed peer; false if it is not needed. */
    boolean moveTo(Standby direct) {
        PeerAddress address = direct.offer().peer();
        OutboundLink existing;
        synchronized (peers) {
            Peer peer = closed ? null : getOrCreatePeer(address);
            if (peer == null) {
                return false;
            }
            existing = peer.link;
            if (existing == null) {
                createLink(address, peer).openOn(direct);
                return true;
            }
        }
        return existing.moveTo(direct);
    }

    /** Connects in advance to a peer that may soon be needed, unless that requires a relay. */
    void preconnect(PeerAddress address) {
        if (RelayEndpoint.relayed(address.endpoint())) {
            return; // a relay requires a session ticket
        }
        OutboundLink link;
        synchronized (peers) {
            long unusedLinks = peers.values().stream().filter(Peer::isUnused).count();
            Peer peer =
                    closed || unusedLinks >= RingOptions.MAX_PRECONNECTED_LINKS
                            ? null
                            : getOrCreatePeer(address);
            if (peer == null || peer.link != null || time.nanoTime() - peer.retryAtNanos < 0) {
                return;
            }
            link = createLink(address, peer);
            peer.preconnected = true;
        }
        connectAsync(link);
    }

    /** Reconnects to a peer that may have missed close messages. */
    private void reconnectToResendCloses(PeerAddress address) {
        OutboundLink link;
        synchronized (peers) {
            Peer peer = closed ? null : peers.get(address.key());
            if (peer == null) {
                return;
            }
            peer.resendScheduled = false;
            if (peer.link != null || peer.pendingCloses.toResend(time.nanoTime()).isEmpty()) {
                return;
            }
            link = createLink(address, peer);
            peer.preconnected = true;
        }
        connectAsync(link);
    }

    /** Creates a link and queues the close messages that the peer may have missed. */
    private OutboundLink createLink(PeerAddress address, Peer peer) {
        OutboundLink link =
                new OutboundLink(address, options, uplink, counters, this::onBroken, time);
        peer.link = link;
        peer.pendingCloses.toResend(time.nanoTime()).forEach(link::send);
        return link;
    }

    private @Nullable Peer getOrCreatePeer(PeerAddress address) {
        Peer existing = peers.get(address.key());
        if (existing != null) {
            return existing;
        }
        if (peers.size() >= options.maxLinks()) {
            peers.values().removeIf(peer -> peer.link == null);
        }
        if (peers.size() >= options.maxLinks()) {
            return null;
        }
        Peer created = new Peer();
        created.retryAtNanos = time.nanoTime();
        peers.put(address.key(), created);
        return created;
    }

    // Connecting may load classes and resolve names, so it must not run on the engine thread.
    private void connectAsync(OutboundLink link) {
        try {
            scheduler.execute(() -> connect(link));
            var _ =
                    scheduler.schedule(
                            link::onConnectTimeout,
                            link.connectTimeoutMillis(),
                            TimeUnit.MILLISECONDS);
        } catch (RejectedExecutionException e) {
            link.fail("this worker is closing");
        }
    }

    private void connect(OutboundLink link) {
        InetSocketAddress local = localAddress;
        if (local != null && link.peer().workerId().equals(options.workerId())) {
            // The advertised address may not be reachable from this machine.
            link.connect(loop, local, options.loopbackCodecs(), sslContext(link));
            return;
        }
        if (RelayEndpoint.relayed(link.peer().endpoint())) {
            connectThroughRelay(link);
            onRelayed.accept(link.peer());
            return;
        }
        InetSocketAddress address = link.peer().socketAddress().orElse(null);
        if (address == null) {
            link.fail("its endpoint is not of the form host:port");
            return;
        }
        InetAddress resolved;
        try {
            resolved = InetAddress.getByName(address.getHostString());
        } catch (UnknownHostException e) {
            link.fail("its host name is unknown: " + address.getHostString());
            return;
        }
        List<HiddenCodec> codecs =
                resolved.isLoopbackAddress() ? options.loopbackCodecs() : options.remoteCodecs();
        link.connect(
                loop, new InetSocketAddress(resolved, address.getPort()), codecs, sslContext(link));
    }

    /** Returns a TLS context that accepts only the expected worker; null for plaintext. */
    private @Nullable SslContext sslContext(OutboundLink link) {
        PeerRule expected = PeerRule.worker(link.peer().workerId());
        return transport.tls().map(tls -> tls.dialling(expected)).orElse(null);
    }

    /** Closes the links to workers whose certificate has been revoked. */
    private void closeRevoked(Revocations revocations) {
        allLinks().stream()
                .filter(link -> link.isRevoked(revocations))
                .forEach(link -> link.fail("its certificate is revoked"));
    }

    private void connectThroughRelay(OutboundLink link) {
        String worker = link.peer().workerId();
        RelayEndpoint endpoint = RelayEndpoint.read(link.peer().endpoint()).orElse(null);
        SealedTicket ticket = directory.findTicketFor(worker);
        if (endpoint == null || !endpoint.workerId().equals(worker)) {
            link.fail("its endpoint is not of the form relay://host:port/" + worker);
        } else if (ticket == null) {
            link.fail("no local session has a ticket that names it, which the relay requires");
        } else {
            try {
                link.connect(
                        loop,
                        relay.open(endpoint, ticket),
                        options.remoteCodecs(),
                        sslContext(link));
            } catch (IOException e) {
                link.fail(String.valueOf(e.getMessage()));
            }
        }
    }

    private void onBroken(OutboundLink link, String reason) {
        log.info("Lost {}: {}", link.peer(), reason);
        boolean unused = false;
        synchronized (peers) {
            Peer peer = peers.get(link.peer().key());
            if (peer != null && peer.link == link) {
                unused = peer.preconnected && !link.wasOpen();
                peer.link = null;
                peer.failures = link.wasOpen() ? 1 : peer.failures + 1;
                peer.retryAtNanos = time.nanoTime() + backoffNanos(peer.failures);
                peer.lastReason = reason;
                scheduleCloseResend(link.peer(), peer);
            }
        }
        if (!unused) {
            directory.onPeerLost(link.peer().workerId(), reason);
        }
    }

    /** Schedules a reconnect to a lost peer if it may have missed close messages. */
    private void scheduleCloseResend(PeerAddress address, Peer peer) {
        long now = time.nanoTime();
        boolean relayed = RelayEndpoint.relayed(address.endpoint());
        if (closed
                || relayed
                || peer.resendScheduled
                || peer.pendingCloses.toResend(now).isEmpty()) {
            return;
        }
        peer.resendScheduled = true;
        long waitNanos = Math.max(0, peer.retryAtNanos - now);
        try {
            var _ =
                    scheduler.schedule(
                            () -> reconnectToResendCloses(address),
                            waitNanos,
                            TimeUnit.NANOSECONDS);
        } catch (RejectedExecutionException e) {
            log.debug("This worker is closing; close messages for {} are not resent", address);
        }
    }

    private static long backoffNanos(int failures) {
        long doubled = RingOptions.FIRST_BACKOFF_MILLIS << Math.min(failures - 1, 10);
        return TimeUnit.MILLISECONDS.toNanos(Math.min(doubled, RingOptions.MAX_BACKOFF_MILLIS));
    }

    /** Closes all links gracefully. Later sends are ignored. */
    void close() {
        List<OutboundLink> open;
        synchronized (peers) {
            closed = true;
            open = allLinks();
            peers.clear();
        }
        List<ChannelFuture> closing = new ArrayList<>();
        for (OutboundLink link : open) {
            ChannelFuture channel = link.close();
            if (channel != null) {
                closing.add(channel);
            }
        }
        closing.forEach(OutboundLinks::awaitClosed);
    }

    private static void awaitClosed(ChannelFuture closed) {
        try {
            if (!closed.await(RingOptions.CLOSE_TIMEOUT_MILLIS, TimeUnit.MILLISECONDS)) {
                var _ = closed.channel().close();
            }
        } catch (InterruptedException e) {
            var _ = closed.channel().close();
            Thread.currentThread().interrupt();
        }
    }
}
