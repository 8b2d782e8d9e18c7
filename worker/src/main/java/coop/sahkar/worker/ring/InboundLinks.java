package coop.sahkar.worker.ring;

import coop.sahkar.proto.time.Time;
import coop.sahkar.proto.tls.Revocations;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.net.Socket;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.Semaphore;
import java.util.function.BiConsumer;
import org.jspecify.annotations.Nullable;

/** The links that other workers have opened to this worker. */
final class InboundLinks {
    private static final int MAX_TUNNELS = 16;

    private final Semaphore tunnels = new Semaphore(MAX_TUNNELS);
    private volatile @Nullable InetSocketAddress localAddress;
    private final Time time;
    private final RingOptions options;
    private final SessionDirectory directory;
    private final RingMessageDecoder adapter;
    private final RingCounters counters;
    private final ScheduledExecutorService scheduler;
    private volatile BiConsumer<String, SocketLink> dialBackHandler = (_, socket) -> socket.abort();
    private final Map<String, InboundLink> links = new HashMap<>(); // guarded by itself

    InboundLinks(
            RingOptions options,
            SessionDirectory directory,
            RingMessageDecoder adapter,
            RingCounters counters,
            ScheduledExecutorService scheduler,
            Time time) {
        this.time = time;
        this.options = options;
        this.directory = directory;
        this.adapter = adapter;
        this.counters = counters;
        this.scheduler = scheduler;
    }

    /** Creates the local end of a newly accepted link. */
    SocketLink newSocketLink() {
        SocketLink socket = new SocketLink(options, time);
        accept(socket);
        return socket;
    }

    /** Waits for a peer's hello on a connection. */
    void accept(SocketLink socket) {
        new InboundLink(this, socket).start();
    }

    /** Sets the receiver of connections that a peer opens for this worker to send on. */
    void setDialBackHandler(BiConsumer<String, SocketLink> handler) {
        dialBackHandler = handler;
    }

    void onDialBack(String peerId, SocketLink socket) {
        dialBackHandler.accept(peerId, socket);
    }

    void setLocalAddress(InetSocketAddress address) {
        localAddress = address;
    }

    /** Connects a peer's tunnel to this worker's own port, which authenticates the peer again. */
    void serve(DirectTunnel tunnel) {
        InetSocketAddress address = localAddress;
        if (address == null || !tunnels.tryAcquire()) {
            tunnel.close();
            return;
        }
        Thread.startVirtualThread(() -> {
            try {
                tunnel.carry(new Socket(address.getAddress(), address.getPort()));
            } catch (IOException _) {
                tunnel.close(); // this worker is closing
            } finally {
                tunnels.release();
            }
        });
    }

    @Nullable InboundLink find(String sender) {
        synchronized (links) {
            return links.get(sender);
        }
    }

    long helloTimeoutMillis() {
        return time.stretch(options.connectTimeoutMillis());
    }

    long nanoTime() {
        return time.nanoTime();
    }

    String workerId() {
        return options.workerId();
    }

    RingMessageDecoder adapter() {
        return adapter;
    }

    RingCounters counters() {
        return counters;
    }

    ScheduledExecutorService scheduler() {
        return scheduler;
    }

    /**
     * Registers a link and closes any previous link from the same worker.
     *
     * @return false if the link limit is reached
     */
    boolean register(String sender, InboundLink link) {
        @Nullable InboundLink previous;
        synchronized (links) {
            if (links.size() >= options.maxLinks() && !links.containsKey(sender)) {
                return false;
            }
            previous = links.put(sender, link);
        }
        if (previous != null) {
            previous.closeReplaced();
        }
        return true;
    }

    /** Closes the links from workers whose certificate has been revoked. */
    void closeRevoked(Revocations revocations) {
        List<InboundLink> open;
        synchronized (links) {
            open = List.copyOf(links.values());
        }
        open.stream()
                .filter(link -> link.isRevoked(revocations))
                .forEach(InboundLink::closeRevoked);
    }

    /** Closes all links on shutdown. */
    void close() {
        List<InboundLink> open;
        synchronized (links) {
            open = List.copyOf(links.values());
        }
        open.forEach(InboundLink::close);
    }

    /**
     * Unregisters an ended link and notifies the stages.
     *
     * @param reason null if the link continues on another connection
     */
    void onLinkEnded(String sender, InboundLink link, @Nullable String reason) {
        synchronized (links) {
            links.remove(sender, link);
        }
        if (reason != null) {
            counters.brokenLinks.increment();
            directory.onPeerLost(sender, reason);
        }
    }
}
