package coop.sahkar.worker.engine;

import coop.sahkar.proto.SessionId;
import coop.sahkar.worker.head.GenerationStart;
import coop.sahkar.worker.head.RerouteResult;

/** What lies in an engine's mailbox. */
sealed interface EngineEvent {

    /** A message from a peer, and when it came. */
    record FromPeer(StageMessage message, long arrivedNanos) implements EngineEvent {}

    /** A generation to run from this head. */
    record Start(GenerationStart generation) implements EngineEvent {}

    /** A generation, as it was started in an epoch, that nobody wants any more. */
    record Cancel(SessionId session, int epoch) implements EngineEvent {}

    /** A link that broke. */
    record PeerLost(String workerId, String reason) implements EngineEvent {}

    /** What asking for another route for a session came to. */
    record Rerouted(SessionId session, RerouteResult answer) implements EngineEvent {}

    /** A draft model has made a guess that a session's generation waits for. */
    record DraftReady(SessionId session) implements EngineEvent {}

    /** So much lent memory is to spare from here on. */
    record SpareMemory(long bytes) implements EngineEvent {}

    /** No new sessions from here on. */
    record Drain() implements EngineEvent {}

    /** The sessions that run are to go elsewhere from here on. */
    record Leave() implements EngineEvent {}

    /** The end. */
    record Stop() implements EngineEvent {}

    /** Gives the core what is for it: all but the end, which is the engine's own affair. */
    default void handTo(StageCore core) {
        switch (this) {
            case FromPeer(StageMessage message, long arrivedNanos) ->
                    core.accept(message, arrivedNanos);
            case Start(GenerationStart generation) -> core.start(generation);
            case Cancel(SessionId session, int epoch) -> core.cancel(session, epoch);
            case Rerouted(SessionId session, RerouteResult answer) ->
                    core.rerouted(session, answer);
            case PeerLost(String workerId, String reason) -> core.peerLost(workerId, reason);
            case DraftReady(SessionId session) -> core.drafted(session);
            case SpareMemory(long bytes) -> core.spare(bytes);
            case Drain() -> core.drain();
            case Leave() -> core.leave();
            case Stop() -> {}
        }
    }
}
