/**
 * The java.lang.foreign binding for llama.cpp, and the only package that uses its C API. {@link
 * coop.sahkar.worker.llama.LlamaLibrary} loads the library, {@link
 * coop.sahkar.worker.llama.LlamaModel} loads a shard, and {@link
 * coop.sahkar.worker.llama.LlamaStage} computes with it.
 */
@NullMarked
package coop.sahkar.worker.llama;

import org.jspecify.annotations.NullMarked;
