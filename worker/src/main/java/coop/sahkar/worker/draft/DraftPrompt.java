package coop.sahkar.worker.draft;

import coop.sahkar.worker.prompt.ChatTemplate;
import coop.sahkar.worker.stage.Vocabulary;

/** A generation's prompt, as a draft model with another vocabulary reads it. */
@FunctionalInterface
public interface DraftPrompt {
    /** For a prompt that is not a chat. */
    DraftPrompt NONE = (_, _) -> new int[0];

    /** Renders the chat with the draft model's own template; empty if it cannot. */
    int[] tokenize(Vocabulary vocabulary, ChatTemplate template);
}
