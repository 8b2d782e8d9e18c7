package coop.sahkar.coordinator.identity;

import com.google.protobuf.ByteString;
import com.google.protobuf.InvalidProtocolBufferException;
import coop.sahkar.coordinator.state.Encoded;
import coop.sahkar.coordinator.state.JoinTokenRecord;
import coop.sahkar.coordinator.state.Membership;
import coop.sahkar.coordinator.state.NodeRecord;
import coop.sahkar.coordinator.state.Refusal;
import coop.sahkar.coordinator.state.command.Actor;
import coop.sahkar.coordinator.state.command.Command;
import coop.sahkar.coordinator.state.command.Command.EnrolNode;
import coop.sahkar.coordinator.state.command.Command.IssueToken;
import coop.sahkar.coordinator.state.command.Command.RevokeNode;
import coop.sahkar.coordinator.state.command.LogUnavailableException;
import coop.sahkar.coordinator.state.command.ReplicatedLog;
import coop.sahkar.coordinator.state.rules.MembershipRules;
import coop.sahkar.coordinator.state.rules.OwnershipRules;
import coop.sahkar.proto.time.Time;
import coop.sahkar.proto.tls.CertificateAuthority;
import coop.sahkar.proto.tls.JoinToken;
import coop.sahkar.proto.tls.NodeKey;
import coop.sahkar.proto.tls.NodeName;
import coop.sahkar.proto.tls.Role;
import coop.sahkar.proto.v1.CertificateReply;
import coop.sahkar.proto.v1.CertificateRequest;
import coop.sahkar.proto.v1.CertificateWish;
import coop.sahkar.proto.v1.IdentityGrpc;
import coop.sahkar.proto.v1.ListNodesReply;
import coop.sahkar.proto.v1.ListNodesRequest;
import coop.sahkar.proto.v1.NodeEntry;
import coop.sahkar.proto.v1.NodeReference;
import coop.sahkar.proto.v1.RevokeReply;
import coop.sahkar.proto.v1.TokenEntry;
import coop.sahkar.proto.v1.TokenReply;
import coop.sahkar.proto.v1.TokenRequest;
import io.grpc.Status;
import io.grpc.stub.StreamObserver;
import java.security.GeneralSecurityException;
import java.security.KeyFactory;
import java.security.PublicKey;
import java.security.SecureRandom;
import java.security.cert.CertificateEncodingException;
import java.security.cert.X509Certificate;
import java.security.interfaces.ECPublicKey;
import java.security.spec.X509EncodedKeySpec;
import java.util.Arrays;
import java.util.HexFormat;
import java.util.List;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.function.LongSupplier;
import java.util.function.Supplier;

/**
 * Issues certificates and join tokens, and revokes nodes. Join and renew calls are open to anyone,
 * so their concurrency is limited and nothing is written to the log until the token or node key has
 * been verified.
 */
public final class MembershipService extends IdentityGrpc.IdentityImplBase {
    /** The maximum size of a join request. */
    public static final int MAX_REQUEST_BYTES = 16 * 1024;

    private static final int MAX_CONCURRENT_CALLS = 8;

    /**
     * Calls that may wait in addition to the running ones; donors often start many machines at
     * once.
     */
    private static final int MAX_QUEUED_CALLS = 64;

    private static final int QUEUE_TIMEOUT_MILLIS = 5_000;
    static final int MAX_HOSTS = 32;
    private static final int MAX_HOST_CHARS = 253;
    private static final int MAX_TOKEN_MINUTES = 60 * 24 * 30;
    private static final int KEY_BITS = 256;
    private static final int KEY_FINGERPRINT_BYTES = 8;

    private final CoordinatorIdentity identity;
    private final ReplicatedLog log;
    private final Supplier<List<String>> coordinators;
    private final LongSupplier unixMillis;
    private final SecureRandom random;
    private final long lifetimeMillis;
    private final Time time;
    private final Semaphore runPermits = new Semaphore(MAX_CONCURRENT_CALLS);
    private final Semaphore queuePermits = new Semaphore(MAX_CONCURRENT_CALLS + MAX_QUEUED_CALLS);

