package coop.sahkar.client;

/**
 * The range of a completion's text that one provider produced.
 *
 * @param provider the provider's name
 * @param model the model's name at that provider
 * @param first the start index in the text, inclusive
 * @param end the end index in the text, exclusive
 */
public record Part(String provider, String model, int first, int end) {}
