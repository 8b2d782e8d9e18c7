package coop.sahkar.coordinator.routing;

import coop.sahkar.proto.SessionId;
import java.util.List;

/**
 * Tracks the repairs of running generations for status displays. Thread-safe; no method blocks. A
 * coordinator that handles a head's repair request calls {@link #onStarted} and, if it has no
 * route, {@link #onNoRoute}. The gateway calls {@link #onFinished} when the generation resumes and
 * {@link #onSessionEnded} when it is over.
 */
public interface RepairTracker {
    /**
     * Records that a session needs a new route. An earlier repair of it that is still running has
     * failed; a repeated request for the same epoch is the same repair.
     *
     * @param modelId {@code name@digest}
     * @param epoch the epoch of the new route
     * @param lost the ids of the workers presumed lost
     * @param cause what the head observed
     */
    void onStarted(SessionId session, String modelId, int epoch, List<String> lost, String cause);

    /** Records that the session resumed at this epoch or a later one. */
    void onFinished(SessionId session, int epoch);

    /**
     * Records that there is no route for the session now; the request may be repeated.
     *
     * @param reason a message for users
     */
    void onNoRoute(SessionId session, int epoch, String reason);

    /** Returns why the session has no route now; empty if it has one. */
    String noRouteReason(SessionId session);

    /**
     * Records that the session is over.
     *
     * @param succeeded whether it completed normally, in which case repairs that found no route
     *     were not needed
     */
    void onSessionEnded(SessionId session, boolean succeeded);

    /** True if the session has moved, or is about to move, to a later epoch. */
    boolean isSuperseded(SessionId session, int epoch);
}
