/** Injects faults into pools of real processes and measures their effect on clients. */
@NullMarked
package coop.sahkar.deploy.lab.faults;

import org.jspecify.annotations.NullMarked;
