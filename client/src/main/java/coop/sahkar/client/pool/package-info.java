/**
 * The pool as a provider, over gRPC to any of its coordinators. Generated protobuf classes do not
 * leave this package.
 */
@NullMarked
package coop.sahkar.client.pool;

import org.jspecify.annotations.NullMarked;
