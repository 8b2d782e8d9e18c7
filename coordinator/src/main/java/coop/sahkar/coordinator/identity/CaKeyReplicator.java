package coop.sahkar.coordinator.identity;

import static coop.sahkar.proto.v1.CoordinatorFeature.COORDINATOR_FEATURE_CA_KEY;
import static coop.sahkar.proto.v1.CoordinatorFeature.COORDINATOR_FEATURE_CA_KEY_SHARING;
import static coop.sahkar.proto.v1.CoordinatorFeature.COORDINATOR_FEATURE_TLS;

import com.google.protobuf.ByteString;
import coop.sahkar.base.PeriodicTask;
import coop.sahkar.coordinator.control.CoordinatorFeatures;
import coop.sahkar.coordinator.raft.RaftMembers;
import coop.sahkar.coordinator.raft.RatisLog;
import coop.sahkar.proto.SpokenStatus;
import coop.sahkar.proto.time.Time;
import coop.sahkar.proto.tls.CertificateAuthority;
import coop.sahkar.proto.tls.IdentityException;
import coop.sahkar.proto.tls.PeerGate;
import coop.sahkar.proto.tls.PeerRule;
import coop.sahkar.proto.tls.Role;
import coop.sahkar.proto.v1.CaKeyGrpc;
import coop.sahkar.proto.v1.CoordinatorFeature;
import coop.sahkar.proto.v1.GetCaKeyReply;
import coop.sahkar.proto.v1.GetCaKeyRequest;
import coop.sahkar.proto.v1.ShareCaKeyReply;
import coop.sahkar.proto.v1.ShareCaKeyRequest;
import io.grpc.ManagedChannel;
import io.grpc.Status;
import io.grpc.StatusRuntimeException;
import io.grpc.stub.StreamObserver;
import java.security.GeneralSecurityException;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.SortedMap;
import java.util.concurrent.TimeUnit;
import java.util.stream.Collectors;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Copies the CA key to every voting member over mutual TLS, so that any of them can issue
 * certificates. The key never enters the Raft log, and so is in no snapshot or backup.
 *
 * <p>The key leaves a coordinator only while sharing is on. A new CA starts with it on; that of an
 * older release waits for {@link #share}. Each coordinator saves the setting beside its keys,
 * announces it, and adopts it from any other's announcement. So one call reaches them all,
 * including those that are down at the time.
 */
public final class CaKeyReplicator extends CaKeyGrpc.CaKeyImplBase implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(CaKeyReplicator.class);
    private static final long TICK_MILLIS = 1_000;
    private static final long TIMEOUT_MILLIS = 5_000;
    private static final int MAX_RESPONSE_BYTES = 16 * 1024;

    private final CoordinatorIdentity identity;
    private final RatisLog log;
    private final CoordinatorFeatures features;
    private final Time time;
    private final PeriodicTask loop;

    /** A problem is logged once, not at every tick. */
    private volatile String lastProblem = "";

    public CaKeyReplicator(
            CoordinatorIdentity identity, RatisLog log, CoordinatorFeatures features, Time time) {
        this.identity = identity;
        this.log = log;
        this.features = features;
        this.time = time;
        this.loop = new PeriodicTask("ca-key", time);
    }

    /**
     * Starts replicating, if the pool has TLS.
     *
     * @param joining whether to ask the members for the key before returning
     */
    public void start(boolean joining) {
        if (identity.transport().tls().isEmpty()) {
            return;
        }
        features.add(COORDINATOR_FEATURE_TLS);
        reconcile(joining ? voters() : List.of());
        loop.start(() -> reconcile(holders()), TICK_MILLIS);
    }

    private void reconcile(List<String> sources) {
        try {
            if (!idsWith(COORDINATOR_FEATURE_CA_KEY_SHARING).isEmpty()) {
                identity.enableSharing();
            }
            if (identity.authority().isEmpty()) {
                copyFromAny(sources);
            }
        } catch (IdentityException e) {
            String problem = String.valueOf(e.getMessage());
            if (!problem.equals(lastProblem)) {
                lastProblem = problem;
                LOG.warn("Copying the CA key failed and will be retried: {}", problem);
            }
        }
        if (identity.authority().isPresent()) {
            features.add(COORDINATOR_FEATURE_CA_KEY);
        }
        if (identity.isSharing()) {
            features.add(COORDINATOR_FEATURE_CA_KEY_SHARING);
        }
    }

    private void copyFromAny(List<String> sources) throws IdentityException {
        String self = identity.transport().tls().orElseThrow().self().id();
        SortedMap<String, String> gateways = log.state().cluster().gatewaysExcept(self);
        gateways.keySet().retainAll(sources);
        List<String> errors = new ArrayList<>();
        for (Map.Entry<String, String> peer : gateways.entrySet()) {
            try {
                identity.installAuthority(fetch(peer.getKey(), peer.getValue()));
                LOG.info("Copied the CA key from coordinator {}", peer.getKey());
                return;
            } catch (StatusRuntimeException e) {
                errors.add(peer.getValue() + ": " + SpokenStatus.of(e.getStatus()));
            }
        }
        if (!errors.isEmpty() && identity.isSharing()) {
            throw new IdentityException(String.join("; ", errors));
        }
    }

    /** Requires the peer's id, because its address may be a name that all coordinators share. */
    private byte[] fetch(String peerId, String gateway) {
        ManagedChannel channel =
                identity.transport()
                        .to(gateway, new PeerRule(Set.of(Role.COORDINATOR), peerId))
                        .proxyDetector(_ -> null)
                        .maxInboundMessageSize(MAX_RESPONSE_BYTES)
                        .build();
        try {
            return CaKeyGrpc.newBlockingStub(channel)
                    .withDeadlineAfter(time.stretch(TIMEOUT_MILLIS), TimeUnit.MILLISECONDS)
                    .get(GetCaKeyRequest.getDefaultInstance())
                    .getPem()
                    .toByteArray();
        } finally {
            channel.shutdownNow();
        }
    }

    private List<String> voters() {
        return log.members().view().members().stream().map(RaftMembers.Member::id).toList();
    }

    /** The coordinators that have the key and share it. */
    private List<String> holders() {
        return idsWith(COORDINATOR_FEATURE_CA_KEY).stream()
                .filter(idsWith(COORDINATOR_FEATURE_CA_KEY_SHARING)::contains)
                .toList();
    }

    private List<String> idsWith(CoordinatorFeature feature) {
        return CoordinatorFeatures.idsWith(log.state().cluster(), feature);
    }

    @Override
    public void get(GetCaKeyRequest request, StreamObserver<GetCaKeyReply> out) {
        try {
            requireVoter();
            CertificateAuthority authority =
                    identity.authority()
                            .filter(_ -> identity.isSharing())
                            .orElseThrow(() ->
                                    new IdentityException("this coordinator shares no CA key"));
            out.onNext(
                    GetCaKeyReply.newBuilder()
                            .setPem(ByteString.copyFrom(authority.toPem()))
                            .build());
            out.onCompleted();
        } catch (IdentityException | GeneralSecurityException e) {
            out.onError(Status.FAILED_PRECONDITION.withDescription(e.getMessage()).asException());
        }
    }

    @Override
    public void share(ShareCaKeyRequest request, StreamObserver<ShareCaKeyReply> out) {
        try {
            requireVoter();
            identity.enableSharing();
            Map<Boolean, List<String>> done =
                    voters().stream().collect(Collectors.partitioningBy(holders()::contains));
            out.onNext(
                    ShareCaKeyReply.newBuilder()
                            .addAllHolders(done.get(true))
                            .addAllPending(done.get(false))
                            .build());
            out.onCompleted();
        } catch (IdentityException e) {
            out.onError(Status.FAILED_PRECONDITION.withDescription(e.getMessage()).asException());
        }
    }

    /** A coordinator also has a valid certificate before it joins and after it is removed. */
    private void requireVoter() throws IdentityException {
        if (PeerGate.caller()
                .filter(PeerRule.COORDINATOR::allows)
                .filter(caller -> voters().contains(caller.id()))
                .isEmpty()) {
            throw new IdentityException(
                    "this needs the certificate of a voting member, as listed by 'sahkar coordinator status'");
        }
    }

    @Override
    public void close() {
        loop.close();
    }
}
