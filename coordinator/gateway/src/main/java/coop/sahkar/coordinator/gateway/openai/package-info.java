/** OpenAI's chat completions, completions and embeddings. */
@NullMarked
package coop.sahkar.coordinator.gateway.openai;

import org.jspecify.annotations.NullMarked;
