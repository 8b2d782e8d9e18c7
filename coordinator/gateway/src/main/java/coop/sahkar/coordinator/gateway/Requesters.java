package coop.sahkar.coordinator.gateway;

import com.google.common.base.Enums;
import com.linecorp.armeria.common.HttpHeaderNames;
import com.linecorp.armeria.server.ServiceRequestContext;
import coop.sahkar.coordinator.GatewayPool;
import coop.sahkar.coordinator.accounts.ApiKeyAuthenticator;
import coop.sahkar.coordinator.accounts.ApiKeyAuthenticator.Result;
import coop.sahkar.coordinator.accounts.Caller;
import coop.sahkar.coordinator.common.ClientAddresses;
import coop.sahkar.coordinator.gateway.access.Requester;
import coop.sahkar.coordinator.gateway.core.GatewayOptions;
import coop.sahkar.coordinator.gateway.forward.ForwardedCallers;
import coop.sahkar.coordinator.gateway.http.Callers;
import coop.sahkar.coordinator.gateway.http.GuestView;
import coop.sahkar.coordinator.gateway.http.VisibilityPolicy;
import coop.sahkar.coordinator.gateway.page.PageVisibility;
import coop.sahkar.proto.tls.NodeName;
import coop.sahkar.proto.tls.Role;
import coop.sahkar.proto.v1.ForwardedCaller;
import io.netty.util.NetUtil;
import java.net.InetAddress;
import java.util.Optional;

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
     * Over gRPC, nodes other than guests' workers see everything too. A pool without TLS has no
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
                                && isOnNodeMachine(context)))) {
            visibility = PageVisibility.NAMES;
            Callers.markAsNode(context);
        }
        Callers.setVisibility(context, visibility);
        return new Requester(
                authentication,
                visibility,
                hasCertificate,
                identifyGuest(context),
                direct,
                options.publicAddress() != null);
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

    private boolean isOnNodeMachine(ServiceRequestContext context) {
        InetAddress peer = context.remoteAddress().getAddress();
        return peer.isLoopbackAddress()
                || peer.equals(context.localAddress().getAddress())
                || pool.accessControl().accounts().localState().workers().values().stream()
                        .map(worker ->
                                worker.endpoint().substring(0, worker.endpoint().lastIndexOf(':')))
                        .anyMatch(host ->
                                peer.equals(NetUtil.createInetAddressFromIpAddressString(host)));
    }
}
