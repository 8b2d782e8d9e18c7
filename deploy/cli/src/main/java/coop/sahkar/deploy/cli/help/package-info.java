/** The help pages and the shell completion, which are derived from the commands' annotations. */
@NullMarked
package coop.sahkar.deploy.cli.help;

import org.jspecify.annotations.NullMarked;
