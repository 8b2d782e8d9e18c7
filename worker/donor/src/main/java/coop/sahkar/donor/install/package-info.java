/** A copy of Sahkar from a pool's installer, and the llama.cpp that it downloads. */
@NullMarked
package coop.sahkar.donor.install;

import org.jspecify.annotations.NullMarked;
