package coop.sahkar.coordinator.liveness;

/**
 * What a worker's last report does not say yet of one shard's sessions.
 *
 * @param sessions sessions routed there since, less those that ended since
 * @param positions KV positions they may take; less than nothing when more ended than came
 */
public record UnreportedLoad(int sessions, long positions) {
    /** The report says it all. */
    public static final UnreportedLoad NONE = new UnreportedLoad(0, 0);

    UnreportedLoad plus(UnreportedLoad other) {
        return new UnreportedLoad(sessions + other.sessions, positions + other.positions);
    }
}
