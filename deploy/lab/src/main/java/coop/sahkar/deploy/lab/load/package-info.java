/** Load benchmarks of the gateway and the public record. */
@NullMarked
package coop.sahkar.deploy.lab.load;

import org.jspecify.annotations.NullMarked;
