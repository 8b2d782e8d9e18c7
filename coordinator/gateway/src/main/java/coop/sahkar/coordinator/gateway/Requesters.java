package coop.sahkar.coordinator.gateway;

import com.google.common.base.Enums;
import com.linecorp.armeria.common.HttpHeaderNames;
import com.linecorp.armeria.server.ServiceRequestContext;
import coop.sahkar.coordinator.GatewayPool;
import coop.sahkar.coordinator.accounts.ApiKeyAuthenticator;
import coop.sahkar.coordinator.accounts.ApiKeyAuthenticator.Result;
import coop.sahkar.coordinator.accounts.Caller;
import coop.sahkar.coordinator.accounts.Viewer;
import coop.sahkar.coordinator.common.ClientAddresses;
import coop.sahkar.coordinator.gateway.access.Requester;
import coop.sahkar.coordinator.gateway.core.GatewayOptions;
import coop.sahkar.coordinator.gateway.forward.ForwardedCallers;
import coop.sahkar.coordinator.gateway.http.Callers;
import coop.sahkar.coordinator.gateway.http.GuestView;
import coop.sahkar.coordinator.gateway.http.Viewers;
import coop.sahkar.coordinator.gateway.http.VisibilityPolicy;
import coop.sahkar.coordinator.gateway.page.PageVisibility;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.coordinator.state.WorkerRecord;
import coop.sahkar.proto.tls.NodeName;
import coop.sahkar.proto.tls.Role;
import coop.sahkar.proto.v1.ForwardedCaller;
import io.netty.util.NetUtil;
import java.net.InetAddress;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Collectors;

/**
 * Identifies the sender of a request for the interceptors, and stores its caller and visibility in
 * the request context ({@link Callers}).
 */
record Requesters(GatewayPool pool, GatewayOptions options, VisibilityPolicy policy) {

    /** Over HTTP, only a member's API key shows more than visitors see. */
    Requester identifyHttp(ServiceRequestContext context) {
        LocalRequests.addOllamaKey(context, options);
        return identify(context, false);
    }

    /**
     * Over gRPC, nodes other than guests' workers see names too. A pool without TLS has no
     * certificates; there, callers on the machine of this coordinator or of a worker count as
     * nodes, unless visitors see nothing.
     */
    Requester identifyGrpc(ServiceRequestContext context) {
        return identify(context, true);
    }

    /** Whether a request has an API key that this coordinator does not know, or not yet. */
    boolean hasUnknownKey(ServiceRequestContext context) {
        return Callers.authenticate(pool.accessControl().authenticator(), context)
                .equals(ApiKeyAuthenticator.KEY_UNKNOWN);
    }

    private Result authenticate(ServiceRequestContext context, boolean hadHostKey) {
        ApiKeyAuthenticator authenticator = pool.accessControl().authenticator();
        Result result =
                hadHostKey
                        ? new Result.Accepted(Caller.host())
                        : Callers.authenticate(authenticator, context);
        Callers.store(context, authenticator, result);
        return result;
    }

    /**
     * Checks the API key and the certificate again, and takes the rest from the first coordinator.
     */
    private Requester identifyForwarded(ServiceRequestContext context, ForwardedCaller caller) {
        Result authentication = authenticate(context, caller.getHostKey());
        if (caller.getLocal()) {
            Callers.markAsLocal(context);
        }
        PageVisibility visibility =
                Enums.getIfPresent(PageVisibility.class, caller.getVisibility())
                        .or(PageVisibility.NOTHING);
        Callers.setVisibility(context, visibility);
        Viewers.store(context, () -> viewer(context, false));
        return new Requester(
                authentication,
                visibility,
                hasCertificate(context),
                identifyGuest(context),
                false,
                options.publicAddress() != null);
    }

