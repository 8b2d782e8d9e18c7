/**
 * Deterministic simulation of a pool in virtual time. Runs the production placement, routing,
 * liveness and reconciliation code against simulated workers, disks and a network with injected
 * faults. The same seed gives the same run.
 */
@NullMarked
package coop.sahkar.deploy.lab.simulate;

import org.jspecify.annotations.NullMarked;
