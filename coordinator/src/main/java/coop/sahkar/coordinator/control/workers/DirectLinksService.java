package coop.sahkar.coordinator.control.workers;

import com.linecorp.armeria.server.ServiceRequestContext;
import coop.sahkar.base.net.AddressScope;
import coop.sahkar.coordinator.common.ClientAddresses;
import coop.sahkar.coordinator.control.PeerOrigin;
import coop.sahkar.coordinator.control.tunnel.RelayService;
import coop.sahkar.coordinator.routing.LatencyProbePlan;
import coop.sahkar.coordinator.state.PoolView;
import coop.sahkar.proto.Limits;
import coop.sahkar.proto.Problem;
import coop.sahkar.proto.v1.DirectLinksGrpc;
import coop.sahkar.proto.v1.RendezvousCall;
import coop.sahkar.proto.v1.RendezvousReply;
import coop.sahkar.proto.v1.RendezvousRequest;
import io.grpc.stub.ServerCallStreamObserver;
import io.grpc.stub.StreamObserver;
import java.net.Inet6Address;
import java.util.HashMap;
import java.util.Map;
import java.util.Optional;

/**
 * Introduces two workers that want a direct link. The link's sender calls first and waits; its peer
 * is invited over its control stream; then each learns the address from which the other has called.
 */
public final class DirectLinksService extends DirectLinksGrpc.DirectLinksImplBase {
    /** Calls of one worker that wait for its peers. */
    private static final int MAX_WAITING_PER_WORKER = 8;

    /** The longest IPv6 address. */
    private static final int MAX_ADDRESS_CHARS = 45;

    private final RelayService relay;
    private final WorkerControlService workers;
    private final PoolView pool;

    /** By sender, then by receiver. Guarded by itself. */
    private final Map<String, Map<String, Call>> waiting = new HashMap<>();

    /** One worker's half of a rendezvous. */
    private record Call(
            RendezvousRequest request,
            PeerOrigin origin,
            int sourcePort,
            StreamObserver<RendezvousReply> out) {}

    public DirectLinksService(RelayService relay, WorkerControlService workers, PoolView pool) {
        this.relay = relay;
        this.workers = workers;
        this.pool = pool;
    }

    @Override
    public void rendezvous(RendezvousRequest request, StreamObserver<RendezvousReply> out) {
        ServiceRequestContext context = ServiceRequestContext.currentOrNull();
        Call call =
                new Call(
                        request,
                        PeerOrigin.ofCurrentCall(),
                        context == null
                                ? 0
                                : ClientAddresses.tunnelSource(context)
                                        .orElse(context.remoteAddress())
                                        .getPort(),
                        out);
        ((ServerCallStreamObserver<RendezvousReply>) out).setOnCancelHandler(() -> forget(call));
        relay.authenticate(request.getWorkerId(), request.getToken())
                .or(() -> authorize(request))
                .or(() -> request.getInvited() ? complete(call) : start(call))
                .ifPresent(problem -> out.onError(RelayService.failure(problem)));
    }

    private Optional<Problem> authorize(RendezvousRequest request) {
        if (request.getLanAddressesCount() > Limits.MAX_LAN_ADDRESSES
                || request.getLanAddressesList().stream()
                        .anyMatch(text -> text.length() > MAX_ADDRESS_CHARS)) {
            return Optional.of(
                    Problem.of(
                            Problem.Kind.PROTOCOL,
                            "A worker may offer %d IP addresses."
                                    .formatted(Limits.MAX_LAN_ADDRESSES)));
        }
        boolean allowed =
                workers.wantsDirectLinks(request.getWorkerId())
                        && workers.wantsDirectLinks(request.getPeerId())
                        && ((LatencyProbePlan.mayBeNeighbours(
                                                pool.state(),
                                                request.getWorkerId(),
                                                request.getPeerId())
                                        && workers.mayLearnAddress(
                                                pool.state(),
                                                request.getWorkerId(),
                                                request.getPeerId()))
                                || relay.downloadsFrom(request.getWorkerId(), request.getPeerId())
                                || relay.downloadsFrom(request.getPeerId(), request.getWorkerId()));
        return allowed
                ? Optional.empty()
                : Optional.of(
                        Problem.of(
                                Problem.Kind.UNAUTHORIZED,
                                "Only workers that may be neighbours in a route or share a download, and that both want direct links, learn each other's address."));
    }

    private Optional<Problem> start(Call sender) {
        RendezvousRequest request = sender.request;
        synchronized (waiting) {
            Map<String, Call> calls =
                    waiting.computeIfAbsent(request.getWorkerId(), _ -> new HashMap<>());
            if (calls.size() >= MAX_WAITING_PER_WORKER
                    || calls.putIfAbsent(request.getPeerId(), sender) != null) {
                return Optional.of(
                        Problem.of(
                                Problem.Kind.OVERLOADED,
                                "The worker already waits for a rendezvous; try again later."));
            }
        }
        workers.invite(
                request.getPeerId(),
                RendezvousCall.newBuilder()
                        .setPeerId(request.getWorkerId())
                        .setMethodValue(request.getMethodValue())
                        .setIpv6(sender.origin.address() instanceof Inet6Address)
                        .setFromNetwork(!sender.origin.address().isLoopbackAddress())
                        .build());
        return Optional.empty();
    }

    private Optional<Problem> complete(Call receiver) {
        Call sender;
        synchronized (waiting) {
            sender =
                    waiting.getOrDefault(receiver.request.getPeerId(), Map.of())
                            .get(receiver.request.getWorkerId());
            if (sender == null
                    || sender.request.getMethodValue() != receiver.request.getMethodValue()) {
                return Optional.of(
                        Problem.of(
                                Problem.Kind.CANCELLED,
                                "The peer no longer waits for this rendezvous."));
            }
            forget(sender);
        }
        reply(sender, receiver);
        reply(receiver, sender);
        return Optional.empty();
    }

    private void forget(Call call) {
        synchronized (waiting) {
            waiting.computeIfPresent(
                    call.request.getWorkerId(),
                    (_, calls) -> {
                        calls.remove(call.request.getPeerId(), call);
                        return calls.isEmpty() ? null : calls;
                    });
        }
    }

    private static void reply(Call to, Call peer) {
        to.out.onNext(describe(peer.request, peer.origin, peer.sourcePort, to.origin));
        to.out.onCompleted();
    }

    /** Returns what a worker that has called from {@code viewer} learns of its peer. */
    static RendezvousReply describe(
            RendezvousRequest peer, PeerOrigin origin, int sourcePort, PeerOrigin viewer) {
        RendezvousReply.Builder reply = RendezvousReply.newBuilder().setPort(peer.getPort());
        // From further away, a private or loopback address would name a host in the viewer's own
        // home. If the peer itself is further away, the address is a proxy's.
        AddressScope scope = AddressScope.of(origin.address());
        if (scope.covers(viewer.scope()) && scope.covers(origin.scope())) {
            reply.setObservedAddress(origin.address().getHostAddress()).setObservedPort(sourcePort);
        }
        if (origin.sharesAddressWith(viewer)) {
            reply.addAllLanAddresses(peer.getLanAddressesList());
        }
        return reply.build();
    }
}
