/** The bench, faults and simulate commands. */
@NullMarked
package coop.sahkar.deploy.lab.command;

import org.jspecify.annotations.NullMarked;
