package coop.sahkar.worker.head;

import coop.sahkar.proto.CallSyntax;
import org.jspecify.annotations.Nullable;

/**
 * What a chat template knows of functions.
 *
 * @param syntax how an answer's calls are told from its text
 * @param format the model's own format, in which a template writes calls and from which {@link
 *     ToolCallTranslator} makes that syntax; null if the syntax is the model's own
 * @param calls how the template takes calls
 * @param offers whether it tells the model what functions there are
 * @param example a call as the model writes it; empty if {@code format} is null
 */
record ToolSupport(
        CallSyntax syntax,
        @Nullable ToolCallFormat format,
        TemplateValues.CallStyle calls,
        boolean offers,
        String example) {}
