package coop.sahkar.worker.prompt;

import coop.sahkar.proto.CallSyntax;
import org.jspecify.annotations.Nullable;

/**
 * A chat template's tool support.
 *
 * @param syntax how calls are distinguished from text in a completion
 * @param format the model's native format, which the template writes and {@link ToolCallTranslator}
 *     converts to {@code syntax}; null if no translation is needed
 * @param callStyle how the template expects calls to be passed
 * @param listsTools whether the template renders the tool definitions
 * @param example a call as the model writes it; empty if {@code format} is null
 */
record ToolSupport(
        CallSyntax syntax,
        @Nullable ToolCallFormat format,
        TemplateValues.CallStyle callStyle,
        boolean listsTools,
        String example) {}
