package coop.sahkar.proto.tls;

import coop.sahkar.proto.Internal;
import coop.sahkar.proto.time.Time;
import java.util.List;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.function.LongSupplier;
import java.util.function.Supplier;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Renews a node's certificate after two thirds of its lifetime, and retries with exponential
 * backoff until a coordinator responds. A node that was offline past the expiry renews on its
 * return, because its permanent key identifies it.
 */
@Internal
public final class Renewal implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(Renewal.class);

    /** Short, because timers may stand still during a sleep in which the certificate expires. */
    private static final long MAX_PAUSE_MILLIS = 15_000;

    private static final long MIN_PAUSE_MILLIS = 1_000;
    private static final long MAX_BACKOFF_MILLIS = TimeUnit.MINUTES.toMillis(1);

    /** Obtains renewed certificates. */
    @FunctionalInterface
    public interface Source {
        /** Requests a renewed certificate; blocks until it arrives. */
        Credentials renewed(Credentials old) throws IdentityException;
    }

    private final NodeTls tls;
    private final Source source;
    private final LongSupplier unixMillis;
    private final ScheduledExecutorService scheduler;

    /** The delay before the next retry; only the scheduler's thread uses it. */
    private long backoffMillis = MIN_PAUSE_MILLIS;

    private Renewal(NodeTls tls, Source source, LongSupplier unixMillis, Time time) {
        this.tls = tls;
        this.source = source;
        this.unixMillis = unixMillis;
        this.scheduler = time.newScheduler("certificate-renewal");
    }

    /** Starts renewing, on a scheduler of the system clock. */
    public static Renewal start(NodeTls tls, Source source, LongSupplier unixMillis) {
        return start(tls, source, unixMillis, Time.system());
    }

    /** Starts renewing, on the given clock. */
    public static Renewal start(NodeTls tls, Source source, Time time) {
        return start(tls, source, time::unixMillis, time);
    }

    private static Renewal start(NodeTls tls, Source source, LongSupplier unixMillis, Time time) {
        Renewal renewal = new Renewal(tls, source, unixMillis, time);
        renewal.scheduleCheck(0);
        return renewal;
    }

    private void scheduleCheck(long millis) {
        var unused = scheduler.schedule(this::renewIfDue, millis, TimeUnit.MILLISECONDS);
    }

    private void renewIfDue() {
        if (millisUntilDue() <= 0) {
            try {
                tls.renew(source.renewed(tls.credentials()));
                LOG.info("The certificate of {} was renewed", tls.self());
            } catch (IdentityException e) {
                LOG.warn(
                        "The certificate of {} could not be renewed: {}",
                        tls.self(),
                        e.getMessage());
            }
        }
        if (!scheduler.isShutdown()) {
            scheduleCheck(nextDelayMillis());
        }
    }

    /** A certificate that is not yet valid is due now: its issuer's date may have been wrong. */
    private long millisUntilDue() {
        Credentials credentials = tls.credentials();
        long now = unixMillis.getAsLong();
        long notBefore = credentials.certificate().getNotBefore().toInstant().toEpochMilli();
        return now < notBefore ? 0 : credentials.renewAtMillis() - now;
    }

    private long nextDelayMillis() {
        long remainingMillis = millisUntilDue();
        if (remainingMillis > 0) {
            backoffMillis = MIN_PAUSE_MILLIS;
            return Math.max(MIN_PAUSE_MILLIS, Math.min(remainingMillis, MAX_PAUSE_MILLIS));
        }
        long delayMillis = backoffMillis;
        backoffMillis = Math.min(2 * backoffMillis, MAX_BACKOFF_MILLIS);
        return delayMillis;
    }

    /** The standard source: the first of these coordinators that responds. */
    public static Source from(Joining joining, Supplier<List<String>> coordinators) {
        return old -> joining.renew(old, coordinators.get(), List.of());
    }

    @Override
    public void close() {
        scheduler.shutdownNow();
    }
}
