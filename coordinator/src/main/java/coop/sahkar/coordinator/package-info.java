/**
 * The coordinator: wires up the components of the subpackages, and starts and stops them together.
 */
@NullMarked
package coop.sahkar.coordinator;

import org.jspecify.annotations.NullMarked;
