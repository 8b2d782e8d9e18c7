package coop.sahkar.proto.tls;

import coop.sahkar.proto.Internal;
import io.grpc.Context;
import io.grpc.Contexts;
import io.grpc.Metadata;
import io.grpc.ServerCall;
import io.grpc.ServerCallHandler;
import io.grpc.ServerInterceptor;
import io.grpc.Status;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.function.Function;
import javax.net.ssl.SSLSession;
import org.jspecify.annotations.Nullable;

/**
 * A gRPC interceptor that authorizes calls by client certificate before any message is read. It
 * checks every call, so revocation also affects existing connections.
 */
@Internal
public final class PeerGate implements ServerInterceptor {
    private static final Context.Key<NodeName> CALLER = Context.key("sahkar-caller");

    private final NodeTls tls;
    private final Function<ServerCall<?, ?>, @Nullable SSLSession> sessions;
    private final Map<String, PeerRule> rules;
    private final Set<String> publicMethods;
    private final PeerRule defaultRule;
    private final Runnable onRejected;

    /**
     * Creates the interceptor.
     *
     * @param sessions returns a call's TLS session, or null for plaintext
     * @param rules the allowed peers by full service or method name; a method's rule takes
     *     precedence
     * @param publicMethods the full names of services and methods that need no certificate
     * @param defaultRule the rule for all other methods
     * @param onRejected runs for each rejected call
     */
    public PeerGate(
            NodeTls tls,
            Function<ServerCall<?, ?>, @Nullable SSLSession> sessions,
            Map<String, PeerRule> rules,
            Set<String> publicMethods,
            PeerRule defaultRule,
            Runnable onRejected) {
        this.tls = tls;
        this.sessions = sessions;
        this.rules = Map.copyOf(rules);
        this.publicMethods = Set.copyOf(publicMethods);
        this.defaultRule = defaultRule;
        this.onRejected = onRejected;
    }

    /** The identity of the current call's client; empty if it presented no certificate. */
    public static Optional<NodeName> caller() {
        return Optional.ofNullable(CALLER.get());
    }

    @Override
    public <Q, A> ServerCall.Listener<Q> interceptCall(
            ServerCall<Q, A> call, Metadata headers, ServerCallHandler<Q, A> next) {
        NodeName peer = NodeTls.peer(sessions.apply(call)).orElse(null);
        PeerRule rule = ruleFor(call);
        if (rule != null) {
            Status rejection = authorize(tls, peer, rule);
            if (rejection != null) {
                onRejected.run();
                call.close(rejection, new Metadata());
                return new ServerCall.Listener<>() {};
            }
        }
        return startCall(peer, call, headers, next);
    }

    /** Starts an authorized call, in which {@link #caller} returns the peer. */
    public static <Q, A> ServerCall.Listener<Q> startCall(
            @Nullable NodeName peer,
            ServerCall<Q, A> call,
            Metadata headers,
            ServerCallHandler<Q, A> next) {
        return peer == null
                ? next.startCall(call, headers)
                : Contexts.interceptCall(
                        Context.current().withValue(CALLER, peer), call, headers, next);
    }

    private @Nullable PeerRule ruleFor(ServerCall<?, ?> call) {
        var method = call.getMethodDescriptor();
        String service = String.valueOf(method.getServiceName());
        if (publicMethods.contains(method.getFullMethodName()) || publicMethods.contains(service)) {
            return null;
        }
        PeerRule exact = rules.get(method.getFullMethodName());
        return exact != null ? exact : rules.getOrDefault(service, defaultRule);
    }

    /** Returns why the peer may not make a call with this rule; null if it may. */
    public static @Nullable Status authorize(NodeTls tls, @Nullable NodeName peer, PeerRule rule) {
        if (peer == null) {
            return Status.UNAUTHENTICATED.withDescription(
                    "this call takes a certificate of the co-operative: join it with a token first");
        }
        if (tls.revocations().revoked(peer)) {
            return Status.UNAUTHENTICATED.withDescription(
                    "the certificate of %s is revoked".formatted(peer));
        }
        return rule.allows(peer)
                ? null
                : Status.PERMISSION_DENIED.withDescription(
                        "this is for a %s, not for %s".formatted(rule, peer));
    }
}
