/** Commands that run and manage coordinators. */
@NullMarked
package coop.sahkar.deploy.cli.coordinator;

import org.jspecify.annotations.NullMarked;
