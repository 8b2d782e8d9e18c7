/** Restarts a worker, or a home pool's coordinator, after a crash. */
@NullMarked
package coop.sahkar.deploy.cli.restart;

import org.jspecify.annotations.NullMarked;
