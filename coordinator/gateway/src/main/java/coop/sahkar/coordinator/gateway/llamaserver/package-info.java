/** llama-server's own routes, such as completion, infill and reranking. */
@NullMarked
package coop.sahkar.coordinator.gateway.llamaserver;

import org.jspecify.annotations.NullMarked;
