/** Serves a donor's external engine, such as Ollama, as a route of one stage. */
@NullMarked
package coop.sahkar.worker.external;

import org.jspecify.annotations.NullMarked;
