package coop.sahkar.coordinator;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import coop.sahkar.proto.tls.CertificateAuthority;
import coop.sahkar.proto.tls.Credentials;
import coop.sahkar.proto.tls.NodeFolder;
import coop.sahkar.proto.tls.NodeName;
import coop.sahkar.proto.tls.NodeTls;
import coop.sahkar.proto.tls.PeerRule;
import coop.sahkar.proto.tls.Role;
import coop.sahkar.proto.tls.Transport;
import coop.sahkar.proto.v1.AccountsGrpc;
import coop.sahkar.proto.v1.GenerationGrpc;
import coop.sahkar.proto.v1.GetManifestRequest;
import coop.sahkar.proto.v1.ModelsGrpc;
import coop.sahkar.proto.v1.NodeReference;
import coop.sahkar.proto.v1.RestrictedGenerationGrpc;
import coop.sahkar.testing.TestDefaults;
import io.grpc.CallOptions;
import io.grpc.ClientCall;
import io.grpc.ManagedChannel;
import io.grpc.Metadata;
import io.grpc.MethodDescriptor;
import io.grpc.ServiceDescriptor;
import io.grpc.Status;
import io.grpc.StatusRuntimeException;
import java.io.ByteArrayInputStream;
import java.io.InputStream;
import java.net.InetAddress;
import java.net.Socket;
import java.net.SocketException;
import java.nio.charset.StandardCharsets;
import java.security.KeyPair;
import java.security.SecureRandom;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.SortedSet;
import java.util.TreeSet;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;
import javax.net.ssl.KeyManager;
import javax.net.ssl.SSLContext;
import javax.net.ssl.SSLException;
import javax.net.ssl.TrustManager;
import org.junit.jupiter.api.Test;

/**
 * Calls every gRPC method of a TLS gateway in every role, and connects with invalid certificates.
 */
class AccessControlTest extends TlsCoordinatorTest {
    private static final long DAY_MILLIS = TimeUnit.DAYS.toMillis(1);
    private static final String[] PUBLIC_METHODS = {
        "Accounts/CreateKey",
        "Accounts/ExcludeWorker",
        "Accounts/ForgetWorker",
        "Accounts/GetPolicy",
        "Accounts/GiveNotice",
        "Accounts/ListKeys",
        "Accounts/ListProposals",
        "Accounts/Propose",
        "Accounts/RevokeKey",
        "Accounts/SetContextLength",
        "Accounts/SetDraftModel",
        "Accounts/SetPinned",
        "Accounts/SetPolicy",
        "Accounts/Usage",
        "Accounts/Vote",
        "Cluster/Group",
        "Generation/CountTokens",
        "Generation/Generate",
        "Identity/Join",
        "Identity/Renew",
        "Ledger/Read",
        "Models/List",
        "Pool/Status",
        "PublicRecord/GetCheckpoint",
        "PublicRecord/GetEntries",
        "RestrictedGeneration/CountTokens",
        "RestrictedGeneration/CountTokensWithImages",
        "RestrictedGeneration/Generate",
        "RestrictedGeneration/GenerateWithImages"
    };

    private static final MethodDescriptor.Marshaller<byte[]> BYTES =
            new MethodDescriptor.Marshaller<>() {
                @Override
                public InputStream stream(byte[] value) {
                    return new ByteArrayInputStream(value);
                }

                @Override
                public byte[] parse(InputStream stream) {
                    return new byte[0];
                }
            };

    @Test
    void eachRoleMayCallOnlyItsMethods() throws Exception {
        Transport publisher = transport(joining("p").join(token(Role.CLIENT, 1), "p", List.of()));
        assertThat(allowedMethods(user())).containsExactly(PUBLIC_METHODS);
        assertThat(allowedMethods(joined("w1")))
                .containsExactlyElementsOf(
                        publicMethodsPlus(
                                "DirectLinks/Rendezvous",
                                "Models/GetManifest",
                                "Relay/Attach",
                                "Relay/Carry",
                                "Routes/Repair",
                                "WorkerControl/Attach",
                                "WorkerControl/Retire"));
        assertThat(allowedMethods(publisher))
                .containsExactlyElementsOf(
                        publicMethodsPlus(
                                "Models/GetManifest",
                                "Models/Publish",
                                "Publishers/Offer",
                                "Relay/Carry"));
    }

    private static SortedSet<String> publicMethodsPlus(String... more) {
        SortedSet<String> all = new TreeSet<>(List.of(PUBLIC_METHODS));
        all.addAll(List.of(more));
        return all;
    }

    /** The methods that pass the access check, regardless of how they handle the empty request. */
    private SortedSet<String> allowedMethods(Transport as) {
        ManagedChannel channel = channel(as);
        Map<String, CompletableFuture<Status>> statuses = new LinkedHashMap<>();
        Stream<ServiceDescriptor> services =
                Stream.concat(
                        Stream.concat(
                                        coordinator.services().stream(),
                                        gateway.certificates().services().stream())
                                .map(s -> s.bindService().getServiceDescriptor()),
                        Stream.of(
                                GenerationGrpc.getServiceDescriptor(),
                                RestrictedGenerationGrpc.getServiceDescriptor(),
                                AccountsGrpc.getServiceDescriptor()));
        services.flatMap(service -> service.getMethods().stream())
                .forEach(method -> statuses.put(method.getFullMethodName(), call(channel, method)));
        assertThat(statuses).hasSizeGreaterThan(25);
        SortedSet<String> allowed = new TreeSet<>();
        statuses.forEach((name, result) -> {
            if (!deniedByPeerGate(result.join())) {
                allowed.add(name.substring("sahkar.v1.".length()));
            }
        });
        return allowed;
    }

