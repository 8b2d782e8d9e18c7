package coop.sahkar.client.provider;

/** Whether a provider trains models on request data, according to its own terms. */
public enum DataUse {
    /** The provider states that it does not train on request data. */
    NO_TRAINING,
    /** The provider trains on request data, or reserves the right to. */
    TRAINING,
    /** The terms are unknown; treated like {@link #TRAINING}. */
    UNKNOWN
}
