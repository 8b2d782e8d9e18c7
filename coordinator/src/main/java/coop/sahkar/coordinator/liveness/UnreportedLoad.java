package coop.sahkar.coordinator.liveness;

/**
 * The change in a shard's load that its worker's last report does not reflect yet.
 *
 * @param sessions sessions routed there since the report, minus those that ended
 * @param positions the KV positions they may use; negative if more were released than reserved
 * @param flexSessions the part of the sessions that is idle-only work
 * @param flexPositions their part of the positions
 */
public record UnreportedLoad(int sessions, long positions, int flexSessions, long flexPositions) {
    /** The report is up to date. */
    public static final UnreportedLoad NONE = new UnreportedLoad(0, 0, 0, 0);

    UnreportedLoad plus(UnreportedLoad other) {
        return new UnreportedLoad(
                sessions + other.sessions,
                positions + other.positions,
                flexSessions + other.flexSessions,
                flexPositions + other.flexPositions);
    }
}
