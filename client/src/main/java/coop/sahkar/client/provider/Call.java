package coop.sahkar.client.provider;

import coop.sahkar.client.InferenceRequest;
import java.time.Duration;
import java.util.Optional;

/**
 * A request as sent to one provider.
 *
 * @param request the caller's original request
 * @param model the model's name at this provider
 * @param delivered text that another provider has already delivered and that this response must
 *     continue; empty on the first attempt
 * @param maxTokens the maximum number of further tokens to generate; 0 for the provider's default
 * @param seed used if the request has no seed and the provider supports one
 * @param timeLeft the time until the request's deadline; empty for none
 */
public record Call(
        InferenceRequest request,
        String model,
        String delivered,
        int maxTokens,
        long seed,
        Optional<Duration> timeLeft) {}
