package coop.sahkar.coordinator.state;

/** Where a model is between its publication and its replacement. */
public enum PublicationPhase {
    /** It has its name, and workers have not served it since it was published. */
    NEW,

    /** It takes its name from another model once workers serve it. */
    REPLACING,

    /** It has its name. */
    CURRENT,

    /** Another model has taken its name. Its id works until it is withdrawn. */
    REPLACED;

    public boolean hasName() {
        return this == NEW || this == CURRENT;
    }

    /** True until workers have served the model. */
    public boolean isIncomplete() {
        return this == NEW || this == REPLACING;
    }
}
