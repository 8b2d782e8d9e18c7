package coop.sahkar.coordinator.routing;

import coop.sahkar.coordinator.liveness.ShardStatus;
import java.util.Set;

/**
 * Which external engines may serve a session.
 *
 * @param declined the ids of the workers whose engines lack what the request needs
 * @param sessionTokens the length of the prompt and the committed tokens; 0 if unknown
 */
public record EngineCriteria(Weights weights, Set<String> declined, int sessionTokens) {
    public static final EngineCriteria ANY = new EngineCriteria(Weights.ANY, Set.of(), 0);
    public static final EngineCriteria NONE = new EngineCriteria(Weights.NONE, Set.of(), 0);

    /** A session starts on an engine with a short context only if it can add this many tokens. */
    private static final int MIN_FREE_POSITIONS = 256;

    /** The weights that an engine may have. */
    public enum Weights {
        /** The published file or a donor's own copy, as for a request by name. */
        ANY,
        /** Only the published file, as for a request by id. */
        PUBLISHED,
        /** No engine may serve. */
        NONE
    }

    public EngineCriteria {
        declined = Set.copyOf(declined);
    }

    public boolean allows(String workerId, ShardStatus.Engine engine) {
        return !declined.contains(workerId)
                && switch (weights) {
                    case ANY -> true;
                    case PUBLISHED -> !engine.ownWeights();
                    case NONE -> false;
                };
    }

    /** True if the session can run for a while in a context that is shorter than its maximum. */
    boolean startsIn(int contextLength) {
        return sessionTokens > 0 && sessionTokens <= contextLength - MIN_FREE_POSITIONS;
    }
}
