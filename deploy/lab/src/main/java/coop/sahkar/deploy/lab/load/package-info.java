/** Load benchmarks of the gateway, the Raft log and the planner. */
@NullMarked
package coop.sahkar.deploy.lab.load;

import org.jspecify.annotations.NullMarked;
