package coop.sahkar.deploy.cli;

import coop.sahkar.client.CoordinatorAddress;
import coop.sahkar.proto.time.Time;
import coop.sahkar.proto.tls.Transport;
import io.grpc.Status;
import io.grpc.StatusRuntimeException;
import java.util.List;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;

/** Diagnoses why no coordinator could be reached, and builds an error that names the fix. */
final class ConnectionDiagnosis {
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
    static CommandFailure failure(
            List<CoordinatorAddress> coordinators,
            Transport transport,
            @Nullable StatusRuntimeException last) {
        String serverMessage = last == null ? "" : serverMessage(last.getStatus());
        String message =
                coordinators.stream()
                        .map(address -> diagnose(address, transport, serverMessage))
                        .collect(Collectors.joining(" "));
        CommandFailure failure = new CommandFailure(ExitCode.UNREACHABLE, message);
        if (last != null) {
            failure.addSuppressed(last);
        }
        return failure;
    }

    private static String diagnose(
            CoordinatorAddress address, Transport transport, String serverMessage) {
        boolean encrypted = !transport.equals(Transport.OPEN);
        AddressProbe probe = AddressProbe.probe(address);
        return encrypted
                        && probe == AddressProbe.TLS
                        && CertificateProbe.isRejected(address, transport, Time.system())
                ? certificateRejected(address)
                : describe(address, probe, encrypted, serverMessage);
    }

    /** The message sent by the coordinator itself; empty if the connection failed. */
    private static String serverMessage(Status status) {
        String description = status.getDescription();
        return status.getCause() != null || description == null ? "" : description;
    }

    static String describe(
            CoordinatorAddress address,
            AddressProbe probe,
            boolean encrypted,
            String serverMessage) {
        return switch (probe) {
            case UNKNOWN_HOST ->
                    "No coordinator answers at %s: no machine is called %s; check --coordinator."
                            .formatted(address, address.host());
            case CONNECTION_REFUSED ->
                    "No coordinator answers at %s: nothing listens there; start it ('sahkar coordinator'), or name another with --coordinator."
                            .formatted(address);
            case NO_RESPONSE ->
                    "No coordinator answers at %s: nothing is heard of that machine; see that it runs, and that no firewall is between."
                            .formatted(address);
            case OTHER_SERVICE ->
                    "No coordinator answers at %s: something else listens there; check --coordinator."
                            .formatted(address);
            case TLS -> encrypted ? notReady(address, serverMessage) : tlsRequired(address);
            case PLAINTEXT, PLAINTEXT_NO_QUORUM ->
                    encrypted
                            ? "The coordinator at %s speaks unencrypted, and a certificate is used here: leave out --ca, or name with --data a folder of this machine that belongs to its pool."
                                    .formatted(address)
                            : plaintextUnavailable(address, probe, serverMessage);
        };
    }

    private static String tlsRequired(CoordinatorAddress address) {
        return "The coordinator at %s speaks encrypted only: name its co-operative's certificate with --ca FILE; it is tls/ca.pem in that coordinator's data folder."
                .formatted(address);
    }

    static String certificateRejected(CoordinatorAddress address) {
        return "The coordinator at %s and this machine refuse each other's certificates: it belongs to another co-operative than the certificate that is used here, or one of them was revoked or has expired; 'sahkar identity list' on its machine tells."
                .formatted(address);
    }

    private static String notReady(CoordinatorAddress address, String serverMessage) {
        return serverMessage.isEmpty()
                ? "The coordinator at %s is running but not ready; try again, or see with 'sahkar coordinator status' whether it reaches a majority."
                        .formatted(address)
                : withServerMessage(address, serverMessage);
    }

    private static String plaintextUnavailable(
            CoordinatorAddress address, AddressProbe probe, String serverMessage) {
        if (!serverMessage.isEmpty()) {
            return withServerMessage(address, serverMessage);
        }
        return probe == AddressProbe.PLAINTEXT
                ? "The coordinator at %s did not answer, and does so now: try again."
                        .formatted(address)
                : "The coordinator at %s answers, but reaches no majority of the others: start those that are down; 'sahkar coordinator status' names them."
                        .formatted(address);
    }

    private static String withServerMessage(CoordinatorAddress address, String serverMessage) {
        String period = serverMessage.endsWith(".") ? "" : ".";
        return "The coordinator at %s answers, but cannot do this now: %s%s"
                .formatted(address, serverMessage, period);
    }
}
