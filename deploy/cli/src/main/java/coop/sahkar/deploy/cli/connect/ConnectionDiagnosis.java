package coop.sahkar.deploy.cli.connect;

import coop.sahkar.base.net.AddressScope;
import coop.sahkar.base.process.CommandFailure;
import coop.sahkar.base.process.ExitCode;
import coop.sahkar.base.process.XdgFolders;
import coop.sahkar.client.CoordinatorAddress;
import coop.sahkar.deploy.cli.install.Advice;
import coop.sahkar.deploy.cli.support.Endpoint;
import coop.sahkar.proto.NetworkErrors;
import coop.sahkar.proto.time.Time;
import coop.sahkar.proto.tls.Transport;
import coop.sahkar.proto.web.EnvProxySelector;
import io.grpc.Status;
import io.grpc.StatusRuntimeException;
import java.net.URI;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import org.jspecify.annotations.Nullable;

/** Diagnoses why no coordinator could be reached, and builds an error that names the fix. */
public final class ConnectionDiagnosis {
    private static final String BYPASS_PROXY =
            "Use the coordinator's own port, or ask the pool's operator to --advertise it or to pass TCP through (docs/proxy.md).";

    private ConnectionDiagnosis() {}

    /**
     * True if the coordinator is down or temporarily unavailable, so that another one may be tried.
     */
    static boolean isUnavailable(StatusRuntimeException e) {
        return e.getStatus().getCode() == Status.Code.UNAVAILABLE;
    }

    /**
     * Builds a failure with one diagnosis per address.
     *
     * @param last the error from the last coordinator tried; null if unknown
     */
    public static CommandFailure failure(
            List<CoordinatorAddress> coordinators,
            Transport transport,
            @Nullable StatusRuntimeException last) {
        String serverMessage = last == null ? "" : serverMessage(last.getStatus());
        List<String> diagnoses =
                coordinators.stream()
                        .map(address -> diagnose(address, transport, serverMessage))
                        .toList();
        boolean needsCa =
                diagnoses.equals(
                        coordinators.stream()
                                .map(ConnectionDiagnosis::notPubliclyTrusted)
                                .toList());
        CommandFailure failure =
                new CommandFailure(
                        needsCa ? ExitCode.USAGE : ExitCode.UNREACHABLE,
                        String.join(" ", diagnoses));
        if (last != null) {
            failure.addSuppressed(last);
        }
        return failure;
    }

    /** Returns a message if a proxy is in the way at any of the addresses. */
    public static Optional<String> findProxy(List<CoordinatorAddress> coordinators) {
        for (CoordinatorAddress address : coordinators) {
            AddressProbe probe = AddressProbe.probe(address);
            if (probe.isProxy()) {
                return Optional.of(describe(address, probe, false, ""));
            }
        }
        return Optional.empty();
    }

    private static String diagnose(
            CoordinatorAddress address, Transport transport, String serverMessage) {
        boolean encrypted = !transport.equals(Transport.OPEN);
        AddressProbe probe = AddressProbe.probe(address);
        return encrypted
                        && probe == AddressProbe.TLS
                        && CertificateProbe.isRejected(address, transport, Time.system())
                ? certificateRejected(address, transport)
                : describe(address, probe, encrypted, serverMessage);
    }

    /** The message sent by the coordinator itself; empty if the connection failed. */
    private static String serverMessage(Status status) {
        String description = status.getDescription();
        return status.getCause() != null || description == null
                ? ""
                : NetworkErrors.rewrite(description);
    }

    public static String describe(
            CoordinatorAddress address,
            AddressProbe probe,
            boolean encrypted,
            String serverMessage) {
        return switch (probe) {
            case UNKNOWN_HOST ->
                    "No coordinator answers at %s: unknown host %s; check --coordinator."
                            .formatted(address, address.host());
            case CONNECTION_REFUSED ->
                    "No coordinator answers at %s: nothing listens there; %s, or name another with --coordinator.%s"
                            .formatted(
                                    address,
                                    (isHome(address) ? Advice.START_HOME : Advice.START_COORDINATOR)
                                            .text(),
                                    isHome(address)
                                                    || Endpoint.isLoopbackLiteral(
                                                            address.toString())
                                            ? ""
                                            : " If it runs, it may serve only its own machine: "
                                                    + Advice.OPEN_LOCAL_POOL.text()
                                                    + ".");
            case NO_RESPONSE ->
                    "No coordinator answers at %s: the host does not respond; check that it is up and that no firewall blocks it."
                                    .formatted(address)
                            + localNetworkAdvice(address, System.getProperty("os.name"));
            case STALLED -> stalled(address.toString());
            case BEHIND_PROXY ->
                    serverMessage.isEmpty()
                            ? behindProxy(
                                    address.toString(),
                                    EnvProxySelector.ofPool(address.toString()).orElseThrow())
                            : withServerMessage(address, serverMessage);
            case OTHER_SERVICE ->
                    "No coordinator answers at %s: something else listens there; check --coordinator."
                            .formatted(address);
            case TLS_PROXY ->
                    "A proxy is in the way at %s, or another web server listens there: it terminates TLS, but workers and commands need TLS with the coordinator itself. %s"
                            .formatted(address, BYPASS_PROXY);
            case HTTP_PROXY ->
                    "A proxy is in the way at %s, or another web server listens there: it replies with HTTP/1, but workers and commands need HTTP/2 with the coordinator itself. %s"
                            .formatted(address, BYPASS_PROXY);
            case TLS -> encrypted ? notReady(address, serverMessage) : tlsRequired(address);
            case PLAINTEXT, PLAINTEXT_NO_QUORUM ->
                    encrypted
                            ? "The coordinator at %s does not use TLS, but this command uses a certificate: omit --ca, or point --data at a local data folder of that pool."
                                    .formatted(address)
                            : plaintextUnavailable(address, probe, serverMessage);
        };
    }

