/**
 * The installer that a pool serves to donors: the install scripts, and the archives that they
 * download, which the coordinator packs from its own distribution. Start at {@link
 * coop.sahkar.coordinator.gateway.download.InstallerRoutes}.
 */
@NullMarked
package coop.sahkar.coordinator.gateway.download;

import org.jspecify.annotations.NullMarked;
