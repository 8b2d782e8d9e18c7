/** The benchmark of speed between homes: on real workers, or with emulated GPUs. */
@NullMarked
package coop.sahkar.deploy.lab.distance;

import org.jspecify.annotations.NullMarked;
