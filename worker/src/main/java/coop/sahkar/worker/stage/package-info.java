/** Interfaces and value types shared by the engine, the ring and the llama.cpp bindings. */
@NullMarked
package coop.sahkar.worker.stage;

import org.jspecify.annotations.NullMarked;
