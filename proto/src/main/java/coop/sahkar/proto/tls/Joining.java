package coop.sahkar.proto.tls;

import com.google.protobuf.ByteString;
import com.google.protobuf.MessageLite;
import coop.sahkar.proto.Internal;
import coop.sahkar.proto.SpokenStatus;
import coop.sahkar.proto.time.Time;
import coop.sahkar.proto.v1.CertificateReply;
import coop.sahkar.proto.v1.CertificateRequest;
import coop.sahkar.proto.v1.CertificateWish;
import coop.sahkar.proto.v1.IdentityGrpc;
import coop.sahkar.proto.web.EnvProxySelector;
import io.grpc.ManagedChannel;
import io.grpc.Status;
import io.grpc.StatusRuntimeException;
import io.grpc.netty.shaded.io.grpc.netty.NettyChannelBuilder;
import io.grpc.netty.shaded.io.netty.handler.ssl.SslContext;
import io.grpc.netty.shaded.io.netty.handler.ssl.SslContextBuilder;
import java.security.GeneralSecurityException;
import java.security.KeyPair;
import java.security.cert.X509Certificate;
import java.util.Collections;
import java.util.List;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.TimeUnit;
import java.util.function.Function;
import java.util.function.LongSupplier;

/** Requests node certificates, trying the coordinators in turn until one gives a final response. */
@Internal
public final class Joining {
    private static final long TIMEOUT_MILLIS = 15_000;
    private static final int MAX_RESPONSE_BYTES = 64 * 1024;

    /** Attempts per coordinator: a busy one closes slow handshakes. */
    private static final int ROUNDS = 3;

    /**
     * The pause between rounds, plus up to as much jitter, so that nodes do not retry in lockstep.
     */
    private static final int PAUSE_MILLIS = 500;

    private final NodeFolder folder;
    private final LongSupplier unixMillis;
    private final Time time;

    /**
     * Creates the client.
     *
     * @param folder holds the node's key and receives its certificate
     */
    public Joining(NodeFolder folder, LongSupplier unixMillis) {
        this(folder, unixMillis, Time.system());
    }

    /** Like {@link #Joining(NodeFolder, LongSupplier)}, but retries also wait on {@code time}. */
    public Joining(NodeFolder folder, Time time) {
        this(folder, time::unixMillis, time);
    }

    private Joining(NodeFolder folder, LongSupplier unixMillis, Time time) {
        this.time = time;
        this.folder = folder;
        this.unixMillis = unixMillis;
    }

    /**
     * Joins with a token and saves the certificate.
     *
     * @param id the node's id, unique within its role
     * @param hosts the node's host names; for coordinators only
     * @throws IdentityException if no coordinator admits the node
     */
    public Credentials join(JoinToken token, String id, List<String> hosts)
            throws IdentityException {
        folder.checkDiskSpace();
        SslContext sslContext = pinnedContext(token);
        return requestCertificate(
                token.coordinators(),
                address -> NettyChannelBuilder.forTarget(address).sslContext(sslContext),
                token.role(),
                id,
                hosts,
                token.secret());
    }

    /**
     * Renews a certificate and saves the new one.
     *
     * @param coordinators the coordinators' addresses
     * @throws IdentityException if no coordinator renews it
     */
    public Credentials renew(Credentials old, List<String> coordinators, List<String> hosts)
            throws IdentityException {
        JoinToken pin = JoinToken.of(coordinators, old.authority(), new byte[0], old.name().role());
        SslContext sslContext = pinnedContext(pin);
        return requestCertificate(
                coordinators,
                address -> NettyChannelBuilder.forTarget(address).sslContext(sslContext),
                old.name().role(),
                old.name().id(),
                hosts,
                new byte[0]);
    }

    private SslContext pinnedContext(JoinToken token) {
        return ChannelSecurity.nodeClient(
                SslContextBuilder.forClient()
                        .trustManager(new PinnedTrustManager(token.fingerprint(), unixMillis)));
    }

