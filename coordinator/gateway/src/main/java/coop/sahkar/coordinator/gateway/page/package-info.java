/** The web UI: its static files, and a pool summary that is computed once for all viewers. */
@NullMarked
package coop.sahkar.coordinator.gateway.page;

import org.jspecify.annotations.NullMarked;
