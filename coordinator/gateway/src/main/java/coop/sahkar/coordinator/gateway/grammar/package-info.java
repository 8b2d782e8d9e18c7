/** Compiles JSON schemas and tool definitions to GBNF grammars for structured outputs. */
@NullMarked
package coop.sahkar.coordinator.gateway.grammar;

import org.jspecify.annotations.NullMarked;
