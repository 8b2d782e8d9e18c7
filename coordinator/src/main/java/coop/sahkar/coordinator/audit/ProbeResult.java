package coop.sahkar.coordinator.audit;

import java.util.List;

/** The result of a probe request. */
public sealed interface ProbeResult {
    /**
     * The probe completed.
     *
     * @param workers the workers that computed it, in route order
     * @param promptTokens the prompt's size, counted as for a user's request
     * @param tokens the generated token ids
     * @param text the generated text
     */
    record Completed(List<String> workers, int promptTokens, List<Integer> tokens, String text)
            implements ProbeResult {
        public Completed {
            workers = List.copyOf(workers);
            tokens = List.copyOf(tokens);
        }
    }

    /** The eligible workers do not hold all layers of the model. */
    record NoRoute() implements ProbeResult {}

    /** The probe did not complete: workers were busy, or one was lost. */
    record Failed(String reason) implements ProbeResult {}
}
