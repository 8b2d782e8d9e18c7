/** The gRPC service through which gateways and clients start generations on a head stage. */
@NullMarked
package coop.sahkar.worker.headservice;

import org.jspecify.annotations.NullMarked;
