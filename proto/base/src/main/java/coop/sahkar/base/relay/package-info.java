/** The side of a coordinator's relay that workers and publishers run. */
@NullMarked
package coop.sahkar.base.relay;

import org.jspecify.annotations.NullMarked;
