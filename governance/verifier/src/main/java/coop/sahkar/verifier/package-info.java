/** Verifies the public record from its entries, and describes them in plain words. */
@NullMarked
package coop.sahkar.verifier;

import org.jspecify.annotations.NullMarked;