    private Requester identify(ServiceRequestContext context, boolean nodesSeeNames) {
        Optional<ForwardedCaller> forwarded = ForwardedCallers.of(context);
        if (forwarded.isPresent()) {
            return identifyForwarded(context, forwarded.get());
        }
        Result authentication = authenticate(context, false);
        if (options.publicAddress() == null
                && ClientAddresses.tunnelSource(context).isEmpty()
                && LocalRequests.isLocal(
                        context.remoteAddress().getAddress(),
                        context.request().headers(),
                        options.trustedProxies())) {
            Callers.markAsLocal(context);
        }
        PageVisibility visibility =
                authentication instanceof Result.Accepted(Caller caller)
                        ? policy.visibility(caller)
                        : policy.visitorVisibility();
        boolean hasCertificate = hasCertificate(context);
        boolean direct = isDirectPlaintext(context);
        if (nodesSeeNames
                && (hasCertificate
                        || (direct
                                && visibility == PageVisibility.POOL
                                && (isOnThisMachine(context)
                                        || !workersAtPeer(context).isEmpty())))) {
            visibility = PageVisibility.NAMES;
            Callers.markAsNode(context);
        }
        Callers.setVisibility(context, visibility);
        boolean trustsAddress = nodesSeeNames && direct && visibility == PageVisibility.NAMES;
        Viewers.store(context, () -> viewer(context, trustsAddress));
        return new Requester(
                authentication,
                visibility,
                hasCertificate,
                identifyGuest(context),
                direct,
                options.publicAddress() != null);
    }

    /**
     * Decides whose private data a request may read. Its API key decides, or else its certificate.
     *
     * @param trustsAddress whether a caller with neither counts as the node on its machine
     */
    private Viewer viewer(ServiceRequestContext context, boolean trustsAddress) {
        PoolState state = pool.accessControl().accounts().localState();
        Caller caller = Callers.find(context).filter(Caller::authenticated).orElse(null);
        if (caller != null) {
            return caller.isOperator()
                    ? Viewer.OPERATOR
                    : Viewer.ofAccount(state, caller.account());
        }
        NodeName node = certificate(context).orElse(null);
        if (node != null) {
            return switch (node.role()) {
                case COORDINATOR -> Viewer.OPERATOR;
                case WORKER -> Viewer.ofWorker(state, node.id());
                case CLIENT -> Viewer.VISITOR;
            };
        }
        if (!trustsAddress) {
            return Viewer.VISITOR;
        }
        return isOnThisMachine(context)
                ? Viewer.OPERATOR
                : new Viewer(false, "", workersAtPeer(context));
    }

    /** Stores the guest behind a request, if there is one. */
    private boolean identifyGuest(ServiceRequestContext context) {
        Optional<String> account =
                Callers.find(context)
                        .filter(Caller::isGuest)
                        .map(Caller::account)
                        .or(() ->
                                certificate(context)
                                        .filter(this::isGuestWorker)
                                        .flatMap(worker -> pool.standings().owner(worker.id())));
        account.ifPresent(id ->
                Callers.setGuest(
                        context,
                        () -> GuestView.of(pool.accessControl().accounts().localState(), id)));
        return account.isPresent();
    }

    boolean isGuestWorker(NodeName node) {
        return node.role() == Role.WORKER && pool.standings().isStranger(node.id());
    }

    private boolean hasCertificate(ServiceRequestContext context) {
        return certificate(context).filter(node -> !isGuestWorker(node)).isPresent();
    }

    private Optional<NodeName> certificate(ServiceRequestContext context) {
        return ForwardedCallers.certificate(context)
                .filter(peer ->
                        pool.transport()
                                .tls()
                                .filter(tls -> !tls.revocations().revoked(peer))
                                .isPresent());
    }

    private boolean isDirectPlaintext(ServiceRequestContext context) {
        return options.publicAddress() == null
                && pool.transport().tls().isEmpty()
                && !context.request().headers().contains(HttpHeaderNames.X_FORWARDED_FOR);
    }

    private static boolean isOnThisMachine(ServiceRequestContext context) {
        InetAddress peer = context.remoteAddress().getAddress();
        return peer.isLoopbackAddress() || peer.equals(context.localAddress().getAddress());
    }

    /** Returns the ids of the workers at the caller's IP address. */
    private Set<String> workersAtPeer(ServiceRequestContext context) {
        InetAddress peer = context.remoteAddress().getAddress();
        return pool.accessControl().accounts().localState().workers().values().stream()
                .filter(worker -> {
                    String host =
                            worker.endpoint().substring(0, worker.endpoint().lastIndexOf(':'));
                    return peer.equals(NetUtil.createInetAddressFromIpAddressString(host));
                })
                .map(WorkerRecord::id)
                .collect(Collectors.toSet());
    }
}
