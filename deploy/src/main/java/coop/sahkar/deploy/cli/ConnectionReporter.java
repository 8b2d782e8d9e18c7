package coop.sahkar.deploy.cli;

import coop.sahkar.client.CoordinatorAddress;
import coop.sahkar.proto.SpokenTime;
import coop.sahkar.worker.agent.DetachCause;
import java.time.Duration;
import java.util.HashMap;
import java.util.Map;
import java.util.concurrent.Executor;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.function.LongSupplier;

/**
 * Tells a donor which coordinators his worker misses, why, and what helps: when it begins, when it
 * has another cause, and seldom after that. Causes are looked for beside the worker's own threads.
 */
final class ConnectionReporter {
    private final Function<CoordinatorAddress, AddressProbe> look;
    private final boolean encrypted;
    private final Executor elsewhere;
    private final LongSupplier clockMillis;
    private final Consumer<String> line;
    private final Map<String, Outage> all = new HashMap<>(); // guarded by this

    /** One that the worker is not attached to, since it was so last. */
    private static final class Outage {
        final MessageThrottle causes = new MessageThrottle();
        boolean looking;
        String told = "";
    }

    /**
     * @param look finds out what is at an address; takes seconds
     * @param encrypted whether the worker belongs to a co-operative
     * @param elsewhere runs what takes long
     * @param clockMillis only goes forward
     * @param line shows the donor a line
     */
    ConnectionReporter(
            Function<CoordinatorAddress, AddressProbe> look,
            boolean encrypted,
            Executor elsewhere,
            LongSupplier clockMillis,
            Consumer<String> line) {
        this.look = look;
        this.encrypted = encrypted;
        this.elsewhere = elsewhere;
        this.clockMillis = clockMillis;
        this.line = line;
    }

    /** The worker is attached to it. */
    synchronized void found(String coordinator) {
        all.remove(coordinator);
    }

    /**
     * The worker has tried it in vain.
     *
     * @param why in a sentence
     */
    synchronized void missed(String coordinator, String why, DetachCause detach) {
        Outage missed = all.computeIfAbsent(coordinator, _ -> new Outage());
        if (missed.looking) {
            return;
        }
        missed.causes
                .say(why, clockMillis.getAsLong())
                .ifPresent(lasts -> {
                    missed.looking = true;
                    elsewhere.execute(() -> lookInto(coordinator, missed, why, detach, lasts));
                });
    }

    private void lookInto(
            String coordinator, Outage missed, String why, DetachCause detach, Duration lasts) {
        CoordinatorAddress at = CoordinatorAddress.parse(coordinator);
        if (detach == DetachCause.REFUSED) {
            String cause =
                    "The coordinator at %s does not let this worker in: %s."
                            .formatted(at, why.replaceFirst("\\.$", ""));
            tell(coordinator, missed, cause, lasts);
            return;
        }
        String cause =
                detach == DetachCause.CERTIFICATE_REJECTED
                        ? ConnectionDiagnosis.certificateRejected(at)
                        : cause(at, look.apply(at), why);
        tell(coordinator, missed, cause, lasts);
    }

    private static String notAdmittedYet(CoordinatorAddress at, String why) {
        return "The coordinator at %s answers, but has not let this worker in yet (%s)."
                .formatted(at, why);
    }

    private String cause(CoordinatorAddress at, AddressProbe who, String why) {
        return switch (who) {
            case ENCRYPTED ->
                    encrypted
                            ? notAdmittedYet(at, why)
                            : "The coordinator at %s speaks encrypted only: join its co-operative with --join TOKEN, which 'sahkar identity token --role worker' makes on its machine."
                                    .formatted(at);
            case OPEN, OPEN_WITHOUT_MAJORITY -> {
                if (encrypted) {
                    yield "The coordinator at %s speaks unencrypted, and this worker belongs to a co-operative: name that one's coordinators with --coordinator, or another folder with --data."
                            .formatted(at);
                }
                yield who == AddressProbe.OPEN
                        ? notAdmittedYet(at, why)
                        : ConnectionDiagnosis.sentence(at, who, false, "");
            }
            case NO_SUCH_MACHINE, NOTHING_LISTENS, SILENCE, STRANGER ->
                    ConnectionDiagnosis.sentence(at, who, encrypted, "");
        };
    }

    private synchronized void tell(
            String coordinator, Outage missed, String cause, Duration lasts) {
        missed.looking = false;
        boolean attached = all.get(coordinator) != missed;
        if (attached || (lasts.isZero() && cause.equals(missed.told))) {
            return;
        }
        missed.told = cause;
        line.accept(
                lasts.isZero()
                        ? cause + " The worker goes on trying"
                        : "%s So it has been for %s"
                                .formatted(cause, SpokenTime.of(lasts.toMillis())));
    }
}
