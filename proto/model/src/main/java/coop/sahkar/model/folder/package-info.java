/** Finding models in local folders, including those of Ollama, LM Studio and Hugging Face. */
@NullMarked
package coop.sahkar.model.folder;

import org.jspecify.annotations.NullMarked;
