/**
 * The {@code sahkar} command line: one class per subcommand, plus shared settings, logging and exit
 * codes. {@link coop.sahkar.deploy.cli.Sahkar} is the entry point.
 */
@NullMarked
package coop.sahkar.deploy.cli;

import org.jspecify.annotations.NullMarked;
