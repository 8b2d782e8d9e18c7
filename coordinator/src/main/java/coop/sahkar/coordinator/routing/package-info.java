/**
 * Selects a route for each session from worker reports: a pure router, and the services that sign
 * tickets for its routes.
 */
@NullMarked
package coop.sahkar.coordinator.routing;

import org.jspecify.annotations.NullMarked;
