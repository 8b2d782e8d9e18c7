package coop.sahkar.coordinator.gateway.generation;

import coop.sahkar.proto.v1.GenerationEvent;

/**
 * Receives the events of a generation. Calls are serialized and must not block. After {@link
 * #onBegin}, one event arrives per {@link GenerationRun#requestNext()}; the final event, finished
 * or failed, arrives without a request.
 */
public interface GenerationListener {
    /** Called first, with the run from which to request events or to cancel. */
    void onBegin(GenerationRun run);

    void onEvent(GenerationEvent event);

    /**
     * Called repeatedly while a requested event is outstanding.
     *
     * @param millis the time since the request
     * @param reason the reason why there is no route; otherwise empty
     */
    void onWaiting(long millis, String reason);

    /** The client disconnected before the end; no calls follow. */
    default void onAbandoned() {}
}
