/**
 * Node identity on the coordinator: its own certificate and the certificates it issues to other
 * nodes.
 */
@NullMarked
package coop.sahkar.coordinator.identity;

import org.jspecify.annotations.NullMarked;
