/** Ollama's API. */
@NullMarked
package coop.sahkar.coordinator.gateway.ollama;

import org.jspecify.annotations.NullMarked;
