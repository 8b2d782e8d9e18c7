/** Parses GBNF, the grammar format of llama.cpp, into expressions over bytes and tokens. */
@NullMarked
package coop.sahkar.proto.grammar;

import org.jspecify.annotations.NullMarked;
