/** OpenAI's Responses API, including stored responses. */
@NullMarked
package coop.sahkar.coordinator.gateway.responses;

import org.jspecify.annotations.NullMarked;
