/** The cost model that placement, routing and forecasts share: how long a turn takes. Pure. */
@NullMarked
package coop.sahkar.coordinator.cost;

import org.jspecify.annotations.NullMarked;
