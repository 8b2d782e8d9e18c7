/** The Merkle tree of the public record, shared by those who write and those who check it. */
@NullMarked
package coop.sahkar.proto.record;

import org.jspecify.annotations.NullMarked;
