package coop.sahkar.client;

/**
 * What a request to a pool is waiting for. Later releases may add phases.
 *
 * @param phase the kind of wait
 * @param done the place in the queue, the percentage loaded, or the tokens computed
 * @param total 100 while loading, the number of tokens to compute, or else 0
 */
public record Progress(Phase phase, int done, int total) {
    /** The kind of wait. */
    public enum Phase {
        /** Other requests go first. */
        QUEUED,
        /** Workers are loading the model. */
        LOADING,
        /** Workers are computing the prompt, or recomputing it after a failover. */
        PREFILL,
        /** A worker was lost, and no other has taken over yet. */
        RECOVERING
    }

    /** Returns a short description for users. */
    @Override
    public String toString() {
        return switch (phase) {
            case QUEUED -> "Waiting in the queue, at position " + done;
            case LOADING -> "Loading the model: " + done + " %";
            case PREFILL -> "Reading the prompt: " + done + " of " + total + " tokens";
            case RECOVERING -> "Waiting for a worker to take over";
        };
    }
}