    private static boolean deniedByPeerGate(Status status) {
        String description = String.valueOf(status.getDescription());
        return switch (status.getCode()) {
            case UNAUTHENTICATED -> description.contains("takes a certificate");
            case PERMISSION_DENIED -> description.startsWith("this is for a ");
            default -> false;
        };
    }

    private static CompletableFuture<Status> call(
            ManagedChannel channel, MethodDescriptor<?, ?> method) {
        CompletableFuture<Status> result = new CompletableFuture<>();
        ClientCall<byte[], byte[]> call =
                channel.newCall(
                        method.toBuilder(BYTES, BYTES).build(),
                        CallOptions.DEFAULT.withDeadlineAfter(
                                TestDefaults.HANG_SECONDS, TimeUnit.SECONDS));
        call.start(
                new ClientCall.Listener<>() {
                    @Override
                    public void onMessage(byte[] message) {
                        result.complete(Status.OK);
                        call.cancel("that is enough", null);
                    }

                    @Override
                    public void onClose(Status status, Metadata trailers) {
                        result.complete(status);
                    }
                },
                new Metadata());
        call.request(1);
        call.sendMessage(new byte[0]);
        call.halfClose();
        return result;
    }

    /** Worker credentials whose certificate was issued at the given time and is valid for a day. */
    private static Credentials worker(CertificateAuthority authority, long issuedAtMillis)
            throws Exception {
        KeyPair pair = Credentials.newKey();
        NodeName name = NodeName.of("forest", Role.WORKER, "w9", pair.getPublic().getEncoded());
        var certificate =
                authority.issue(name, pair.getPublic(), List.of(), issuedAtMillis, DAY_MILLIS);
        return Credentials.of(pair.getPrivate(), certificate, authority.certificate());
    }

    /** The response to GET /health/live with this client certificate; empty if TLS rejects it. */
    private String healthResponse(Credentials as) throws Exception {
        SSLContext context = SSLContext.getInstance("TLS");
        context.init(
                new KeyManager[] {new NodeTls(as, System::currentTimeMillis).keyManager()},
                new TrustManager[] {operator.tls().orElseThrow().trust(PeerRule.COORDINATOR)},
                null);
        try (Socket plain = new Socket(InetAddress.getLoopbackAddress(), gateway.port());
                Socket socket =
                        context.getSocketFactory()
                                .createSocket(plain, "127.0.0.1", gateway.port(), true)) {
            plain.setSoTimeout((int) TestDefaults.HANG.toMillis());
            socket.getOutputStream()
                    .write(
                            "GET /health/live HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n"
                                    .getBytes(StandardCharsets.US_ASCII));
            return new String(socket.getInputStream().readAllBytes(), StandardCharsets.US_ASCII);
        } catch (SSLException | SocketException refused) {
            return "";
        }
    }

    private static Status.Code getManifestStatus(ManagedChannel channel) {
        try {
            var _ =
                    ModelsGrpc.newBlockingStub(channel)
                            .withDeadlineAfter(TestDefaults.HANG_SECONDS, TimeUnit.SECONDS)
                            .getManifest(GetManifestRequest.getDefaultInstance());
            return Status.Code.OK;
        } catch (StatusRuntimeException e) {
            return e.getStatus().getCode();
        }
    }

    @Test
    void rejectsForeignExpiredFutureAndRevokedCertificates() throws Exception {
        long now = System.currentTimeMillis();
        CertificateAuthority own = NodeFolder.in(data).authority(new SecureRandom()).orElseThrow();
        CertificateAuthority other = CertificateAuthority.create("forest", now, new SecureRandom());
        assertThat(healthResponse(worker(own, now))).startsWith("HTTP/1.1 200");
        assertThat(healthResponse(worker(other, now))).isEmpty();
        assertThat(healthResponse(worker(own, now - 2 * DAY_MILLIS))).isEmpty();
        assertThat(healthResponse(worker(own, now + 2 * DAY_MILLIS))).isEmpty();
        Transport w1 = joined("w1");
        NodeReference node =
                NodeReference.newBuilder().setRole(Role.WORKER.toWire()).setId("w1").build();
        ManagedChannel established = channel(w1);
        assertThat(getManifestStatus(established)).isEqualTo(Status.Code.NOT_FOUND);
        var _ = identity(operator).revoke(node);
        await().until(() -> getManifestStatus(established) == Status.Code.UNAUTHENTICATED);
        assertThat(healthResponse(w1.tls().orElseThrow().credentials())).isEmpty();
        assertThat(healthResponse(worker(own, now))).startsWith("HTTP/1.1 200");
    }
}
