/**
 * The pool as a provider: gRPC to any of its coordinators. Generated protobuf classes stay inside
 * {@code PoolMessages}, {@code CoordinatorCall} and {@code PoolResponse}.
 */
@NullMarked
package coop.sahkar.client.pool;

import org.jspecify.annotations.NullMarked;
