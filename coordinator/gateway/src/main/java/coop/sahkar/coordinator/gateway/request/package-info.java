/** Parses and validates a request into the one form that every API dialect translates to. */
@NullMarked
package coop.sahkar.coordinator.gateway.request;

import org.jspecify.annotations.NullMarked;
