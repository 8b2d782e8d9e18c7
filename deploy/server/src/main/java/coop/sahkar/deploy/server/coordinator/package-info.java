/** Commands that run and manage coordinators. */
@NullMarked
package coop.sahkar.deploy.server.coordinator;

import org.jspecify.annotations.NullMarked;
