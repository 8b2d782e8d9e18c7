package coop.sahkar.coordinator.audit;

/**
 * What workers are asked.
 *
 * @param modelId the model
 * @param text what a user says, or the beginning of a text
 * @param chat whether the answer is a reply; otherwise the text goes on
 * @param tokens most tokens of the answer
 * @param seed 0 for the likeliest token each time, which chains must agree on; otherwise tokens are
 *     drawn by it
 */
public record ProbeRequest(String modelId, String text, boolean chat, int tokens, long seed) {}
