/** A coordinator's copies of published models, from which workers download. */
@NullMarked
package coop.sahkar.coordinator.copies;

import org.jspecify.annotations.NullMarked;
