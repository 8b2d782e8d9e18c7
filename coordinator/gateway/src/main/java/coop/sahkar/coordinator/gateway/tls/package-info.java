/**
 * Certificates for browsers and SDKs, from ACME or from files; the choice of certificate for each
 * connection; and the redirect of plain HTTP. Start at {@link
 * coop.sahkar.coordinator.gateway.tls.PublicCertificates}.
 */
@NullMarked
package coop.sahkar.coordinator.gateway.tls;

import org.jspecify.annotations.NullMarked;
