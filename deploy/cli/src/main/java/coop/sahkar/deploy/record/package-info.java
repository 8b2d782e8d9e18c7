/** Verifies the public record from its entries, and describes them in plain words. */
@NullMarked
package coop.sahkar.deploy.record;

import org.jspecify.annotations.NullMarked;
