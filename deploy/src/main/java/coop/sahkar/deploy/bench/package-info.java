/**
 * {@code sahkar bench}: compares a chain of workers with a single process, in one run on one
 * machine.
 */
@NullMarked
package coop.sahkar.deploy.bench;

import org.jspecify.annotations.NullMarked;
