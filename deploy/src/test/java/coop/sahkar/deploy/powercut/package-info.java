/** Power cuts, simulated from the system calls of real nodes. */
@NullMarked
package coop.sahkar.deploy.powercut;

import org.jspecify.annotations.NullMarked;
