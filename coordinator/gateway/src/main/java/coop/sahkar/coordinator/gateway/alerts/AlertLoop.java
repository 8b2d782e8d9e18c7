package coop.sahkar.coordinator.gateway.alerts;

import coop.sahkar.base.PeriodicTask;
import coop.sahkar.coordinator.GatewayPool;
import coop.sahkar.coordinator.gateway.core.GatewayOptions;
import coop.sahkar.coordinator.gateway.page.WorkerPseudonyms;
import coop.sahkar.coordinator.gateway.tls.CertificateStatus;
import java.io.IOException;
import java.time.Instant;
import java.util.Map;
import java.util.TreeMap;
import java.util.function.Supplier;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Watches the pool and sends an {@link AlertTracker}'s messages to a webhook. */
public final class AlertLoop implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(AlertLoop.class);
    private static final long TICK_MILLIS = 10_000;

    /** A message that cannot be delivered is tried again this often, at every sixth tick. */
    private static final int MAX_ATTEMPTS = 10;

    private static final int TICKS_PER_ATTEMPT = 6;

    private final GatewayPool pool;
    private final Webhook webhook;
    private final GatewayOptions options;
    private final Supplier<CertificateStatus> webCertificate;
    private final AlertTracker tracker;
    private final PeriodicTask loop;
    private String pending = "";
    private int ticksPending;

    /** Starts the loop. */
    public AlertLoop(
            GatewayPool pool,
            Webhook webhook,
            GatewayOptions options,
            Supplier<CertificateStatus> webCertificate) {
        this.pool = pool;
        this.webhook = webhook;
        this.options = options;
        this.webCertificate = webCertificate;
        this.tracker =
                new AlertTracker(
                        options.visitorVisibility(),
                        new WorkerPseudonyms(pool.dashboard()::pseudonymKey),
                        options.baseUrl(pool),
                        pool.time().unixMillis());
        this.loop = new PeriodicTask("alerts", pool.time());
        loop.start(this::tick, TICK_MILLIS);
    }

    private void tick() {
        try {
            if (pending.isEmpty()) {
                ticksPending = 0;
                pending =
                        tracker.update(
                                        pool.status(),
                                        pool.accessControl()
                                                .accounts()
                                                .localState()
                                                .assembly()
                                                .openProposals(),
                                        certificates(),
                                        pool.time().unixMillis())
                                .orElse("");
            }
            if (!pending.isEmpty() && ticksPending++ % TICKS_PER_ATTEMPT == 0) {
                String name = options.poolName(pool);
                webhook.send(
                        (name.isEmpty() ? "Sahkar" : name) + ": " + pending,
                        options.baseUrl(pool) + "/pool",
                        System.getenv());
                pending = "";
            }
        } catch (IOException e) {
            LOG.warn("{} did not take a message ({}); check --webhook", webhook, e.toString());
            pending = ticksPending > (MAX_ATTEMPTS - 1) * TICKS_PER_ATTEMPT ? "" : pending;
        } catch (InterruptedException _) {
            Thread.currentThread().interrupt();
        }
    }

    private Map<String, Instant> certificates() {
        Map<String, Instant> expiries = new TreeMap<>();
        pool.transport()
                .tls()
                .ifPresent(tls -> {
                    expiries.put(
                            "The coordinator's certificate",
                            tls.credentials().certificate().getNotAfter().toInstant());
                    expiries.put(
                            "The pool's CA certificate",
                            tls.credentials().authority().getNotAfter().toInstant());
                });
        CertificateStatus web = webCertificate.get();
        // ACME certificates may be short-lived, and matter only when their renewal fails.
        if ((web.source() == CertificateStatus.Source.FILE || web.problem() != null)
                && web.expiresAt() != null) {
            expiries.put("The HTTPS certificate", web.expiresAt());
        }
        return expiries;
    }

    @Override
    public void close() {
        loop.close();
    }
}
