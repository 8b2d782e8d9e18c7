/** The Merkle tree of the public record, shared by those who write and those who check it. */
@Internal
@NullMarked
package coop.sahkar.proto.record;

import coop.sahkar.proto.Internal;
import org.jspecify.annotations.NullMarked;
