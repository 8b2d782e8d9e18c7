package coop.sahkar.coordinator.gateway.tls;

import com.google.protobuf.ByteString;
import coop.sahkar.coordinator.gateway.core.CertificateSource.Acme;
import coop.sahkar.proto.time.Time;
import coop.sahkar.proto.tls.NodeTls;
import coop.sahkar.proto.tls.PeerRule;
import coop.sahkar.proto.tls.Transport;
import coop.sahkar.proto.v1.AcmeChallengeRequest;
import coop.sahkar.proto.v1.PublicCertificateGrpc;
import coop.sahkar.proto.v1.PublicCertificateGrpc.PublicCertificateBlockingStub;
import coop.sahkar.proto.v1.PublicCertificateReply;
import coop.sahkar.proto.v1.PublicCertificateRequest;
import io.grpc.ManagedChannel;
import io.grpc.StatusRuntimeException;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.TimeUnit;
import java.util.function.Function;
import java.util.function.Supplier;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Calls the other coordinators' {@link CertificateService}, skipping those that fail. */
final class CertificatePeers {
    private static final Logger LOG = LoggerFactory.getLogger(CertificatePeers.class);
    private static final long TIMEOUT_MILLIS = 5_000;
    private static final int MAX_RESPONSE_BYTES = 64 * 1024;

    private final NodeTls tls;
    private final Supplier<List<String>> coordinators;
    private final Time time;

    /**
     * Creates the client.
     *
     * @param coordinators the addresses of all coordinators, this one's first
     */
    CertificatePeers(NodeTls tls, Supplier<List<String>> coordinators, Time time) {
        this.tls = tls;
        this.coordinators = coordinators;
        this.time = time;
    }

    String selfId() {
        return tls.self().id();
    }

    /** Asks for their certificates. This coordinator may be listed again under another address. */
    List<PublicCertificateReply> get(Acme config) {
        PublicCertificateRequest request =
                PublicCertificateRequest.newBuilder()
                        .setHost(config.host())
                        .setDirectory(config.directory().toString())
                        .build();
        return callAll(stub -> stub.get(request)).values().stream()
                .filter(reply -> !reply.getCoordinatorId().equals(selfId()))
                .toList();
    }

    /** Makes them respond to a challenge, and returns the addresses of those that will not. */
    List<String> challenge(String host, byte[] validation) {
        AcmeChallengeRequest request =
                AcmeChallengeRequest.newBuilder()
                        .setHost(host)
                        .setValidation(ByteString.copyFrom(validation))
                        .build();
        Set<String> reached = callAll(stub -> stub.challenge(request)).keySet();
        return others().stream().filter(address -> !reached.contains(address)).toList();
    }

    private List<String> others() {
        return coordinators.get().stream().skip(1).toList();
    }

    /** Returns the replies by address. */
    private <R> Map<String, R> callAll(Function<PublicCertificateBlockingStub, R> call) {
        Map<String, R> replies = new LinkedHashMap<>();
        for (String address : others()) {
            ManagedChannel channel =
                    Transport.of(tls)
                            .to(address, PeerRule.COORDINATOR)
                            .proxyDetector(_ -> null)
                            .maxInboundMessageSize(MAX_RESPONSE_BYTES)
                            .build();
            try {
                replies.put(
                        address,
                        call.apply(
                                PublicCertificateGrpc.newBlockingStub(channel)
                                        .withDeadlineAfter(
                                                time.stretch(TIMEOUT_MILLIS),
                                                TimeUnit.MILLISECONDS)));
            } catch (StatusRuntimeException e) {
                LOG.debug("skipping the coordinator at {}: {}", address, e.getStatus());
            } finally {
                channel.shutdownNow();
            }
        }
        return replies;
    }
}
