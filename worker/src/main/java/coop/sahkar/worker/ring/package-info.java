/**
 * Links between workers: connections that carry frames to the next stage and tokens back to the
 * head. Generated protobuf classes do not pass beyond the adapters in this package.
 */
@NullMarked
package coop.sahkar.worker.ring;

import org.jspecify.annotations.NullMarked;