    private Credentials requestCertificate(
            List<String> coordinators,
            Function<String, NettyChannelBuilder> channelFactory,
            Role role,
            String id,
            List<String> hosts,
            byte[] secret)
            throws IdentityException {
        NodeKey nodeKey = folder.key();
        try {
            KeyPair tlsKey = Credentials.newKey();
            MessageLite payload =
                    CertificateWish.newBuilder()
                            .setRole(role.toWire())
                            .setId(id)
                            .setNodeKey(ByteString.copyFrom(nodeKey.open()))
                            .setTlsKey(ByteString.copyFrom(tlsKey.getPublic().getEncoded()))
                            .addAllHosts(hosts)
                            .build();
            CertificateRequest request =
                    CertificateRequest.newBuilder()
                            .setWish(payload.toByteString())
                            .setSignature(ByteString.copyFrom(nodeKey.sign(payload.toByteArray())))
                            .setSecret(ByteString.copyFrom(secret))
                            .build();
            CertificateReply reply = tryCoordinators(coordinators, channelFactory, request);
            Credentials credentials = readReply(reply, tlsKey);
            if (credentials.name().role() != role || !credentials.name().id().equals(id)) {
                throw new IdentityException(
                        "the coordinator issued a certificate for another node");
            }
            folder.keep(credentials, reply.getCoordinatorsList());
            return credentials;
        } catch (GeneralSecurityException e) {
            throw new IdentityException(
                    "the coordinator's response is invalid: " + e.getMessage(), e);
        }
    }

    private static Credentials readReply(CertificateReply reply, KeyPair tlsKey)
            throws GeneralSecurityException {
        if (reply.getCertificatesCount() != 2) {
            throw new GeneralSecurityException("it does not hold two certificates");
        }
        X509Certificate certificate = Pem.certificate(reply.getCertificates(0).toByteArray());
        X509Certificate authority = Pem.certificate(reply.getCertificates(1).toByteArray());
        if (!certificate.getPublicKey().equals(tlsKey.getPublic())) {
            throw new GeneralSecurityException("the certificate is for another key");
        }
        return Credentials.of(tlsKey.getPrivate(), certificate, authority);
    }

    private CertificateReply tryCoordinators(
            List<String> coordinators,
            Function<String, NettyChannelBuilder> channelFactory,
            CertificateRequest request)
            throws IdentityException {
        String lastError = "no coordinator is known";
        List<String> attempts =
                Collections.nCopies(ROUNDS, coordinators).stream().flatMap(List::stream).toList();
        for (int i = 0; i < attempts.size(); i++) {
            if (i > 0 && i % coordinators.size() == 0) {
                pause();
            }
            String address = attempts.get(i);
            ManagedChannel channel =
                    channelFactory
                            .apply(address)
                            .proxyDetector(EnvProxySelector.forPools(System.getenv())::tunnelTo)
                            .maxInboundMessageSize(MAX_RESPONSE_BYTES)
                            .disableRetry()
                            .build();
            try {
                IdentityGrpc.IdentityBlockingStub stub =
                        IdentityGrpc.newBlockingStub(channel)
                                .withDeadlineAfter(
                                        time.stretch(TIMEOUT_MILLIS), TimeUnit.MILLISECONDS);
                return request.getSecret().isEmpty() ? stub.renew(request) : stub.join(request);
            } catch (StatusRuntimeException e) {
                lastError = address + ": " + SpokenStatus.of(e.getStatus());
                if (isFinal(e.getStatus())) {
                    throw new IdentityException(lastError, e);
                }
            } finally {
                channel.shutdownNow();
            }
        }
        throw new IdentityException(
                "no coordinator issued a certificate (%s): check that one is running there and is reachable from this machine"
                        .formatted(lastError),
                null,
                coordinators);
    }

    private void pause() {
        long millis = PAUSE_MILLIS + ThreadLocalRandom.current().nextLong(PAUSE_MILLIS);
        time.park(millis, TimeUnit.MILLISECONDS);
    }

    private static boolean isFinal(Status status) {
        return switch (status.getCode()) {
            case INVALID_ARGUMENT, UNAUTHENTICATED, PERMISSION_DENIED, ALREADY_EXISTS -> true;
            case OK,
                    CANCELLED,
                    UNKNOWN,
                    DEADLINE_EXCEEDED,
                    NOT_FOUND,
                    RESOURCE_EXHAUSTED,
                    FAILED_PRECONDITION,
                    ABORTED,
                    OUT_OF_RANGE,
                    UNIMPLEMENTED,
                    INTERNAL,
                    UNAVAILABLE,
                    DATA_LOSS ->
                    false;
        };
    }
}
