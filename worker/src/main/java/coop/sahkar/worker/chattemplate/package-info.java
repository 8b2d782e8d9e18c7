/**
 * Renders Jinja2 chat templates with the same output as Hugging Face transformers, byte for byte.
 * Independent of models and conversations; values follow Python semantics, see {@link
 * coop.sahkar.worker.chattemplate.Values}.
 */
@NullMarked
package coop.sahkar.worker.chattemplate;

import org.jspecify.annotations.NullMarked;
