/**
 * Renders chats to tokens with the model's chat template, and detects its reasoning and tool call
 * formats.
 */
@NullMarked
package coop.sahkar.worker.prompt;

import org.jspecify.annotations.NullMarked;
