/** Remembers which routes hold cached prefixes, so that related requests return to them. */
@NullMarked
package coop.sahkar.coordinator.gateway.prefix;

import org.jspecify.annotations.NullMarked;
