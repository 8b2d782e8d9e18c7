/** A process's folders, console and exit codes. */
@NullMarked
package coop.sahkar.base.process;

import org.jspecify.annotations.NullMarked;
