package coop.sahkar.coordinator.audit;

/** Tests whether a model responds. */
public interface ProbeRunner {
    /**
     * Generates a few tokens from a fixed prompt, and waits for them with a timeout.
     *
     * @return true if the generation completed on its first route
     */
    boolean responds(String modelId) throws InterruptedException;
}
