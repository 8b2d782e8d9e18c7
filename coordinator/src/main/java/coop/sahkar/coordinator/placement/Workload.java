package coop.sahkar.coordinator.placement;

import coop.sahkar.coordinator.cost.Turn;
import org.jspecify.annotations.Nullable;

/**
 * A model's recent use, from token counts alone. The values are coarse, so that they rarely change.
 *
 * @param turn its typical turn; null until a few have finished
 * @param recentTurns the turns of about the last hour
 * @param cachedTokens the tokens of long chats that one of its shards holds
 * @param saturatedMinutes about how long all replicas of some layer have been running sessions
 */
public record Workload(
        @Nullable Turn turn, int recentTurns, int cachedTokens, int saturatedMinutes) {
    static final Workload NONE = new Workload(null, 0, 0, 0);
}
