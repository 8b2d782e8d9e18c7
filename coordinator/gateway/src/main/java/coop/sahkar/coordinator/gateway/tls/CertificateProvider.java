package coop.sahkar.coordinator.gateway.tls;

import org.jspecify.annotations.Nullable;

/** Keeps a public certificate up to date. One thread refreshes it; any thread may read it. */
interface CertificateProvider {
    /** The newest usable certificate, which may have expired since; null if there is none. */
    @Nullable ServerCertificate certificate();

    /** Why the last refresh failed, and what to do; null if it did not. */
    @Nullable String problem();

    /** Reloads or renews the certificate if necessary. Called every few seconds; may block. */
    void refresh() throws InterruptedException;
}
