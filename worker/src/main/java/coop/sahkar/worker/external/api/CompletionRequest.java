package coop.sahkar.worker.external.api;

import coop.sahkar.worker.stage.Sampling;

/**
 * A raw prompt to complete.
 *
 * @param tokens the prompt, with its BOS token if it has one; must not be modified
 * @param text the same prompt for engines that take no ids, without the BOS token that they add
 * @param maxTokens at least 1, and within the engine's context
 * @param sampling the engine applies its samplers, order, DRY breakers, logit bias, seed, logprobs,
 *     grammar and minimum length, and none of its own defaults
 * @param schema the JSON schema that the grammar stands for; empty if there is none
 */
@SuppressWarnings("ArrayRecordComponent")
public record CompletionRequest(
        int[] tokens, String text, int maxTokens, Sampling sampling, String schema) {}
