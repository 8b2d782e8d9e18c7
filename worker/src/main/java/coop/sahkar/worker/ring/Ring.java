package coop.sahkar.worker.ring;

import coop.sahkar.proto.PoolClock;
import coop.sahkar.proto.time.Time;
import coop.sahkar.proto.tls.Revocations;
import coop.sahkar.proto.tls.Transport;
import coop.sahkar.worker.engine.Links;
import io.grpc.BindableService;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.security.PublicKey;
import java.util.List;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;

/** This worker's place in the ring: links out, links in, and the sessions that use them. */
public final class Ring implements AutoCloseable {
    private final Time time;
    private final RingOptions options;
    private final Transport transport;
    private final RingCounters counters = new RingCounters();
    private final SessionDirectory directory;
    private final RingEventLoop loop = new RingEventLoop();
    private final PolledLinks lent = new PolledLinks();
    private final OutboundLinks links;
    private final ScheduledExecutorService scheduler;
    private final InboundLinks service;
    private @Nullable RingServer server;

    /**
     * @param keys public key of a ticket's key id, or null when it is not known
     * @param relay the way to workers that can't be dialled
     * @param transport how links are made
     * @param time the clock of all link timeouts, and of the expiry of tickets and idle sessions
     */
    public Ring(
            RingOptions options,
            Function<String, @Nullable PublicKey> keys,
            RelayConnector relay,
            Transport transport,
            Time time) {
        this.time = time;
        this.options = options;
        this.transport = transport;
        this.directory = new SessionDirectory(options, keys, PoolClock.from(time));
        this.scheduler = time.newScheduler("ring-timer");
        this.links =
                new OutboundLinks(
                        options, directory, counters, scheduler, time, loop, lent, relay,
                        transport);
        this.service =
                new InboundLinks(
                        options,
                        directory,
                        new RingMessageDecoder(options.workerId(), directory, links, counters),
                        counters,
                        scheduler,
                        lent,
                        time);
        transport.tls().ifPresent(tls -> watch(tls.revocations()));
    }

    private void watch(Revocations revocations) {
        revocations.onChange(() -> service.endRevoked(revocations));
    }

    /**
     * Listens for other workers.
     *
     * @param bind where; port 0 picks a free one
     * @param others further services to host on the same port
     */
    public RingServer listen(InetSocketAddress bind, List<BindableService> others)
            throws IOException {
        RingServer started =
                RingServer.start(
                        options, loop, service::link, bind, others, transport, counters, time);
        server = started;
        InetAddress own = bind.getAddress();
        boolean anywhere = own == null || own.isAnyLocalAddress();
        links.listensAt(
                new InetSocketAddress(
                        anywhere ? InetAddress.getLoopbackAddress() : own, started.port()));
        var _ =
                scheduler.scheduleWithFixedDelay(
                        directory::sweep,
                        RingOptions.SWEEP_MILLIS,
                        RingOptions.SWEEP_MILLIS,
                        TimeUnit.MILLISECONDS);
        return started;
    }

    /** Where shards are entered and sessions found. */
    public SessionDirectory directory() {
        return directory;
    }

    /** The way out for this worker's engines. */
    public Links links() {
        return links;
    }

    /**
     * Dials a worker that stages here may soon send to: a session saved from a lost one need not
     * wait for that. A worker that does not answer is no news to anybody.
     */
    public void dialAhead(String workerId, String endpoint) {
        links.dialAhead(new PeerAddress(workerId, endpoint));
    }

    public RingCounters counters() {
        return counters;
    }

    /** Ends all links, those out in order, and stops listening. */
    @Override
    public void close() {
        links.close();
        service.close();
        if (server != null) {
            server.close();
        }
        scheduler.shutdownNow();
        loop.close();
    }
}
