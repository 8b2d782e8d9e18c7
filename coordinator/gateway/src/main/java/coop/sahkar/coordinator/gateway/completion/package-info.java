/**
 * Turns generation events into HTTP responses, streamed or not, in a way that all API dialects
 * share.
 */
@NullMarked
package coop.sahkar.coordinator.gateway.completion;

import org.jspecify.annotations.NullMarked;
