/** Tests of the public certificate and the HTTP redirect. */
@NullMarked
package coop.sahkar.coordinator.gateway.tls;

import org.jspecify.annotations.NullMarked;
