/** A donor's controls: limits, hours and pausing, and the supervisor that applies them. */
@NullMarked
package coop.sahkar.donor;

import org.jspecify.annotations.NullMarked;
