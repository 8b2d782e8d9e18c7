package coop.sahkar.worker.engine;

import coop.sahkar.proto.SessionId;
import coop.sahkar.worker.head.GenerationStart;
import coop.sahkar.worker.head.RerouteResult;
import coop.sahkar.worker.head.RouteRequest;
import coop.sahkar.worker.stage.StageMessage;

/** An event in an engine's mailbox. */
sealed interface EngineEvent {

    /** A message from a peer, with its arrival time. */
    record FromPeer(StageMessage message, long arrivedNanos) implements EngineEvent {}

    /** Starts a generation on this head. */
    record Start(GenerationStart generation) implements EngineEvent {}

    /** Cancels the generation that was started in the given epoch. */
    record Cancel(SessionId session, int epoch) implements EngineEvent {}

    /** The link to a peer broke. */
    record PeerLost(String workerId, String reason) implements EngineEvent {}

    /** The result of a request for a replacement route. */
    record Rerouted(RouteRequest request, RerouteResult result) implements EngineEvent {}

    /** The draft model has produced a token that the session's generation waits for. */
    record DraftReady(SessionId session) implements EngineEvent {}

    /** Sets the lent memory that cached sessions may use. */
    record SpareMemory(long bytes) implements EngineEvent {}

    /** Sets the stage's share of the budget for received rows. */
    record QueueBudget(long bytes) implements EngineEvent {}

    /** Stops accepting new sessions. */
    record Drain() implements EngineEvent {}

    /** Starts migrating running sessions to other workers. */
    record Leave() implements EngineEvent {}

    /** Stops the engine. */
    record Stop() implements EngineEvent {}

    /** Dispatches this event to the core; {@link Stop} is handled by the engine itself. */
    default void dispatch(StageCore core) {
        switch (this) {
            case FromPeer(StageMessage message, long arrivedNanos) ->
                    core.accept(message, arrivedNanos);
            case Start(GenerationStart generation) -> core.start(generation);
            case Cancel(SessionId session, int epoch) -> core.cancel(session, epoch);
            case Rerouted(RouteRequest request, RerouteResult result) ->
                    core.onRerouted(request, result);
            case PeerLost(String workerId, String reason) -> core.onPeerLost(workerId, reason);
            case DraftReady(SessionId session) -> core.onDraftReady(session);
            case SpareMemory(long bytes) -> core.setSpareBytes(bytes);
            case QueueBudget(long bytes) -> core.setQueueBytes(bytes);
            case Drain() -> core.drain();
            case Leave() -> core.leave();
            case Stop() -> {}
        }
    }
}
