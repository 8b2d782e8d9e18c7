package coop.sahkar.coordinator.gateway.forward;

import com.google.protobuf.ByteString;
import com.linecorp.armeria.server.DecoratingHttpServiceFunction;
import com.linecorp.armeria.server.ServiceRequestContext;
import coop.sahkar.coordinator.accounts.Caller;
import coop.sahkar.coordinator.common.ClientAddresses;
import coop.sahkar.coordinator.gateway.http.Callers;
import coop.sahkar.proto.tls.NodeName;
import coop.sahkar.proto.tls.NodeTls;
import coop.sahkar.proto.tls.Role;
import coop.sahkar.proto.v1.ForwardedCaller;
import coop.sahkar.proto.v1.NodeReference;
import io.netty.util.AttributeKey;
import java.net.InetAddress;
import java.net.UnknownHostException;
import java.util.Optional;

/**
 * Carries a caller's identity from one coordinator to another. A forwarded request arrives on a
 * coordinator's connection, so nothing about that connection may decide its rights.
 */
public final class ForwardedCallers {
    private static final AttributeKey<ForwardedCaller> CALLER =
            AttributeKey.valueOf(ForwardedCallers.class, "CALLER");

    private ForwardedCallers() {}

    /** Returns the original caller; empty unless another coordinator forwarded the request. */
    public static Optional<ForwardedCaller> of(ServiceRequestContext context) {
        return Optional.ofNullable(context.attr(CALLER));
    }

    /** Returns the name in the original caller's certificate, whether forwarded or not. */
    public static Optional<NodeName> certificate(ServiceRequestContext context) {
        Optional<NodeName> peer = NodeTls.peer(context.sslSession());
        ForwardedCaller caller = context.attr(CALLER);
        if (caller == null) {
            return peer;
        }
        NodeReference node = caller.getNode();
        return peer.filter(_ -> caller.hasNode())
                .map(sender ->
                        new NodeName(
                                sender.coop(),
                                Role.fromWire(node.getRole()),
                                node.getId(),
                                caller.getEnrolment()));
    }

    /**
     * Wraps a decorator so that it sees a request only at the coordinator that first receives it.
     */
    public static DecoratingHttpServiceFunction unlessForwarded(
            DecoratingHttpServiceFunction decorator) {
        return (delegate, context, request) ->
                context.hasAttr(CALLER)
                        ? delegate.serve(context, request)
                        : decorator.serve(delegate, context, request);
    }

    static ForwardedCaller describe(ServiceRequestContext context) {
        Optional<Caller> caller = Callers.find(context);
        ForwardedCaller.Builder wire =
                ForwardedCaller.newBuilder()
                        .setAddress(ByteString.copyFrom(ClientAddresses.of(context).getAddress()))
                        .setHostKey(caller.filter(Caller::isHost).isPresent())
                        .setLocal(caller.filter(Caller::local).isPresent())
                        .setVisibility(Callers.visibility(context).name());
        certificate(context)
                .ifPresent(node ->
                        wire.setEnrolment(node.enrolment())
                                .getNodeBuilder()
                                .setRole(node.role().toWire())
                                .setId(node.id()));
        return wire.build();
    }

    static void attach(ServiceRequestContext context, ForwardedCaller caller)
            throws UnknownHostException {
        context.setAttr(
                ClientAddresses.FORWARDED,
                InetAddress.getByAddress(caller.getAddress().toByteArray()));
        context.setAttr(CALLER, caller);
    }
}
