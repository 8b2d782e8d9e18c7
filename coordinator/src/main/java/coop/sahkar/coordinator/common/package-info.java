/** Small utilities that every coordinator package may use. */
@NullMarked
package coop.sahkar.coordinator.common;

import org.jspecify.annotations.NullMarked;