    /**
     * Creates the service.
     *
     * @param coordinators the addresses of all gateways, as {@code host:port}, to send to nodes
     */
    public MembershipService(
            CoordinatorIdentity identity,
            ReplicatedLog log,
            Supplier<List<String>> coordinators,
            LongSupplier unixMillis,
            SecureRandom random,
            long lifetimeMillis,
            Time time) {
        this.identity = identity;
        this.log = log;
        this.coordinators = coordinators;
        this.unixMillis = unixMillis;
        this.time = time;
        this.random = random;
        this.lifetimeMillis = lifetimeMillis;
    }

    @Override
    public void join(CertificateRequest request, StreamObserver<CertificateReply> observer) {
        runLimited(
                observer,
                () -> {
                    if (request.getSecret().size() != JoinToken.SECRET_BYTES) {
                        throw statusError(Status.INVALID_ARGUMENT, "the join token is invalid");
                    }
                    String hash =
                            HexFormat.of()
                                    .formatHex(JoinToken.hash(request.getSecret().toByteArray()));
                    CertificateWish csr = verifiedCsr(request);
                    NodeRecord node = toNodeRecord(csr);
                    EnrolNode enrol = new EnrolNode(node, hash);
                    CertificateAuthority authority = authority();
                    NodeRecord known = log.state().members().nodes().get(node.key());
                    if (known != null
                            && known.nodeKey().equals(node.nodeKey())
                            && !log.state().members().tokens().containsKey(hash)) {
                        // The reply to its first call was lost. It could renew anyway.
                        return issueCertificate(authority, known, csr);
                    }
                    MembershipRules.validate(log.state().members(), enrol)
                            .or(() -> OwnershipRules.checkEnrolment(log.state(), enrol))
                            .ifPresent(MembershipService::fail);
                    propose(enrol);
                    return issueCertificate(authority, node, csr);
                });
    }

    @Override
    public void renew(CertificateRequest request, StreamObserver<CertificateReply> observer) {
        runLimited(
                observer,
                () -> {
                    CertificateWish csr = verifiedCsr(request);
                    Role role = Role.fromWire(csr.getRole());
                    NodeRecord known =
                            log.state().members().nodes().get(NodeRecord.key(role, csr.getId()));
                    if (known == null
                            || !known.nodeKey()
                                    .equals(new Encoded(csr.getNodeKey().toByteArray()))) {
                        throw statusError(
                                Status.UNAUTHENTICATED,
                                "%s %s does not belong to the co-operative, or not any more: join with a token"
                                        .formatted(role.word(), csr.getId()));
                    }
                    return issueCertificate(authority(), known, csr);
                });
    }

    private NodeRecord toNodeRecord(CertificateWish csr) {
        Role role = Role.fromWire(csr.getRole());
        NodeName name =
                NodeName.of(authority().coop(), role, csr.getId(), csr.getNodeKey().toByteArray());
        return new NodeRecord(
                role,
                name.id(),
                name.enrolment(),
                new Encoded(csr.getNodeKey().toByteArray()),
                unixMillis.getAsLong());
    }

    private CertificateAuthority authority() {
        return identity.authority()
                .orElseThrow(() ->
                        statusError(
                                Status.FAILED_PRECONDITION,
                                "this coordinator does not have the CA key; an operator can copy it to every coordinator with 'sahkar identity share-key'"));
    }

