/**
 * Connections to and from workers that cannot accept inbound connections, such as those behind NAT.
 * A coordinator relays the bytes over gRPC calls that this worker opens.
 */
@NullMarked
package coop.sahkar.worker.relay;

import org.jspecify.annotations.NullMarked;
