package coop.sahkar.coordinator.page;

/** What a visitor without a key may see of a pool. Who shows a key sees {@link #NAMES}. */
public enum PageVisibility {
    /** Not even how many machines there are. */
    NOTHING,
    /** Models, machines and events; machines by a label that says nothing of them. */
    POOL,
    /** The same with the names that donors gave their machines. */
    NAMES
}