    private static CertificateWish verifiedCsr(CertificateRequest request) {
        try {
            byte[] bytes = request.getWish().toByteArray();
            CertificateWish csr = CertificateWish.parseFrom(bytes);
            boolean validHosts =
                    csr.getHostsCount() <= MAX_HOSTS
                            && csr.getHostsList().stream()
                                    .allMatch(h ->
                                            h.length() <= MAX_HOST_CHARS
                                                    && h.matches("[A-Za-z0-9.:-]+"))
                            && (csr.getHostsCount() == 0
                                    || Role.fromWire(csr.getRole()) == Role.COORDINATOR);
            if (!validHosts) {
                throw statusError(
                        Status.INVALID_ARGUMENT, "a coordinator has at most 16 host names");
            }
            if (!NodeKey.verifies(
                    csr.getNodeKey().toByteArray(), bytes, request.getSignature().toByteArray())) {
                throw statusError(
                        Status.INVALID_ARGUMENT, "the request is not signed with the node's key");
            }
            return csr;
        } catch (InvalidProtocolBufferException e) {
            throw statusError(Status.INVALID_ARGUMENT, "the request is malformed");
        }
    }

    private CertificateReply issueCertificate(
            CertificateAuthority authority, NodeRecord node, CertificateWish csr)
            throws GeneralSecurityException {
        NodeName name = new NodeName(authority.coop(), node.role(), node.id(), node.number());
        X509Certificate issued =
                authority.issue(
                        name,
                        tlsKey(csr.getTlsKey().toByteArray()),
                        csr.getHostsList(),
                        unixMillis.getAsLong(),
                        lifetimeMillis);
        return CertificateReply.newBuilder()
                .addCertificates(encoded(issued))
                .addCertificates(encoded(authority.certificate()))
                .addAllCoordinators(coordinators.get())
                .build();
    }

    private static ByteString encoded(X509Certificate certificate)
            throws CertificateEncodingException {
        return ByteString.copyFrom(certificate.getEncoded());
    }

    private static PublicKey tlsKey(byte[] bytes) throws GeneralSecurityException {
        PublicKey key = KeyFactory.getInstance("EC").generatePublic(new X509EncodedKeySpec(bytes));
        if (!(key instanceof ECPublicKey curve)
                || curve.getParams().getOrder().bitLength() != KEY_BITS) {
            throw statusError(Status.INVALID_ARGUMENT, "the certificate key must be a P-256 key");
        }
        return key;
    }

    /**
     * Creates a one-line join token for a single node.
     *
     * @param owner the id of the account that the node will belong to; empty for none
     */
    public String createJoinToken(Actor issuer, Role role, String owner, int minutes) {
        X509Certificate authority = authority().certificate();
        byte[] secret = issueSecret(issuer, role, owner, 1, minutes);
        return JoinToken.of(coordinators.get(), authority, secret, role).text();
    }

    /** Records a join token in the log and returns its secret. */
    private byte[] issueSecret(Actor issuer, Role role, String owner, int uses, int minutes) {
        if (minutes < 1 || minutes > MAX_TOKEN_MINUTES) {
            throw statusError(
                    Status.INVALID_ARGUMENT,
                    "a token lasts 1 to %d minutes".formatted(MAX_TOKEN_MINUTES));
        }
        byte[] secret = new byte[JoinToken.SECRET_BYTES];
        random.nextBytes(secret);
        long now = unixMillis.getAsLong();
        IssueToken issue =
                new IssueToken(
                        new JoinTokenRecord(
                                HexFormat.of().formatHex(JoinToken.hash(secret)),
                                role,
                                uses,
                                now + TimeUnit.MINUTES.toMillis(minutes),
                                owner),
                        now);
        propose(issuer.attribute(issue, log.state()));
        return secret;
    }

    @Override
    public void issueToken(TokenRequest request, StreamObserver<TokenReply> observer) {
        runLimited(
                observer,
                () -> {
                    var _ = authority(); // fail early: without the CA key, the token could not be
                    // redeemed
                    byte[] secret =
                            issueSecret(
                                    new Actor(Actor.HOST, "", "", unixMillis.getAsLong()),
                                    Role.fromWire(request.getRole()),
                                    "",
                                    request.getUses(),
                                    request.getMinutes());
                    return TokenReply.newBuilder()
                            .setSecret(ByteString.copyFrom(secret))
                            .addAllCoordinators(coordinators.get())
                            .build();
                });
    }

