package coop.sahkar.coordinator.limits;

/** The classes of an account's requests, which are queued so that none blocks the others. */
public enum Workload {
    /** A streamed response with one choice, which a user is probably watching. */
    INTERACTIVE,
    /** A response that is not streamed, or that has several choices or prompts. */
    BATCH,
    /** Embeddings and reranking. */
    EMBEDDING,

    /** An account's idle-only work of any kind, to which only the daily limits apply. */
    FLEX
}