    private static boolean isHome(CoordinatorAddress address) {
        return address.port() == HomeFolder.DEFAULT_PORT
                || (Endpoint.isLoopbackLiteral(address.toString())
                        && HomeFolder.isHome(
                                XdgFolders.data(System.getenv()).resolve("coordinator")));
    }

    static String stalled(String address) {
        return "No coordinator answers at %s: the host accepts the connection, and then nothing arrives. Either it is overloaded or no coordinator, or this line drops large packets, as some VPNs and routers do: then lower this machine's MTU to 1280, or enable MSS clamping in the router."
                .formatted(address);
    }

    static String behindProxy(String address, URI proxy) {
        return "No coordinator answers at %s through the proxy %s:%d, which https_proxy names. Check the proxy's password and that it allows CONNECT to that port, or add the pool's host to no_proxy."
                .formatted(address, proxy.getHost(), EnvProxySelector.port(proxy));
    }

    private static String tlsRequired(CoordinatorAddress address) {
        return "The coordinator at %s requires TLS: specify its co-operative's CA certificate with --ca FILE; it is tls/ca.pem in that coordinator's data folder. If it has a public certificate, use -c https://%s instead."
                .formatted(address, address);
    }

    private static String certificateRejected(CoordinatorAddress address, Transport transport) {
        return transport.isPubliclyTrusted()
                ? notPubliclyTrusted(address)
                : certificateRejected(address);
    }

    private static String notPubliclyTrusted(CoordinatorAddress address) {
        return "The coordinator at %s has no publicly trusted certificate for that name: check the name, join with an invitation link ('sahkar join LINK'), or specify the co-operative's CA certificate with --ca FILE (ca.pem)."
                .formatted(address);
    }

    public static String certificateRejected(CoordinatorAddress address) {
        return "The coordinator at %s and this machine refuse each other's certificates: they belong to different co-operatives, or one was revoked or has expired; check with 'sahkar identity list' on the coordinator's machine."
                .formatted(address);
    }

    private static String notReady(CoordinatorAddress address, String serverMessage) {
        return serverMessage.isEmpty()
                ? "The coordinator at %s is running but not ready; try again, or %s."
                        .formatted(address, Advice.CHECK_MAJORITY.text())
                : withServerMessage(address, serverMessage);
    }

    private static String plaintextUnavailable(
            CoordinatorAddress address, AddressProbe probe, String serverMessage) {
        if (!serverMessage.isEmpty()) {
            return withServerMessage(address, serverMessage);
        }
        return probe == AddressProbe.PLAINTEXT
                ? "The coordinator at %s was unavailable but has recovered: try again."
                        .formatted(address)
                : "The coordinator at %s is running but cannot reach a majority: %s."
                        .formatted(address, Advice.RESTORE_MAJORITY.text());
    }

    private static String withServerMessage(CoordinatorAddress address, String serverMessage) {
        String period = serverMessage.endsWith(".") ? "" : ".";
        return "The coordinator at %s is running but cannot handle this request now: %s%s"
                .formatted(address, serverMessage, period);
    }

    /**
     * From macOS 15 on, a program outside Terminal needs a permission for the local network
     * (Apple's TN3179).
     */
    static String localNetworkAdvice(CoordinatorAddress address, String system) {
        return system.startsWith("Mac")
                        && Set.of(AddressScope.LINK, AddressScope.NETWORK)
                                .contains(AddressScope.ofEndpoint(address.toString()))
                ? " macOS may deny this program the local network: allow java under System Settings > Privacy & Security > Local Network, or run 'sahkar service remove worker' and then 'sahkar worker' in Terminal."
                : "";
    }
}
