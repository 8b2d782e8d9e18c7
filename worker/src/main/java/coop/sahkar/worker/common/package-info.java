/** Hashing and file helpers that depend on no other package of the worker. */
@NullMarked
package coop.sahkar.worker.common;

import org.jspecify.annotations.NullMarked;
