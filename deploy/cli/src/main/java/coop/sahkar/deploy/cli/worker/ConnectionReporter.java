package coop.sahkar.deploy.cli.worker;

import coop.sahkar.client.CoordinatorAddress;
import coop.sahkar.deploy.cli.connect.AddressProbe;
import coop.sahkar.deploy.cli.connect.ConnectionDiagnosis;
import coop.sahkar.deploy.cli.support.MessageThrottle;
import coop.sahkar.proto.NetworkErrors;
import coop.sahkar.proto.SpokenTime;
import coop.sahkar.worker.agent.config.DetachCause;
import java.time.Duration;
import java.time.LocalDate;
import java.time.ZoneId;
import java.util.HashMap;
import java.util.Map;
import java.util.concurrent.Executor;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.function.LongSupplier;

/**
 * Tells the donor which coordinators the worker cannot attach to, why, and what to do: at the start
 * of an outage, when its cause changes, and rarely after that. Diagnosis runs off the worker's own
 * threads.
 */
final class ConnectionReporter {
    private static final String IF_REMOVED =
            " If this machine was removed, or its account deleted, it cannot return by itself: stop it with Ctrl-C or 'sahkar service remove worker'. To lend again, delete the folder tls in its data folder, and paste a new line from the pool's page /join.";

    private final Function<CoordinatorAddress, AddressProbe> probe;
    private final boolean encrypted;
    private final Executor executor;
    private final LongSupplier clockMillis;
    private final Consumer<String> output;
    private final Map<String, Outage> outages = new HashMap<>(); // guarded by this

    /** The current outage of one coordinator. */
    private static final class Outage {
        final MessageThrottle throttle = new MessageThrottle();
        boolean diagnosing;
        String lastMessage = "";
    }

    /**
     * Creates the reporter.
     *
     * @param probe probes an address; may take seconds
     * @param encrypted whether the worker belongs to a co-operative and so uses TLS
     * @param executor runs the slow diagnosis
     * @param clockMillis a monotonic clock
     * @param output prints a line for the donor
     */
    ConnectionReporter(
            Function<CoordinatorAddress, AddressProbe> probe,
            boolean encrypted,
            Executor executor,
            LongSupplier clockMillis,
            Consumer<String> output) {
        this.probe = probe;
        this.encrypted = encrypted;
        this.executor = executor;
        this.clockMillis = clockMillis;
        this.output = output;
    }

    /** Ends the outage of this coordinator. */
    synchronized void onAttached(String coordinator) {
        outages.remove(coordinator);
    }

    /**
     * Records a lost connection or a failed attempt to attach.
     *
     * @param error the error message, which may quote a library's
     */
    synchronized void onDetached(String coordinator, String error, DetachCause detach) {
        String reason = NetworkErrors.rewrite(error);
        Outage outage = outages.computeIfAbsent(coordinator, _ -> new Outage());
        if (outage.diagnosing) {
            return;
        }
        outage.throttle
                .tryReport(reason, clockMillis.getAsLong())
                .ifPresent(duration -> {
                    outage.diagnosing = true;
                    executor.execute(() -> diagnose(coordinator, outage, reason, detach, duration));
                });
    }

    private void diagnose(
            String coordinator,
            Outage outage,
            String reason,
            DetachCause detach,
            Duration duration) {
        CoordinatorAddress address = CoordinatorAddress.parse(coordinator);
        if (detach == DetachCause.CERTIFICATE_DATES) {
            String message =
                    "The certificate of the coordinator at %s is not valid on %s, this machine's date. Set its clock ('timedatectl set-ntp true'); if the date is right, tell the pool's operators."
                            .formatted(address, LocalDate.now(ZoneId.systemDefault()));
            report(coordinator, outage, message, duration);
            return;
        }
        if (detach == DetachCause.REFUSED || detach == DetachCause.DUPLICATE_ID) {
            String message =
                    "The coordinator at %s rejected this worker: %s."
                            .formatted(address, reason.replaceFirst("\\.$", ""));
            report(coordinator, outage, message, duration);
            return;
        }
        AddressProbe probeResult = probe.apply(address);
        String message =
                detach == DetachCause.CERTIFICATE_REJECTED && !probeResult.isProxy()
                        ? ConnectionDiagnosis.certificateRejected(address) + IF_REMOVED
                        : describe(address, probeResult, reason);
        report(coordinator, outage, message, duration);
    }

    private static String notAdmittedYet(CoordinatorAddress address, String reason) {
        return "The coordinator at %s is running, but has not admitted this worker yet (%s)."
                .formatted(address, reason);
    }

    private String describe(CoordinatorAddress address, AddressProbe probeResult, String reason) {
        return switch (probeResult) {
            case TLS ->
                    encrypted
                            ? notAdmittedYet(address, reason)
                            : "The coordinator at %s requires TLS: join its co-operative with --join TOKEN, using a token from 'sahkar identity token --role worker' on its machine."
                                    .formatted(address);
            case PLAINTEXT, PLAINTEXT_NO_QUORUM -> {
                if (encrypted) {
                    yield "The coordinator at %s does not use TLS, but this worker belongs to a co-operative: specify that co-operative's coordinators with --coordinator, or use another folder with --data."
                            .formatted(address);
                }
                yield probeResult == AddressProbe.PLAINTEXT
                        ? notAdmittedYet(address, reason)
                        : ConnectionDiagnosis.describe(address, probeResult, false, "");
            }
            case UNKNOWN_HOST,
                    CONNECTION_REFUSED,
                    STALLED,
                    BEHIND_PROXY,
                    NO_RESPONSE,
                    TLS_PROXY,
                    HTTP_PROXY,
                    OTHER_SERVICE ->
                    ConnectionDiagnosis.describe(address, probeResult, encrypted, "");
        };
    }

    private synchronized void report(
            String coordinator, Outage outage, String message, Duration duration) {
        outage.diagnosing = false;
        boolean attached = outages.get(coordinator) != outage;
        if (attached || (duration.isZero() && message.equals(outage.lastMessage))) {
            return;
        }
        outage.lastMessage = message;
        output.accept(
                duration.isZero()
                        ? message + " The worker keeps retrying"
                        : "%s This has lasted for %s"
                                .formatted(message, SpokenTime.of(duration.toMillis())));
    }
}
