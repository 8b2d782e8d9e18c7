package coop.sahkar.model.capacity;

/**
 * A model that a pool might serve.
 *
 * @param reference what {@code sahkar publish} takes
 * @param licence empty if the model does not state one
 */
public record Candidate(
        String name,
        String reference,
        long fileBytes,
        String licence,
        int contextLength,
        ModelSize size) {}
