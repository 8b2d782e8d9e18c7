/** Statistics and system information that the benchmarks share. */
@NullMarked
package coop.sahkar.deploy.lab.common;

import org.jspecify.annotations.NullMarked;
