/** A donor's controls: limits, hours and pausing, and the supervisor that applies them. */
@NullMarked
package coop.sahkar.deploy.donor;

import org.jspecify.annotations.NullMarked;
