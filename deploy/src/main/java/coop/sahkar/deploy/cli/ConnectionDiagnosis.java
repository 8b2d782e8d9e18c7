package coop.sahkar.deploy.cli;

import coop.sahkar.client.CoordinatorAddress;
import coop.sahkar.proto.time.Time;
import coop.sahkar.proto.tls.Transport;
import io.grpc.Status;
import io.grpc.StatusRuntimeException;
import java.util.List;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;

/** Says why no coordinator could be asked: which of several things is wrong, and what mends it. */
final class ConnectionDiagnosis {
    private ConnectionDiagnosis() {}

    /** Whether a coordinator is away, or cannot answer now, so that another may be asked. */
    static boolean by(StatusRuntimeException e) {
        return e.getStatus().getCode() == Status.Code.UNAVAILABLE;
    }

    /**
     * The failure, in a sentence for each address.
     *
     * @param last what the last one came to; null if nobody knows
     */
    static CommandFailure failure(
            List<CoordinatorAddress> coordinators,
            Transport transport,
            @Nullable StatusRuntimeException last) {
        String said = last == null ? "" : said(last.getStatus());
        String sentences =
                coordinators.stream()
                        .map(at -> diagnose(at, transport, said))
                        .collect(Collectors.joining(" "));
        CommandFailure failure = new CommandFailure(ExitCode.UNREACHABLE, sentences);
        if (last != null) {
            failure.addSuppressed(last);
        }
        return failure;
    }

    private static String diagnose(CoordinatorAddress at, Transport transport, String said) {
        boolean encrypted = !transport.equals(Transport.OPEN);
        AddressProbe who = AddressProbe.at(at);
        return encrypted
                        && who == AddressProbe.ENCRYPTED
                        && CertificateProbe.isRejected(at, transport, Time.system())
                ? certificateRejected(at)
                : sentence(at, who, encrypted, said);
    }

    /** What a coordinator itself said; empty if the connection failed. */
    private static String said(Status status) {
        String words = status.getDescription();
        return status.getCause() != null || words == null ? "" : words;
    }

    static String sentence(
            CoordinatorAddress at, AddressProbe who, boolean encrypted, String itsWords) {
        return switch (who) {
            case NO_SUCH_MACHINE ->
                    "No coordinator answers at %s: no machine is called %s; check --coordinator."
                            .formatted(at, at.host());
            case NOTHING_LISTENS ->
                    "No coordinator answers at %s: nothing listens there; start it ('sahkar coordinator'), or name another with --coordinator."
                            .formatted(at);
            case SILENCE ->
                    "No coordinator answers at %s: nothing is heard of that machine; see that it runs, and that no firewall is between."
                            .formatted(at);
            case STRANGER ->
                    "No coordinator answers at %s: something else listens there; check --coordinator."
                            .formatted(at);
            case ENCRYPTED -> encrypted ? notReady(at, itsWords) : speaksEncrypted(at);
            case OPEN, OPEN_WITHOUT_MAJORITY ->
                    encrypted
                            ? "The coordinator at %s speaks unencrypted, and a certificate is used here: leave out --ca, or name with --data a folder of this machine that belongs to its pool."
                                    .formatted(at)
                            : without(at, who, itsWords);
        };
    }

    private static String speaksEncrypted(CoordinatorAddress at) {
        return "The coordinator at %s speaks encrypted only: name its co-operative's certificate with --ca FILE; it is tls/ca.pem in that coordinator's data folder."
                .formatted(at);
    }

    static String certificateRejected(CoordinatorAddress at) {
        return "The coordinator at %s and this machine refuse each other's certificates: it belongs to another co-operative than the certificate that is used here, or one of them was revoked or has expired; 'sahkar identity list' on its machine tells."
                .formatted(at);
    }

    private static String notReady(CoordinatorAddress at, String itsWords) {
        return itsWords.isEmpty()
                ? "The coordinator at %s is running but not ready; try again, or see with 'sahkar coordinator status' whether it reaches a majority."
                        .formatted(at)
                : answers(at, itsWords);
    }

    private static String without(CoordinatorAddress at, AddressProbe who, String itsWords) {
        if (!itsWords.isEmpty()) {
            return answers(at, itsWords);
        }
        return who == AddressProbe.OPEN
                ? "The coordinator at %s did not answer, and does so now: try again.".formatted(at)
                : "The coordinator at %s answers, but reaches no majority of the others: start those that are down; 'sahkar coordinator status' names them."
                        .formatted(at);
    }

    private static String answers(CoordinatorAddress at, String itsWords) {
        String end = itsWords.endsWith(".") ? "" : ".";
        return "The coordinator at %s answers, but cannot do this now: %s%s"
                .formatted(at, itsWords, end);
    }
}
