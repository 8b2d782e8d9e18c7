package coop.sahkar.coordinator.gateway.page;

/** How much of the pool visitors and guests may see. Members see {@link #NAMES}. */
public enum PageVisibility {
    /** Nothing, not even the number of workers. */
    NOTHING,
    /** Models, workers and events, with workers under pseudonyms. */
    POOL,
    /** Like {@link #POOL}, with the names that donors gave their workers. */
    NAMES
}