    @Override
    public void revoke(NodeReference request, StreamObserver<RevokeReply> observer) {
        runLimited(
                observer,
                () -> {
                    long now = unixMillis.getAsLong();
                    propose(
                            new Actor(Actor.HOST, request.getReason(), "", now)
                                    .attribute(
                                            new RevokeNode(
                                                    Role.fromWire(request.getRole()),
                                                    request.getId(),
                                                    now,
                                                    now + lifetimeMillis),
                                            log.state()));
                    return RevokeReply.getDefaultInstance();
                });
    }

    @Override
    public void list(ListNodesRequest request, StreamObserver<ListNodesReply> observer) {
        runLimited(
                observer,
                () -> {
                    Membership members = log.state().members();
                    long now = unixMillis.getAsLong();
                    ListNodesReply.Builder reply =
                            ListNodesReply.newBuilder().setRevoked(members.revoked().size());
                    members.nodes().values().forEach(node -> reply.addNodes(toEntry(node)));
                    members.tokens().values().stream()
                            .filter(token -> token.expiresAtMillis() > now)
                            .forEach(token ->
                                    reply.addTokens(
                                            TokenEntry.newBuilder()
                                                    .setRole(token.role().toWire())
                                                    .setUsesLeft(token.usesLeft())
                                                    .setExpiresAtMillis(token.expiresAtMillis())));
                    return reply.build();
                });
    }

    private static NodeEntry toEntry(NodeRecord node) {
        byte[] hash = JoinToken.hash(node.nodeKey().bytes());
        return NodeEntry.newBuilder()
                .setNode(NodeReference.newBuilder().setRole(node.role().toWire()).setId(node.id()))
                .setJoinedAtMillis(node.joinedAtMillis())
                .setKeyHash(ByteString.copyFrom(Arrays.copyOf(hash, KEY_FINGERPRINT_BYTES)))
                .build();
    }

    private void propose(Command command) {
        try {
            log.propose(command).ifPresent(MembershipService::fail);
        } catch (LogUnavailableException e) {
            throw statusError(Status.UNAVAILABLE, String.valueOf(e.getMessage()));
        }
    }

    private static void fail(Refusal refusal) {
        Status status =
                switch (refusal.reason()) {
                    case INVALID -> Status.INVALID_ARGUMENT;
                    case NOT_FOUND -> Status.UNAUTHENTICATED;
                    case STALE -> Status.ABORTED;
                    case FULL -> Status.RESOURCE_EXHAUSTED;
                };
        throw statusError(status, refusal.message());
    }

    private static RuntimeException statusError(Status status, String message) {
        return status.withDescription(message).asRuntimeException();
    }

    /** The body of an RPC. */
    @FunctionalInterface
    private interface Work<A> {
        A run() throws GeneralSecurityException;
    }

    private <A> void runLimited(StreamObserver<A> observer, Work<A> work) {
        if (!queuePermits.tryAcquire()) {
            observer.onError(busy());
            return;
        }
        try {
            runWithPermit(observer, work);
        } finally {
            queuePermits.release();
        }
    }

    private <A> void runWithPermit(StreamObserver<A> observer, Work<A> work) {
        try {
            if (!runPermits.tryAcquire(time.stretch(QUEUE_TIMEOUT_MILLIS), TimeUnit.MILLISECONDS)) {
                observer.onError(busy());
                return;
            }
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            observer.onError(busy());
            return;
        }
        try {
            A reply = work.run();
            observer.onNext(reply);
            observer.onCompleted();
        } catch (GeneralSecurityException | IllegalArgumentException e) {
            observer.onError(statusError(Status.INVALID_ARGUMENT, String.valueOf(e.getMessage())));
        } catch (RuntimeException e) {
            observer.onError(e);
        } finally {
            runPermits.release();
        }
    }

    private static RuntimeException busy() {
        return statusError(Status.RESOURCE_EXHAUSTED, "too many concurrent requests; try again");
    }

    /** Returns the command that revokes a worker's certificates. */
    public Command revocationOfWorker(String workerId) {
        long now = unixMillis.getAsLong();
        return new RevokeNode(Role.WORKER, workerId, now, now + lifetimeMillis);
    }
}
