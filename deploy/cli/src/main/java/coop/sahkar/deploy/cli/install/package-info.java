/** Commands for a copy of Sahkar that a pool's installer has installed. */
@NullMarked
package coop.sahkar.deploy.cli.install;

import org.jspecify.annotations.NullMarked;
