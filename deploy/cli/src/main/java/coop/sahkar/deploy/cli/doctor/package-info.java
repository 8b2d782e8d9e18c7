/** The doctor command, which diagnoses a machine and its pool. */
@NullMarked
package coop.sahkar.deploy.cli.doctor;

import org.jspecify.annotations.NullMarked;
