package coop.sahkar.client.pool;

import coop.sahkar.client.CoordinatorAddress;
import coop.sahkar.client.InferenceException;
import coop.sahkar.client.provider.Failure;
import coop.sahkar.client.provider.FailureKind;
import io.grpc.Channel;
import io.grpc.Status;
import io.grpc.StatusRuntimeException;
import java.util.ArrayList;
import java.util.List;
import java.util.function.Function;
import java.util.regex.Pattern;

/**
 * The coordinators that a client knows: the configured ones and those discovered from them. The one
 * that last responded is tried first. Thread-safe.
 */
final class CoordinatorRing {
    private static final System.Logger LOG = System.getLogger(CoordinatorRing.class.getName());
    private static final int MAX_COORDINATORS = 32;
    private static final Pattern LOCAL_HOST =
            Pattern.compile("(?i)localhost|127(\\.\\d+){3}|0\\.0\\.0\\.0|\\[?[0:]+1?]?");

    private final Function<CoordinatorAddress, CoordinatorChannel> channelFactory;
    private final List<CoordinatorChannel> coordinators; // guarded by this
    private int preferred; // guarded by this
    private boolean closed; // guarded by this

    /**
     * Creates the ring.
     *
     * @param channelFactory creates a channel without connecting it
     */
    CoordinatorRing(
            List<CoordinatorAddress> coordinators,
            Function<CoordinatorAddress, CoordinatorChannel> channelFactory) {
        this.channelFactory = channelFactory;
        this.coordinators = new ArrayList<>(coordinators.stream().map(channelFactory).toList());
    }

    /** Returns every coordinator once, the preferred one first and unreachable ones last. */
    synchronized List<CoordinatorChannel> inOrder() {
        List<CoordinatorChannel> order = new ArrayList<>(coordinators.size());
        List<CoordinatorChannel> failed = new ArrayList<>();
        for (int i = 0; i < coordinators.size(); i++) {
            CoordinatorChannel next = coordinators.get((preferred + i) % coordinators.size());
            (next.hasFailed() ? failed : order).add(next);
        }
        order.addAll(failed);
        return order;
    }

    synchronized void prefer(CoordinatorChannel coordinator) {
        preferred = Math.max(0, coordinators.indexOf(coordinator));
    }

    /** Runs a unary RPC on the first reachable coordinator. */
    <A> A call(Function<Channel, A> rpc) {
        List<String> unreachable = new ArrayList<>();
        Status lastStatus = Status.UNAVAILABLE;
        for (CoordinatorChannel coordinator : inOrder()) {
            try {
                A reply = rpc.apply(coordinator.channel());
                prefer(coordinator);
                return reply;
            } catch (StatusRuntimeException e) {
                String address = coordinator.address().toString();
                lastStatus = e.getStatus();
                if (lastStatus.getCode() != Status.Code.UNAVAILABLE) {
                    throw InferenceException.of(PoolMessages.failure(lastStatus, address));
                }
                unreachable.add(address);
            }
        }
        throw InferenceException.of(unreachable(unreachable, lastStatus));
    }

    /**
     * Adds the unknown addresses from a coordinator's list of its peers, as failover targets.
     * Loopback addresses of a remote pool are skipped, since they would lead to this machine.
     */
    synchronized void addDiscovered(List<String> addresses) {
        boolean localPool = coordinators.stream().anyMatch(c -> isLocalOnly(c.address()));
        for (String address : addresses) {
            try {
                CoordinatorAddress parsed = CoordinatorAddress.parse(address);
                boolean known = coordinators.stream().anyMatch(c -> c.address().equals(parsed));
                boolean usable = localPool || !isLocalOnly(parsed);
                if (usable && !known && !closed && coordinators.size() < MAX_COORDINATORS) {
                    coordinators.add(channelFactory.apply(parsed));
                }
            } catch (IllegalArgumentException e) {
                LOG.log(System.Logger.Level.DEBUG, "ignoring an invalid coordinator address", e);
            }
        }
    }

    private static boolean isLocalOnly(CoordinatorAddress address) {
        return LOCAL_HOST.matcher(address.host()).matches();
    }

    synchronized void close() {
        closed = true;
        coordinators.forEach(CoordinatorChannel::close);
    }

    static Failure unreachable(List<String> triedAddresses, Status status) {
        return Failure.of(
                FailureKind.NETWORK,
                "No coordinator responds at %s; check the address, that one is running, and that the CA certificate is specified if it uses TLS."
                        .formatted(String.join(", ", triedAddresses)),
                status.asException());
    }
}
