package coop.sahkar.worker.agent.config;

/** What a GPU holds of a mixture of experts that does not fit on it. */
public enum ExpertLayout {
    /** The experts of as many whole layers as fit. The expert cache gets what is left. */
    LAYERS,

    /** Only the expert cache. All experts stay in RAM, as far as the lent memory holds them. */
    CACHE
}
