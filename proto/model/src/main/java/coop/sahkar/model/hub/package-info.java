/** Resolves a model name to its files on a model hub such as Hugging Face. */
@NullMarked
package coop.sahkar.model.hub;

import org.jspecify.annotations.NullMarked;
