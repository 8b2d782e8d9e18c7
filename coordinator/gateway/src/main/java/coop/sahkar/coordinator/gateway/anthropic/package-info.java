/** Anthropic's Messages API. */
@NullMarked
package coop.sahkar.coordinator.gateway.anthropic;

import org.jspecify.annotations.NullMarked;
