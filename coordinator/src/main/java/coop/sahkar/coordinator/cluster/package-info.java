/**
 * The coordinators' Raft group: membership, joining, removal, leadership transfer and backups of
 * the replicated state.
 */
@NullMarked
package coop.sahkar.coordinator.cluster;

import org.jspecify.annotations.NullMarked;
