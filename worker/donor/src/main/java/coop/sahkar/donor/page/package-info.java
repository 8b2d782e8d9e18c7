/** The worker's page on loopback, with its status, the pause button and the limits. */
@NullMarked
package coop.sahkar.donor.page;

import org.jspecify.annotations.NullMarked;
