/** Runs a worker or a coordinator under the system's service manager. */
@NullMarked
package coop.sahkar.donor.service;

import org.jspecify.annotations.NullMarked;
