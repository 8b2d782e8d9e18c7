/** The injected clock and schedulers. No other package reads the system clock. */
@NullMarked
package coop.sahkar.proto.time;

import org.jspecify.annotations.NullMarked;
