package coop.sahkar.coordinator.control.status;

import coop.sahkar.base.PeriodicTask;
import coop.sahkar.coordinator.control.CoordinatorPasses;
import coop.sahkar.coordinator.raft.RatisLog;
import coop.sahkar.coordinator.state.command.LogUnavailableException;
import coop.sahkar.proto.time.Time;
import coop.sahkar.proto.tls.PeerRule;
import coop.sahkar.proto.tls.Transport;
import coop.sahkar.proto.v1.DescribePeerRequest;
import coop.sahkar.proto.v1.ForwardingGrpc;
import coop.sahkar.proto.v1.PeerDescription;
import io.grpc.Channel;
import io.grpc.ManagedChannel;
import io.grpc.StatusRuntimeException;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.SortedMap;
import java.util.concurrent.TimeUnit;
import java.util.function.BooleanSupplier;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The connections over which this coordinator forwards requests, and what the other coordinators
 * report about themselves. Thread-safe.
 */
public final class CoordinatorPeers implements AutoCloseable {
    /** Short, because a caller waits for it. */
    private static final int TIMEOUT_MILLIS = 2_000;

    private static final int POLL_MILLIS = 2_000;
    private static final int PING_SECONDS = 20;
    private static final Logger LOG = LoggerFactory.getLogger(CoordinatorPeers.class);

    private final String id;
    private final RatisLog log;
    private final Transport transport;
    private final BooleanSupplier hasCaKey;
    private final CoordinatorPasses passes;
    private final PoolStatusView status;
    private final Time time;
    private final PeriodicTask loop;
    private final Map<String, ManagedChannel> channels = new HashMap<>();
    private volatile List<PeerDescription> lastPoll = List.of();

    /** A coordinator that has just responded. */
    public record Peer(PeerDescription description, Channel channel) {
        public String id() {
            return description.getCoordinatorId();
        }
    }

    public CoordinatorPeers(
            String id,
            RatisLog log,
            Transport transport,
            BooleanSupplier hasCaKey,
            CoordinatorPasses passes,
            PoolStatusView status,
            Time time) {
        this.id = id;
        this.log = log;
        this.transport = transport;
        this.hasCaKey = hasCaKey;
        this.passes = passes;
        this.status = status;
        this.time = time;
        this.loop = new PeriodicTask("sahkar-peers", time);
    }

    /** Starts polling, so that the status and the dashboard never wait for another coordinator. */
    public void start() {
        status.setPeers(this::lastPoll);
        loop.start(this::poll, POLL_MILLIS);
    }

    private void poll() {
        closeChannels(address -> !addresses().containsValue(address));
        lastPoll =
                ids().stream()
                        .flatMap(peer -> reach(peer).stream())
                        .map(Peer::description)
                        .toList();
    }

    /** Describes the other coordinators that responded to the last poll. */
    public List<PeerDescription> lastPoll() {
        return lastPoll;
    }

    /** Describes this coordinator. */
    public PeerDescription self() {
        return status.counters()
                .setCoordinatorId(id)
                .setLeader(log.isLeader())
                .setHasCaKey(hasCaKey.getAsBoolean())
                .setAppliedIndex(log.appliedIndex())
                .build();
    }

    public String selfId() {
        return id;
    }

    /** Returns the ids of the other coordinators, in order. */
    public Set<String> ids() {
        return addresses().keySet();
    }

    private SortedMap<String, String> addresses() {
        return log.state().cluster().gatewaysExcept(id);
    }

    public CoordinatorPasses passes() {
        return passes;
    }

    public boolean isLeader() {
        return log.isLeader();
    }

    /** Like {@link #reach}; also empty during an election, and on the leader. */
    public Optional<Peer> reachLeader() {
        return reach(log.leaderId()).filter(peer -> peer.description().getLeader());
    }

    /** Calls another coordinator; empty if it is down. Blocks. */
    public Optional<Peer> reach(String peerId) {
        String address = addresses().get(peerId);
        ManagedChannel channel = address == null ? null : channel(address);
        if (channel == null) {
            return Optional.empty();
        }
        try {
            PeerDescription description =
                    ForwardingGrpc.newBlockingStub(channel)
                            .withDeadlineAfter(time.stretch(TIMEOUT_MILLIS), TimeUnit.MILLISECONDS)
                            .describe(
                                    DescribePeerRequest.newBuilder()
                                            .setPass(passes.current())
                                            .build());

            return Optional.of(new Peer(description, channel))
                    .filter(peer -> peer.id().equals(peerId));
        } catch (StatusRuntimeException e) {
            LOG.debug("cannot forward to {}: {}", peerId, e.getMessage());

            channel.resetConnectBackoff(); // which would grow to minutes
            return Optional.empty();
        }
    }

    /** Waits briefly until the local state includes what another coordinator has applied. */
    public void catchUp(long appliedIndex) {
        try {
            log.awaitApplied(appliedIndex, time.stretch(TIMEOUT_MILLIS));
        } catch (LogUnavailableException e) {
            LOG.debug("entry {} is not applied yet", appliedIndex, e);
        }
    }

    /** Returns null after {@link #close}. */
    private synchronized @Nullable ManagedChannel channel(String address) {
        if (loop.isClosed()) {
            return null;
        }
        return channels.computeIfAbsent(
                address,
                _ ->
                        transport
                                .to("dns:///" + address, PeerRule.COORDINATOR)
                                .keepAliveTime(time.stretch(PING_SECONDS), TimeUnit.SECONDS)
                                .keepAliveTimeout(time.stretch(PING_SECONDS), TimeUnit.SECONDS)
                                .keepAliveWithoutCalls(true)
                                .build());
    }

    private synchronized void closeChannels(Predicate<String> byAddress) {
        for (String address : channels.keySet().stream().filter(byAddress).toList()) {
            Objects.requireNonNull(channels.remove(address)).shutdownNow();
        }
    }

    @Override
    public void close() {
        loop.close();
        closeChannels(_ -> true);
    }
}
