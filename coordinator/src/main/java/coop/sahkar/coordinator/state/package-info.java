/** The pool's replicated state, as immutable values. Only the transition function changes it. */
@NullMarked
package coop.sahkar.coordinator.state;

import org.jspecify.annotations.NullMarked;
