package coop.sahkar.client;

import coop.sahkar.client.provider.Failure;

/**
 * A failed attempt with one provider.
 *
 * @param provider the provider's name
 * @param model the model's name at that provider
 * @param failure why the response did not start or did not complete
 */
public record Tried(String provider, String model, Failure failure) {}
