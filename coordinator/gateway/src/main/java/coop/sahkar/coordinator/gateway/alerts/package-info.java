/** Messages to the founder's webhook about outages, proposals and certificates. */
@NullMarked
package coop.sahkar.coordinator.gateway.alerts;

import org.jspecify.annotations.NullMarked;
