package coop.sahkar.model.store.publish;

import com.google.protobuf.ByteString;
import coop.sahkar.base.relay.RelayListener;
import coop.sahkar.base.relay.RelayedSockets;
import coop.sahkar.proto.time.Time;
import coop.sahkar.proto.tls.Transport;
import coop.sahkar.proto.v1.OfferAccepted;
import coop.sahkar.proto.v1.OfferRequest;
import coop.sahkar.proto.v1.PublishersGrpc;
import coop.sahkar.proto.v1.RelayAnswer;
import coop.sahkar.proto.v1.RelayCall;
import io.grpc.Channel;
import io.grpc.Status;
import io.grpc.stub.StreamObserver;
import java.net.InetSocketAddress;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;

/**
 * Offers a publisher's model at the relay of every coordinator, and renews the offers until it is
 * closed. Workers can then download from a publisher that accepts no connections. Thread-safe.
 */
public final class PublisherRelay implements AutoCloseable {
    private static final int MAX_COORDINATORS = 32;
    private static final long FIRST_REPLY_MILLIS = 10_000;

    /** The wait for the remaining coordinators once one has accepted; some may be down. */
    private static final long OTHER_REPLIES_MILLIS = 2_000;

    private final OfferRequest request;
    private final InetSocketAddress localAddress;
    private final Time time;
    private final RelayedSockets sockets;
    private final ScheduledExecutorService executor;
    private final CountDownLatch acceptedOrAllReplied = new CountDownLatch(1);
    private final CountDownLatch allReplied = new CountDownLatch(1);

    // The fields below are guarded by this.
    private final Map<String, Offer> byAddress = new HashMap<>();
    private final Map<String, Offer> byCoordinatorId = new HashMap<>();
    private boolean closed;

    /**
     * Creates the client without connecting.
     *
     * @param localAddress the address at which this process reaches its own tensor service
     */
    public PublisherRelay(
            OfferRequest request, InetSocketAddress localAddress, Transport transport, Time time) {
        this.request = request;
        this.localAddress = localAddress;
        this.time = time;
        this.sockets = new RelayedSockets(transport, time);
        this.executor = time.newScheduler("publisher-relay");
    }

    /**
     * Sends the offer to these coordinators and to those they name, and waits for their replies.
     *
     * @return whether a coordinator has accepted it
     */
    public boolean start(List<String> coordinators) throws InterruptedException {
        add(coordinators);
        if (acceptedOrAllReplied.await(time.stretch(FIRST_REPLY_MILLIS), TimeUnit.MILLISECONDS)) {
            var _ = allReplied.await(OTHER_REPLIES_MILLIS, TimeUnit.MILLISECONDS);
        }
        synchronized (this) {
            return !byCoordinatorId.isEmpty();
        }
    }

    private synchronized void add(List<String> coordinators) {
        for (String address : coordinators) {
            if (!closed && byAddress.size() < MAX_COORDINATORS && !byAddress.containsKey(address)) {
                Offer offer = new Offer(address);
                byAddress.put(address, offer);
                offer.listener.start();
            }
        }
        updateLatches();
    }

    private synchronized void onAccepted(Offer offer, OfferAccepted accepted) {
        if (offer.superseded) {
            return;
        }
        Offer previous = byCoordinatorId.put(accepted.getCoordinatorId(), offer);
        if (previous != null && !previous.equals(offer)) {
            // Two addresses of one coordinator, which keeps only one stream per publisher.
            previous.superseded = true;
            previous.listener.close();
        }
        offer.replied = true;
        add(accepted.getOtherCoordinatorsList());
    }

    private synchronized void onFailed(Offer offer) {
        offer.replied = true;
        updateLatches();
    }

    private void updateLatches() {
        boolean complete = byAddress.values().stream().allMatch(offer -> offer.replied);
        if (complete) {
            allReplied.countDown();
        }
        if (complete || !byCoordinatorId.isEmpty()) {
            acceptedOrAllReplied.countDown();
        }
    }

    @Override
    public synchronized void close() {
        closed = true;
        byAddress.values().forEach(offer -> offer.listener.close());
        executor.shutdownNow();
        sockets.close();
    }

    /** The offer at one address. */
    private final class Offer implements RelayListener.Registration {
        final RelayListener listener;
        boolean replied;
        boolean superseded;
        private volatile ByteString token = ByteString.EMPTY;

        Offer(String address) {
            listener = new RelayListener(this, address, localAddress, sockets, executor, time);
        }

        @Override
        public void open(Channel channel, StreamObserver<RelayCall> calls) {
            PublishersGrpc.newStub(channel).offer(request, calls);
        }

        @Override
        public RelayAnswer.Builder credentials() {
            return RelayAnswer.newBuilder().setWorkerId(request.getPublisherId()).setToken(token);
        }

        @Override
        public void onAccepted(OfferAccepted accepted) {
            token = accepted.getToken();
            PublisherRelay.this.onAccepted(this, accepted);
        }

        @Override
        public void onLost(Status status) {
            onFailed(this);
        }
    }
}
