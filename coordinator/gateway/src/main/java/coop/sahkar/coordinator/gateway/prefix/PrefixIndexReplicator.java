package coop.sahkar.coordinator.gateway.prefix;

import coop.sahkar.base.PeriodicTask;
import coop.sahkar.coordinator.GatewayPool;
import coop.sahkar.proto.time.Time;
import coop.sahkar.proto.tls.PeerRule;
import coop.sahkar.proto.tls.Transport;
import coop.sahkar.proto.v1.PrefixIndexEntry;
import coop.sahkar.proto.v1.PrefixIndexGrpc;
import coop.sahkar.proto.v1.PrefixIndexReply;
import coop.sahkar.proto.v1.PrefixIndexUpdate;
import io.grpc.ManagedChannel;
import io.grpc.Status;
import io.grpc.stub.StreamObserver;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Copies the changes of a {@link PrefixCacheIndex} to this coordinator's disk and to the other
 * coordinators, and receives theirs. No request waits for it.
 */
public final class PrefixIndexReplicator extends PrefixIndexGrpc.PrefixIndexImplBase
        implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(PrefixIndexReplicator.class);
    private static final long TICK_MILLIS = 100;
    private static final long RETRY_MILLIS = 2_000;
    private static final long TIMEOUT_MILLIS = 10_000;
    private static final int MAX_CHANGES_PER_CALL = 128;

    private final PrefixCacheIndex index;
    private final GatewayPool.IndexReplicas replicas;
    private final Transport transport;
    private final Time time;
    private final PrefixIndexFile file;
    private final PeriodicTask loop;

    /** By address; confined to the loop. */
    private final Map<String, Peer> peers = new HashMap<>();

    /** Restores the index, and starts copying. */
    public PrefixIndexReplicator(
            PrefixCacheIndex index,
            GatewayPool.IndexReplicas replicas,
            Transport transport,
            Time time) {
        this.index = index;
        this.replicas = replicas;
        this.transport = transport;
        this.time = time;
        this.file = new PrefixIndexFile(replicas.file(), index, time);
        this.loop = new PeriodicTask("prefix-index", time);
        loop.start(this::tick, 0, TICK_MILLIS, TimeUnit.MILLISECONDS);
    }

    private void tick() {
        List<String> addresses = replicas.peers().get();
        disconnectAllBut(addresses);
        addresses.forEach(address -> peers.computeIfAbsent(address, Peer::new).sendChanges());
        file.save();
    }

    private void disconnectAllBut(List<String> addresses) {
        peers.forEach((address, peer) -> {
            if (!addresses.contains(address)) {
                peer.channel.shutdown();
            }
        });
        peers.keySet().retainAll(addresses);
    }

    @Override
    public void share(PrefixIndexUpdate update, StreamObserver<PrefixIndexReply> out) {
        if (!replicas.passes().isValid(update.getPass())) {
            out.onError(
                    Status.PERMISSION_DENIED
                            .withDescription(
                                    "Only coordinators of this pool share its prefix index.")
                            .asRuntimeException());
            return;
        }
        try {
            if (!index.apply(update, false, time)) {
                // The sender has lost its file, so it needs the key and all entries again.
                loop.execute(() -> disconnectAllBut(List.of()));
            }
            out.onNext(PrefixIndexReply.getDefaultInstance());
            out.onCompleted();
        } catch (IllegalArgumentException e) {
            out.onError(
                    Status.INVALID_ARGUMENT.withDescription(e.getMessage()).asRuntimeException());
        }
    }

    /** Another coordinator, with at most one call in flight. */
    private final class Peer {
        private final ManagedChannel channel;
        private @Nullable Future<PrefixIndexReply> call;
        private long sentVersion;
        private long acknowledgedVersion;
        private long retryAtMillis = Long.MIN_VALUE;

        Peer(String address) {
            channel = transport.to("dns:///" + address, PeerRule.COORDINATOR).build();
        }

        void sendChanges() {
            if (call != null && call.isDone()) {
                if (call.state() == Future.State.SUCCESS) {
                    acknowledgedVersion = sentVersion;
                } else {
                    LOG.debug("{} did not take the prefix index", channel.authority());
                    retryAtMillis = time.monotonicMillis() + RETRY_MILLIS;
                    channel.resetConnectBackoff();
                }
                call = null;
            }
            if (call == null
                    && acknowledgedVersion < index.version()
                    && time.monotonicMillis() >= retryAtMillis) {
                PrefixCacheIndex.Changes changes =
                        index.changesSince(acknowledgedVersion, MAX_CHANGES_PER_CALL, time);
                List<PrefixIndexEntry> own =
                        changes.update().getEntriesList().stream()
                                .filter(PrefixIndexEntry::getOwn)
                                .toList();
                sentVersion = changes.version();
                call =
                        PrefixIndexGrpc.newFutureStub(channel)
                                .withDeadlineAfter(
                                        time.stretch(TIMEOUT_MILLIS), TimeUnit.MILLISECONDS)
                                .share(
                                        changes.update().toBuilder()
                                                .clearEntries()
                                                .addAllEntries(own)
                                                .setPass(replicas.passes().current())
                                                .build());
            }
        }
    }

    @Override
    public void close() {
        if (!loop.isClosed()) {
            loop.execute(() -> {
                tick();
                disconnectAllBut(List.of());
            });
        }
        loop.finish(TIMEOUT_MILLIS, TimeUnit.MILLISECONDS);
    }
}
