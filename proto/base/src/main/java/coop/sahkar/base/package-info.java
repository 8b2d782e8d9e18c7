/** Small types that coordinators, workers and commands share. */
@NullMarked
package coop.sahkar.base;

import org.jspecify.annotations.NullMarked;
