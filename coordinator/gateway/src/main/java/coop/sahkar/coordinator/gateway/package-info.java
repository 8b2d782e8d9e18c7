/**
 * The coordinator's public port: builds the HTTP and gRPC server and binds each API to its paths.
 */
@NullMarked
package coop.sahkar.coordinator.gateway;

import org.jspecify.annotations.NullMarked;
