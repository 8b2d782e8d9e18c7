package coop.sahkar.coordinator.audit;

import java.util.List;

/** What became of a question. */
public sealed interface ProbeResult {
    /**
     * It was answered.
     *
     * @param workers whose work it is, in the order of the chain
     * @param tokens of the answer
     * @param text the same, as text
     */
    record Completed(List<String> workers, List<Integer> tokens, String text)
            implements ProbeResult {
        public Completed {
            workers = List.copyOf(workers);
            tokens = List.copyOf(tokens);
        }
    }

    /** The workers that are left do not hold the whole model. */
    record NoRoute() implements ProbeResult {}

    /** There was no answer: workers are busy, or one was lost. */
    record Failed(String why) implements ProbeResult {}
}
