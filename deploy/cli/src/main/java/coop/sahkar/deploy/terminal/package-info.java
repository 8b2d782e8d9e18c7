/** Terminal output: progress bars, tables and human-readable sizes. */
@NullMarked
package coop.sahkar.deploy.terminal;

import org.jspecify.annotations.NullMarked;
