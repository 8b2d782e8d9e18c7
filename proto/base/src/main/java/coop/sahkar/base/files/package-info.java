/** Atomic writes, recursive deletion, and descriptions of file errors. */
@NullMarked
package coop.sahkar.base.files;

import org.jspecify.annotations.NullMarked;
