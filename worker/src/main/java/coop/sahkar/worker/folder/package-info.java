/** Finding models in local folders, including those of Ollama, LM Studio and Hugging Face. */
@NullMarked
package coop.sahkar.worker.folder;

import org.jspecify.annotations.NullMarked;
