package coop.sahkar.coordinator.audit;

/**
 * A generation request that the coordinator sends to test workers.
 *
 * @param modelId the model
 * @param prompt the user message or raw prompt
 * @param chat true for a chat completion, false for a raw completion
 * @param maxTokens the maximum number of tokens to generate
 * @param seed 0 for greedy decoding, on which routes must agree; otherwise the sampling seed
 */
public record ProbeRequest(String modelId, String prompt, boolean chat, int maxTokens, long seed) {}
