package coop.sahkar.worker.external;

import coop.sahkar.worker.external.api.Completer;
import coop.sahkar.worker.external.api.CompletionRequest;
import coop.sahkar.worker.external.api.EngineException;
import coop.sahkar.worker.prompt.ChatTemplate;
import coop.sahkar.worker.stage.Sampling;
import coop.sahkar.worker.stage.Vocabulary;

/** A model of an engine, with the tokenizer and the chat template of the pool's model. */
record OpenModel(
        Completer completer, Vocabulary vocabulary, ChatTemplate template, TextCodec codec) {

    CompletionRequest request(int[] prompt, int maxTokens, Sampling sampling, String schema) {
        String text = completer.takesTokens() ? "" : codec.text(prompt);
        return new CompletionRequest(prompt, text, maxTokens, sampling, schema);
    }

    EngineTokens complete(CompletionRequest request) throws EngineException, InterruptedException {
        return new EngineTokens(completer, request, vocabulary, codec);
    }
}
